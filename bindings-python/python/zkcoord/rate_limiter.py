"""A rate limiter for all clients of the ensemble."""

from __future__ import annotations

from datetime import timedelta

from zkcoord._arguments.cancel import Event, wait
from zkcoord._operations.limits import RateLimiterOperations
from zkcoord.decision import Decision
from zkcoord.permit_reservation import PermitReservation


class RateLimiter(RateLimiterOperations):
    """A rate limiter that all clients share. Made by ``client.rate_limiter(path)``.

    It never grants more than ``permits`` in any period of ``per`` seconds. When idle it grants them at once, and
    the next one ``per`` seconds later; from then on it grants them evenly while callers wait. The time is that of the
    servers' leader; the clocks of clients do not matter. Permits that a client has reserved when it dies are lost,
    never used twice.

    A busy client reserves some permits in advance, so most calls make no request; the others take one round trip. Calls
    of one client are served in order of arrival, calls of several clients in the order of their writes.

    If clients give different limits, the strictest applies to all, and the others log a warning. :meth:`update`
    overrides it for running clients.

    The methods raise:

    - :class:`~zkcoord.InvalidArgument`: more permits than can ever be used at once, or neither numbers nor a stored
      limit;
    - :class:`~zkcoord.AcquireTimeout`: the permits, or the answer of the servers, did not come in time; none were used;
    - :class:`~zkcoord.Indeterminate`: an update, reset or pause was sent and not answered; it may apply;
    - :class:`~zkcoord.BadData`: the node does not hold a rate limiter; nothing is written;
    - :class:`~zkcoord.ConnectionLost`: there is no connection, and the call does not wait;
    - :class:`~zkcoord.NotAuthorized`, :class:`~zkcoord.QuotaExceeded`, :class:`~zkcoord.WouldDeadlock`,
      :class:`~zkcoord.ClosedError`, :class:`~zkcoord.ForkedError`.

    Example::

        limiter = client.rate_limiter("/limits/api", permits=100, per=1.0)
        if not limiter.try_acquire():
            return "429 Too Many Requests"
    """

    def acquire(
        self, permits: int = 1, timeout: float | timedelta | None = None, *, cancel: Event | None = None
    ) -> None:
        """Waits until ``permits`` may be used, all at once. They are used up and need not be released.

        A call that cannot succeed in time raises as soon as that is known, often at once. The error's ``retry_after``
        tells when to try again.

        Args:
            permits: The number of permits, at most the burst.
            timeout: The seconds to wait, including the time while no server can be reached. ``None``: no limit; 0: use
                them only if they are free now.
            cancel: An event that ends the wait, as for :meth:`Mutex.acquire() <zkcoord.Mutex.acquire>`.
        """
        wait(self._acquire(permits, timeout), cancel)

    def reserve(
        self, permits: int, timeout: float | timedelta | None = None, *, cancel: Event | None = None
    ) -> PermitReservation:
        """Waits as :meth:`acquire` does, and returns the permits as an estimate that can be settled later.

        Unlike :meth:`acquire`, it can be overtaken by other clients while it waits.

        Example::

            reservation = limiter.reserve(40, timeout=5)
            reservation.settle(25)  # the other 15 are free again
        """
        reserved = wait(self._reserve(permits, timeout), cancel)
        return PermitReservation(reserved, self._client, self._name)

    def try_acquire(self, permits: int = 1, timeout: float | timedelta | None = None) -> bool:
        """Uses ``permits`` if all of them are free now. Returns ``True`` if they were. Does not wait for others.

        Args:
            permits: The number of permits, at most the burst.
            timeout: The seconds to wait for the server's answer. ``None`` or 0: a quarter of the session timeout.
        """
        return self._try_acquire(permits, timeout).wait()

    def check(self, permits: int = 1, timeout: float | timedelta | None = None) -> Decision:
        """Uses ``permits`` if all of them are free now, as :meth:`try_acquire` does, and tells what to answer.

        Args:
            permits: The number of permits, at most the burst.
            timeout: The seconds to wait for the server's answer. ``None`` or 0: a quarter of the session timeout.

        Returns:
            A :class:`~zkcoord.Decision`, which is true if they were free: how many are left, and when to try again.

        Example::

            decision = limiter.check()
            headers = {"RateLimit-Remaining": str(decision.remaining)}
        """
        return self._check(permits, timeout).wait()

    def peek(self, permits: int = 1, timeout: float | timedelta | None = None) -> Decision:
        """Returns what :meth:`check` would, and uses nothing.

        Makes a request, unless the permits are known to be taken.
        """
        return self._peek(permits, timeout).wait()

    def update(
        self,
        permits: float | None = None,
        per: float | timedelta | None = None,
        burst: int | None = None,
        timeout: float | timedelta | None = None,
    ) -> None:
        """Changes the limit for all clients while they run. ``None`` leaves a value as it is.

        The limit then holds for all clients until the next update, whatever their programs give. An update without any
        value ends that: the programs' own numbers apply again. The limit of this object plays no part: if the
        limiter is not in use, the next program that asks for permits supplies the other values.

        Args:
            permits: How many permits are granted in any ``per`` seconds. May have a fraction.
            per: The length of the period in seconds.
            burst: How many permits may be used at once.
            timeout: The seconds to wait for the server's answer.

        Example::

            limiter.update(permits=50)
        """
        self._update(permits, per, burst, timeout).wait()

    def reset(self, timeout: float | timedelta | None = None) -> None:
        """Forgets the permits that all clients have used or reserved, so that a whole burst is free. Ends a pause.

        Example::

            if password_is_right:
                attempts.reset()
        """
        self._reset(timeout).wait()

    def pause(self, duration: float | timedelta, timeout: float | timedelta | None = None) -> None:
        """Grants no permits to any client for a while, for example to obey an upstream's ``Retry-After``.

        Of two pauses the later end counts, and :meth:`reset` ends both. For up to three seconds other clients may still
        grant permits that they had reserved. A limiter that was made without numbers needs a stored limit.

        Args:
            duration: The seconds to pause, at most 31 days. 0 does nothing.
            timeout: The seconds to wait for the server's answer. ``None``: no limit.

        Example::

            limiter.pause(0.5, timeout=2)
        """
        self._pause(duration, timeout).wait()
