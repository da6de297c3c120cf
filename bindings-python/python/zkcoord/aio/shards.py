"""Pieces of work that are spread over the live workers, for asyncio."""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from contextlib import suppress
from datetime import timedelta

from zkcoord import _arguments, _zkcoord
from zkcoord._arguments import functions
from zkcoord._operations.run_loop import Run
from zkcoord._operations.shards import ShardsOperations
from zkcoord.aio._bridge import result_of
from zkcoord.aio._work import failing_if_cancelled_elsewhere, finished
from zkcoord.aio.guard import Guard
from zkcoord.contender import Contender


class Shards(ShardsOperations):
    """Pieces of work that are spread evenly over the live workers of a path: :class:`zkcoord.Shards` for asyncio.

    Made by ``client.shards(path, count)``.

    Example::

        async def work(shard: int, guard: aio.Guard) -> None:
            while guard.is_held:
                await process_orders(partition=shard, fence=guard.token)

        await client.shards("/orders/partitions", count=64).run(work)
    """

    async def run(
        self,
        fn: Callable[[int, Guard], object],
        *,
        on_error: Callable[[int, Exception], object] | None = None,
    ) -> None:
        """Joins as a worker, and awaits ``fn(shard, guard)`` for each of its shards, each in a task of its own.

        If a shard moves or is lost, its task is cancelled as by :meth:`Guard.cancel_on_loss`. If this method is
        cancelled, the worker leaves, and waits for its tasks. ``on_error`` may be async. Otherwise as
        :meth:`zkcoord.Shards.run`.
        """
        functions.async_function(fn)
        handler = None if on_error is None else _arguments.function("on_error", on_error)
        run = Run[None](self._run_loop(handler), self._client)
        tasks = set[asyncio.Task[None]]()

        async def work(offer: tuple[_zkcoord.Work, _zkcoord.Guard]) -> None:
            if call := run.start(offer, Guard, fn):
                # Cancelling the task of one shard ends only that call.
                with call, suppress(asyncio.CancelledError):
                    async with call.guard.cancel_on_loss():
                        with failing_if_cancelled_elsewhere():
                            await finished(fn, fn(call.shard, call.guard))
                if handler is not None and call.error is not None:
                    with run.catching():
                        await finished(handler, handler(call.shard, call.error))

        try:
            with run:
                while offer := await result_of(run.native.next()):
                    task = asyncio.create_task(work(offer), name=f"zkcoord shard {offer[0].shard}")
                    tasks.add(task)
                    task.add_done_callback(tasks.discard)
                    # If the task is cancelled before its first step, the work must be dropped with it.
                    del offer, task
        finally:
            if tasks:
                await asyncio.wait(tasks)
        run.result()

    async def owners(self, timeout: float | timedelta | None = None) -> dict[int, Contender]:
        """Returns the owner of each shard that has one. As :meth:`zkcoord.Shards.owners`."""
        return await result_of(self._owners(timeout))
