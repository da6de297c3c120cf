"""Pieces of work that are spread over the live workers, for asyncio."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from contextlib import suppress

from zkcoord import _work, _zkcoord
from zkcoord._operations.block_exit import EXIT_TIMEOUT
from zkcoord._operations.shards import ShardsOperations, Worker
from zkcoord.aio._bridge import result_of
from zkcoord.aio._work import finished
from zkcoord.aio.guard import Guard
from zkcoord.contender import Contender
from zkcoord.errors import ZkcoordError


async def _failing_if_cancelled_elsewhere(work: Awaitable[object]) -> None:
    """Awaits the work. If it ends because something that it awaited was cancelled, that is a failure like any other."""
    try:
        await work
    except asyncio.CancelledError as cancelled:
        if (task := asyncio.current_task()) and task.cancelling():
            raise
        raise RuntimeError("the function of a shard awaited something that was cancelled") from cancelled


class Shards(ShardsOperations):
    """Pieces of work that are spread evenly over the live workers of a path: :class:`zkcoord.Shards` for asyncio.

    Made by ``client.shards(path, count)``.

    Example::

        async def work(shard: int, guard: aio.Guard) -> None:
            while True:
                await process_orders(partition=shard, fence=guard.token)

        await client.shards("/orders/partitions", count=64).run(work)
    """

    async def run(self, fn: Callable[[int, Guard], object]) -> None:
        """Joins as a worker, and awaits ``fn(shard, guard)`` for each of its shards, each in a task of its own.

        If a shard moves or is lost, its task is cancelled. If this method is cancelled, the worker leaves, and waits
        for its tasks. Otherwise as :meth:`zkcoord.Shards.run`.
        """
        _work.async_function(fn)
        worker, tasks = Worker(self._native), set[asyncio.Task[None]]()

        async def work(shard: int, native: _zkcoord.Guard) -> None:
            guard = Guard(native, self._client)
            try:
                with worker.leaving_on(Exception, native):
                    async with guard.cancel_on_loss():
                        await _failing_if_cancelled_elsewhere(finished(fn, fn(shard, guard)))
            finally:
                with suppress(ZkcoordError):
                    await guard.release(timeout=EXIT_TIMEOUT)

        try:
            while granted := await result_of(worker.native.next()):
                task = asyncio.create_task(work(*granted), name=f"zkcoord shard {granted[0]}")
                tasks.add(task)
                task.add_done_callback(tasks.discard)
        finally:
            worker.native.leave()
            if tasks:
                await asyncio.wait(tasks)
        worker.raise_failure()

    async def owners(self, timeout: float | None = None) -> dict[int, Contender]:
        """Returns the owner of each shard that has one. As :meth:`zkcoord.Shards.owners`."""
        return await result_of(self._owners(timeout))
