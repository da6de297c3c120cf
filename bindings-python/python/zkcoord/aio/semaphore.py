"""A semaphore, for asyncio."""

from __future__ import annotations

from collections.abc import Callable
from datetime import timedelta

from zkcoord import _arguments
from zkcoord._arguments.acquire_options import checked
from zkcoord._operations.locks import SemaphoreOperations
from zkcoord.aio._awaiting import Awaiting
from zkcoord.aio._bridge import result_of
from zkcoord.aio._lock import Lock
from zkcoord.aio.guard import Guard
from zkcoord.contender import Queue


class Semaphore(SemaphoreOperations, Lock):
    """A number of permits that all clients share: :class:`zkcoord.Semaphore` for asyncio.

    Made by ``client.semaphore(path, permits)``. ``async with semaphore as guard:`` is short for
    ``async with semaphore.acquire() as guard:``.

    Example::

        downloads = client.semaphore("/limits/downloads", permits=10)
        async with downloads.acquire(timeout=5):
            await download()
    """

    def acquire(
        self,
        *,
        permits: int = 1,
        timeout: float | timedelta | None = None,
        max_hold: float | timedelta | None = None,
        max_waiters: int | None = None,
        on_queued: Callable[[int], object] | None = None,
    ) -> Awaiting[Guard]:
        """Acquires ``permits``, all at once. Await it, or use it in ``async with``.

        As :meth:`zkcoord.Semaphore.acquire`. Cancelling works as for :meth:`Mutex.acquire()
        <zkcoord.aio.Mutex.acquire>`.
        """
        given = checked(max_hold, max_waiters, on_queued)
        wanted, limit = _arguments.count("permits", permits), _arguments.timeout(timeout)
        self._native.check(wanted)
        return self._acquire(given, lambda options, _: self._native.acquire(wanted, limit, options))

    async def try_acquire(self, permits: int = 1, timeout: float | timedelta | None = None) -> Guard | None:
        """Acquires ``permits`` if they are free and nobody waits before. Returns ``None`` otherwise."""
        wanted = _arguments.count("permits", permits)
        return await self._try_acquire(self._native.try_acquire(wanted, _arguments.timeout(timeout)))

    async def inspect(self, timeout: float | timedelta | None = None) -> Queue:
        """Returns the holders and those that wait. As :meth:`zkcoord.Semaphore.inspect`."""
        return await result_of(self._inspect(timeout))
