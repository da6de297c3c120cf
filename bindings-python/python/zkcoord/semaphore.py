"""A semaphore."""

from __future__ import annotations

from collections.abc import Callable
from datetime import timedelta

from zkcoord import _arguments
from zkcoord._arguments.acquire_options import checked
from zkcoord._arguments.cancel import Event
from zkcoord._blocking.lock import Lock
from zkcoord._operations.locks import SemaphoreOperations
from zkcoord.contender import Queue
from zkcoord.guard import Guard


class Semaphore(SemaphoreOperations, Lock):
    """A number of permits that all clients share. Made by ``client.semaphore(path, permits)``.

    No caller takes permits beyond its own number, so a deploy can change that number. Callers wait in order of
    arrival; later requests for few permits never delay a request for many. On the same path it works with Curator's
    ``InterProcessSemaphoreV2``.

    ``with semaphore as guard:`` is short for ``with semaphore.acquire() as guard:``.

    Example::

        downloads = client.semaphore("/limits/downloads", permits=10)
        with downloads.acquire(timeout=5):
            download()
    """

    def acquire(
        self,
        *,
        permits: int = 1,
        timeout: float | timedelta | None = None,
        max_hold: float | timedelta | None = None,
        max_waiters: int | None = None,
        on_queued: Callable[[int], object] | None = None,
        cancel: Event | None = None,
    ) -> Guard:
        """Acquires ``permits``, all at once: it holds none while it waits for more.

        Args:
            permits: The number of permits. At most 500, and at most the number of the semaphore.
            timeout: The seconds to wait, including the time while no server can be reached. ``None``: no limit; 0: try
                once.
            max_hold: As for :meth:`Mutex.acquire() <zkcoord.Mutex.acquire>`, like the next two.
            max_waiters: The number of callers that may wait for permits already.
            on_queued: A function that is called with the position in the queue.
            cancel: An event that ends the wait, as for :meth:`Mutex.acquire() <zkcoord.Mutex.acquire>`.

        Returns:
            One guard for all of them. Its token is unique, but cannot fence: other clients hold permits too, and a
            later grant can have a smaller token.

        Raises:
            InvalidArgument: ``permits`` is out of range.
            AcquireTimeout: It timed out; the message names holders. Also a ``TimeoutError``.
            ZkcoordError: Otherwise as :meth:`Mutex.acquire() <zkcoord.Mutex.acquire>`.
        """
        given = checked(max_hold, max_waiters, on_queued)
        wanted, limit = _arguments.count("permits", permits), _arguments.timeout(timeout)
        return self._acquire(
            given, limit, cancel, lambda options: self._native.acquire(wanted, limit, options), wanted
        )

    def try_acquire(self, permits: int = 1, timeout: float | timedelta | None = None) -> Guard | None:
        """Acquires ``permits`` if they are free and nobody waits before. Returns ``None`` otherwise.

        Clients that are being served at this moment do not count as waiting: of a crowd that tries at once, as many
        succeed as there are permits.

        Args:
            permits: As for :meth:`acquire`.
            timeout: The seconds to wait for the server's answer. ``None`` or 0: a quarter of the session timeout.

        Raises:
            ConnectionLost: The client could not reconnect within the timeout.
            AcquireTimeout: The server did not answer within the timeout.
            ZkcoordError: Otherwise as :meth:`acquire`.
        """
        wanted = _arguments.count("permits", permits)
        return self._try_acquire(self._native.try_acquire(wanted, _arguments.timeout(timeout)), wanted)

    def inspect(self, timeout: float | timedelta | None = None) -> Queue:
        """Returns the holders of permits, one entry for each permit, and after them those that wait.

        Args:
            timeout: The seconds that the servers may take. ``None``: no limit.

        Returns:
            A list of :class:`~zkcoord.Contender`. Its ``warnings`` tell if another number of permits is stored.

        Raises:
            ZkcoordError: As for :meth:`Mutex.inspect() <zkcoord.Mutex.inspect>`.

        Example::

            holders = [one.identity for one in downloads.inspect() if one.role == "holder"]
        """
        return self._inspect(timeout).wait()
