"""A lock of several mutexes, for asyncio."""

from __future__ import annotations

from collections.abc import Callable
from datetime import timedelta

from zkcoord import _arguments, _zkcoord
from zkcoord._arguments.acquire_options import checked
from zkcoord._operations.base import RecipeWithStats
from zkcoord.aio._awaiting import Awaiting
from zkcoord.aio._lock import Lock
from zkcoord.aio._owner import owner
from zkcoord.aio.guard import Guard


class MultiMutex(RecipeWithStats[_zkcoord.MultiMutex], Lock):
    """A lock of several mutexes, of which it holds all or none: :class:`zkcoord.MultiMutex` for asyncio.

    Made by ``client.multi_mutex(paths)``. ``async with both as guard:`` is short for
    ``async with both.acquire() as guard:``.

    Example::

        both = client.multi_mutex(["/accounts/7", "/accounts/12"])
        async with both.acquire(timeout=5) as guard:
            await move_money(fences=[guard.token_of("/accounts/7"), guard.token_of("/accounts/12")])
    """

    def acquire(
        self,
        timeout: float | timedelta | None = None,
        *,
        max_hold: float | timedelta | None = None,
        max_waiters: int | None = None,
        on_queued: Callable[[int], object] | None = None,
    ) -> Awaiting[Guard]:
        """Acquires all the mutexes, with one timeout for the whole call. Await it, or use it in ``async with``.

        As :meth:`zkcoord.MultiMutex.acquire`. Cancelling works as for :meth:`Mutex.acquire()
        <zkcoord.aio.Mutex.acquire>`.
        """
        given, limit = checked(max_hold, max_waiters, on_queued), _arguments.timeout(timeout)
        return self._acquire(given, lambda options, task: self._native.acquire(limit, options, task))

    async def try_acquire(self, timeout: float | timedelta | None = None) -> Guard | None:
        """Acquires all the mutexes if all of them are free. Returns ``None`` if one is not."""
        return await self._try_acquire(self._native.try_acquire(_arguments.timeout(timeout), owner()))
