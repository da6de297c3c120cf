import asyncio

import pytest
from conftest import TIMEOUT
from zkcoord import aio

from .conftest import eventually


async def test_the_task_of_a_shard_is_cancelled_when_the_shard_moves(client: aio.Client) -> None:
    shards, working = client.shards("/shards", 4), set[int]()

    async def work(shard: int, guard: aio.Guard) -> None:
        working.add(shard)
        try:
            await asyncio.Future()
        finally:
            working.remove(shard)

    async def fail(shard: int, guard: aio.Guard) -> None:
        assert shard not in working
        raise LookupError

    running = asyncio.create_task(shards.run(work))
    assert await eventually(lambda: len(working) == 4)
    assert sorted(await shards.owners()) == [0, 1, 2, 3]
    with pytest.raises(LookupError):
        await client.shards("/shards", 4).run(fail)
    assert await eventually(lambda: len(working) == 4)
    shards.leave()
    await asyncio.wait_for(running, TIMEOUT)
    assert not working

    running = asyncio.create_task(shards.run(work))
    assert await eventually(lambda: len(working) == 4)
    running.cancel()
    with pytest.raises(asyncio.CancelledError):
        await running
    assert not working


async def test_a_leave_before_the_first_run_has_begun_ends_it(client: aio.Client) -> None:
    shards = client.shards("/shards", 2)
    running = asyncio.create_task(shards.run(lambda shard, guard: asyncio.Future()))
    shards.leave()
    await asyncio.wait_for(running, TIMEOUT)


async def test_a_function_that_awaits_a_cancelled_future_fails(client: aio.Client) -> None:
    async def work(shard: int, guard: aio.Guard) -> None:
        future = asyncio.Future[None]()
        future.cancel()
        await future

    with pytest.raises(RuntimeError, match="was cancelled"):
        await asyncio.wait_for(client.shards("/shards", 2).run(work), TIMEOUT)
