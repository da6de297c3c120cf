import asyncio

import pytest
import zkcoord
from conftest import TIMEOUT, Sandbox
from zkcoord import aio

from .conftest import eventually


async def _fail() -> object:
    raise LookupError("the job failed")


async def test_a_job_runs_once(sandbox: Sandbox, client: aio.Client) -> None:
    job = client.once("/jobs", key="2026-11-30")
    with pytest.raises(LookupError):
        await job.run(_fail)
    turn = await job.begin()
    assert turn
    async with turn:
        assert turn.guard.is_held
        other = await job.begin(timeout=0)
        assert not other
        assert other.why == "running"
        standby = asyncio.create_task(job.begin())
        assert await eventually(lambda: len(sandbox.children("/jobs/key=2026-11-30/lock")) == 2)
    assert (await standby).why == "done"
    assert (await job.status()).last_success
    await job.forget()
    async with await job.begin() as turn:
        assert turn
        await turn.withdraw()
    assert await job.run(lambda: 42) == 42


async def test_a_job_that_loses_its_lock_is_cancelled_and_does_not_count(
    sandbox: Sandbox, client: aio.Client
) -> None:
    job = client.once("/job")

    async def lose() -> None:
        sandbox.observer.delete(f"{sandbox.root}/job/lock/{sandbox.children('/job/lock')[0]}")
        await asyncio.sleep(TIMEOUT)

    with pytest.raises(zkcoord.LockLost):
        await job.run(lose)

    async def work() -> str:
        return "done"

    assert await job.run(work) == "done"


async def test_a_cancelled_job_has_failed(client: aio.Client) -> None:
    job = client.once("/job")
    running = asyncio.Event()

    async def work() -> None:
        running.set()
        await asyncio.sleep(TIMEOUT)

    task = asyncio.create_task(job.run(work))
    await running.wait()
    task.cancel()
    with pytest.raises(asyncio.CancelledError):
        await task
    assert await job.run(lambda: True)


async def test_an_election_calls_the_work_again_after_a_loss_and_ends_by_resign(
    sandbox: Sandbox, client: aio.Client
) -> None:
    election, tokens = client.election("/leader"), list[int]()
    leaders: list[zkcoord.Contender | None] = []
    unsubscribe = election.on_change(leaders.append)

    async def lead(guard: aio.Guard) -> str:
        tokens.append(guard.token)
        if len(tokens) == 1:
            sandbox.observer.delete(sandbox.root + guard.node)
        await asyncio.sleep(TIMEOUT)
        return "never"

    running = asyncio.create_task(election.run(lead))
    assert await eventually(lambda: len(tokens) == 2)
    assert election.is_leader
    leader = await election.leader()
    assert await eventually(lambda: leaders[-1:] == [leader])
    async with aio.connect(sandbox.hosts) as other:
        waiting = asyncio.create_task(other.election("/leader").run(lambda guard: guard.token))
        async for found in other.election("/leader"):
            if found == leader:
                assert election.resign()
            elif found is None:
                break
        assert await running is None
        assert await waiting == max([*tokens, await waiting or 0])
    unsubscribe()


async def test_cancelling_withdraws_a_candidate(sandbox: Sandbox, client: aio.Client) -> None:
    async with client.mutex("/leader"):
        running = asyncio.create_task(client.election("/leader").run(lambda guard: guard.token))
        assert await eventually(lambda: len(sandbox.children("/leader")) == 2)
        running.cancel()
        with pytest.raises(asyncio.CancelledError):
            await running
        assert await eventually(lambda: len(sandbox.children("/leader")) == 1)


async def test_serve_retries_a_failure_and_finishes_its_run_after_a_leave(client: aio.Client) -> None:
    job, errors = client.once("/job", every=3600), asyncio.Queue()

    async def fail_once(guard):
        if errors.empty():
            await _fail()
        job.leave()
        await job.status()
        guard.check()

    await job.serve(fail_once, on_error=errors.put)
    assert errors.qsize() == 1
    assert not (await job.status()).overdue


async def test_a_job_is_paused_triggered_and_resumed(client: aio.Client) -> None:
    job = client.once("/job", every=3600, attempts=1)
    with pytest.raises(LookupError):
        await job.run(_fail, TIMEOUT)
    assert (await job.begin(TIMEOUT)).why == "given_up"
    await job.pause()
    assert (await job.begin(TIMEOUT)).why == "paused"
    await job.trigger()
    async with job.begin(TIMEOUT) as turn:
        assert turn
        assert turn.due is not None
        assert turn.due == turn.guard.due
    await job.resume()
    assert (await job.begin(TIMEOUT)).why == "done"


async def test_a_job_whose_key_is_none_is_not_run(client: aio.Client) -> None:
    job = client.once("/job", key=None)
    for start in (lambda: job.run(list), job.begin):
        with pytest.raises(zkcoord.InvalidArgument, match=r"^key None: "):
            await start()
    assert (await job.status()).last_success is None
