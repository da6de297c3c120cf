"""What asyncio adds to the core's run loops: cancellations, and child tasks."""

import asyncio
import contextlib
import time
from unittest.mock import AsyncMock

import conftest
import pytest
import zkcoord
from conftest import SHORT_SESSION_TIMEOUT, TIMEOUT
from zkcoord import aio


@pytest.fixture(params=["election", "shards"])
def make(request):
    return lambda client: client.election("/a") if request.param == "election" else client.shards("/a", 1)


async def test_the_function_may_be_a_mock(client, make):
    recipe = make(client)
    work = AsyncMock(side_effect=lambda *_: recipe.leave())
    await asyncio.wait_for(recipe.run(work), TIMEOUT)
    work.assert_awaited_once()


async def test_a_swallowed_cancellation_is_repeated_after_the_grace_period(sandbox, make):
    async with aio.connect(sandbox.hosts, session_timeout=SHORT_SESSION_TIMEOUT) as client:
        recipe, cancelled_after = make(client), []

        async def work(*_):
            left = time.monotonic()
            recipe.leave()
            for _ in range(3):
                try:
                    await asyncio.sleep(TIMEOUT)
                except asyncio.CancelledError:
                    cancelled_after.append(time.monotonic() - left)

        await recipe.run(work)
    assert len(cancelled_after) == 3
    assert cancelled_after[1] >= SHORT_SESSION_TIMEOUT * 3 / 8


async def test_a_loss_does_not_cancel_a_cleanup_that_has_begun(client, make):
    recipe = make(client)

    async def work(*arguments):
        guard = arguments[-1]
        asyncio.current_task().cancel()
        try:
            await asyncio.Future()
        finally:
            recipe.leave()
            await guard.lost.wait()
            await asyncio.sleep(0.3)
            await guard.create("/checkpoint", b"last")

    await asyncio.wait([asyncio.create_task(recipe.run(work))], timeout=TIMEOUT)
    assert (await client.value("/checkpoint").get()).data == b"last"


async def test_a_cancelled_close_still_gives_the_grace_period(sandbox, client):
    started, told, go_on = asyncio.Event(), asyncio.Event(), asyncio.Event()

    async def lead(guard):
        started.set()
        with contextlib.suppress(asyncio.CancelledError):
            await asyncio.Future()
        told.set()
        await go_on.wait()
        await guard.create("/checkpoint", b"last")

    leading = asyncio.create_task(client.election("/leader").run(lead))
    await started.wait()
    closing = asyncio.create_task(client.close())
    await told.wait()
    closing.cancel()
    await asyncio.sleep(0.2)
    go_on.set()
    with pytest.raises(zkcoord.ClosedError):
        await leading
    assert "checkpoint" in sandbox.children("")


async def test_a_close_in_a_child_task_does_not_wait_for_its_job(client):
    async with await client.once("/job").begin() as turn:
        await asyncio.create_task(client.close())
        turn.guard.check()


async def test_a_job_that_closes_its_client_as_its_last_step_counts(sandbox, client):
    await client.once("/job").run(client.close)
    assert sandbox.client().once("/job").status().last_success is not None


@pytest.mark.parametrize("is_planned", [True, False])
async def test_a_failed_task_group_does_not_pass_for_a_cleanup(client, make, is_planned):
    recipe, calls = make(client), []

    async def fail():
        raise ConnectionError

    async def work(*arguments):
        if calls:
            recipe.leave()
            return
        with contextlib.suppress(ExceptionGroup):
            async with asyncio.TaskGroup() as batch:
                batch.create_task(fail())
        calls.append("stopped")
        recipe.leave() if is_planned else arguments[-1].max_hold(0.001)
        await asyncio.sleep(conftest.SESSION_TIMEOUT * 3 / 8 - 0.1)  # less than the grace period
        calls.append("not cancelled")

    await asyncio.create_task(recipe.run(work))
    assert calls == ["stopped"]


@pytest.mark.parametrize("is_cleaning_up", [True, False])
async def test_a_real_loss_ends_a_planned_stop_however_long_the_grace_period_is(
    proxied, make, is_cleaning_up
):
    hosts = proxied.hosts
    async with aio.connect(hosts, session_timeout=SHORT_SESSION_TIMEOUT, grace_period=3600) as client:
        recipe, steps = make(client), []

        async def work(*arguments):
            if is_cleaning_up:
                asyncio.current_task().cancel()
                with contextlib.suppress(asyncio.CancelledError):
                    await asyncio.Future()
            recipe.leave()
            await arguments[-1].lost.wait()
            proxied.proxy.stall()
            steps.append("stalled")
            await asyncio.sleep(TIMEOUT)
            steps.append("not cancelled")

        await asyncio.wait([asyncio.create_task(recipe.run(work))])
    assert steps == ["stalled"]


async def test_a_planned_stop_is_reported_at_once_and_lets_a_step_finish(sandbox, make):
    async with aio.connect(
        sandbox.hosts, session_timeout=conftest.SESSION_TIMEOUT, grace_period=3600
    ) as client:
        recipe = make(client)

        async def work(*arguments):
            guard = arguments[-1]
            while guard.is_held:
                recipe.leave()
                await asyncio.to_thread(time.sleep, 0.6)
                await guard.create("/checkpoint", b"last")

        await recipe.run(work)
    assert "checkpoint" in sandbox.children("")


async def test_a_planned_stop_cancels_after_two_thirds_of_the_grace_period(sandbox, make):
    async with aio.connect(sandbox.hosts, session_timeout=conftest.SESSION_TIMEOUT, grace_period=3) as client:
        recipe, cancelled_after = make(client), []

        async def work(*_):
            left = time.monotonic()
            recipe.leave()
            try:
                await asyncio.sleep(2.9)
            except asyncio.CancelledError:
                cancelled_after.append(time.monotonic() - left)

        await recipe.run(work)
    assert len(cancelled_after) == 1
    assert cancelled_after[0] >= 2


async def test_a_close_does_not_delay_the_cancellation_of_a_job_twice(sandbox):
    client = await aio.connect(sandbox.hosts, session_timeout=conftest.SESSION_TIMEOUT, grace_period=3)
    started, steps = asyncio.Event(), []

    async def job():
        async with client.once("/job").begin(TIMEOUT) as turn, turn.guard.cancel_on_loss():
            started.set()
            await turn.guard.lost.wait()
            await asyncio.sleep(0.9)
            steps.append("not cancelled")

    running = asyncio.create_task(job())
    await started.wait()
    await client.close()
    with pytest.raises(zkcoord.LockLost):
        await running
    assert not steps


async def test_on_error_may_be_async(client, make):
    recipe, errors = make(client), []

    async def handle(*arguments):
        await asyncio.sleep(0)
        errors.append(type(arguments[-1]))
        recipe.leave()

    await recipe.run(lambda *_: 1 / 0, on_error=handle)
    assert errors == [ZeroDivisionError]


async def test_a_job_that_has_finished_counts_although_its_task_is_cancelled(client):
    for key in range(20):
        job = client.once("/job", key=str(key))
        await asyncio.wait([asyncio.create_task(job.run(lambda: asyncio.current_task().cancel(), TIMEOUT))])
        assert await job.run(lambda: "again", TIMEOUT) is None


async def test_a_turn_whose_task_is_cancelled_before_the_job_is_withdrawn(sandbox, client):
    job = client.once("/job", on="start")
    call = asyncio.create_task(job.run(lambda: "first", TIMEOUT))
    await asyncio.sleep(0)
    # Blocks the loop until the start is recorded, and its response has arrived.
    assert conftest.eventually(lambda: "record.history" in sandbox.children("/job"))
    sandbox.client().counter("/later").get()
    call.cancel()
    assert await job.run(lambda: "second", TIMEOUT) == "second"


async def test_a_close_does_not_wait_for_a_generator_that_its_caller_has_suspended(sandbox):
    client = await aio.connect(sandbox.hosts)

    @client.mutex("/lock").locked()
    async def rows():
        yield 1

    async with contextlib.aclosing(rows()) as suspended:
        await anext(suspended)
        await client.close()
        assert client.state == "closed"


async def test_a_close_waits_for_the_block_that_started_its_task(sandbox, client):
    async def close():
        await client.close()
        return client.state, sandbox.children("/lock")

    async with client.mutex("/lock") as guard:
        closing = asyncio.create_task(close())
        assert await guard.lost.wait(TIMEOUT)
        await guard.create("/checkpoint", b"last")
    assert await closing == ("closed", [])


@pytest.mark.parametrize("is_block", [True, False])
async def test_a_close_does_not_cancel_a_cleanup_again(client, is_block):
    flushed = []

    async def serve():
        guard = await client.mutex("/lock").acquire()
        async with guard if is_block else contextlib.nullcontext(), guard.cancel_on_loss():
            asyncio.current_task().cancel()
            try:
                await asyncio.Future()
            finally:
                await client.close()
                flushed.append(await asyncio.sleep(0.6, "all"))

    await asyncio.wait([asyncio.create_task(serve())], timeout=TIMEOUT)
    assert flushed == ["all"]
