"""A lock of several mutexes."""

from __future__ import annotations

from collections.abc import Callable
from datetime import timedelta

from zkcoord import _arguments, _zkcoord
from zkcoord._arguments.acquire_options import checked
from zkcoord._arguments.cancel import Event
from zkcoord._blocking.lock import Lock
from zkcoord._operations.base import RecipeWithStats
from zkcoord._runtime.owner import current_greenlet
from zkcoord.guard import Guard


class MultiMutex(RecipeWithStats[_zkcoord.MultiMutex], Lock):
    """A lock of several mutexes, of which it holds all or none. Made by ``client.multi_mutex(paths)``.

    The mutexes are acquired in the order of their paths, regardless of the order in which they were given, so that no
    two clients can deadlock. On each path it excludes all clients that use that path as a :class:`~zkcoord.Mutex`.

    ``with both as guard:`` is short for ``with both.acquire() as guard:``.

    Example::

        both = client.multi_mutex(["/accounts/7", "/accounts/12"])
        with both.acquire(timeout=5) as guard:
            move_money(fences=[guard.token_of("/accounts/7"), guard.token_of("/accounts/12")])
    """

    def acquire(
        self,
        timeout: float | timedelta | None = None,
        *,
        max_hold: float | timedelta | None = None,
        max_waiters: int | None = None,
        on_queued: Callable[[int], object] | None = None,
        cancel: Event | None = None,
    ) -> Guard:
        """Acquires all the mutexes, with one timeout for the whole call.

        Args:
            timeout: The seconds to wait, including the time while no server can be reached. ``None``: no limit; 0: try
                once.
            max_hold: As for :meth:`Mutex.acquire() <zkcoord.Mutex.acquire>`, like the next two.
            max_waiters: The number of callers that may wait for each of the mutexes already.
            on_queued: A function that is called with the position in the queue of the mutex that is waited for.
            cancel: An event that ends the wait, as for :meth:`Mutex.acquire() <zkcoord.Mutex.acquire>`.

        Returns:
            One guard for all of them, which is lost if one of them is lost. Each path has its own token:
            see :meth:`Guard.token_of() <zkcoord.Guard.token_of>`.

        Raises:
            AcquireTimeout: It timed out; none of them is held. Also a ``TimeoutError``.
            ZkcoordError: Otherwise as :meth:`Mutex.acquire() <zkcoord.Mutex.acquire>`.
        """
        given, limit = checked(max_hold, max_waiters, on_queued), _arguments.timeout(timeout)
        return self._acquire(
            given, limit, cancel, lambda options: self._native.acquire(limit, options, current_greenlet())
        )

    def try_acquire(self, timeout: float | timedelta | None = None) -> Guard | None:
        """Acquires all the mutexes if all of them are free. Returns ``None`` if one is not.

        Args:
            timeout: The seconds to wait for the server's answer. ``None`` or 0: a quarter of the session timeout.

        Raises:
            ConnectionLost: The client could not reconnect within the timeout.
            AcquireTimeout: The server did not answer within the timeout.
            ZkcoordError: Otherwise as :meth:`acquire`.
        """
        return self._try_acquire(self._native.try_acquire(_arguments.timeout(timeout), current_greenlet()))
