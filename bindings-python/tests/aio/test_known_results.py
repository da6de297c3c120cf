"""Results that are known at once do not suspend the task, and still let the loop run."""

import asyncio
import dataclasses
import itertools
import pickle
import time

import pytest
from conftest import TIMEOUT
from zkcoord import Decision, aio


@pytest.fixture
async def spent(client):
    limiter = client.rate_limiter("/limit", permits=1, per=3600)
    await limiter.acquire(timeout=TIMEOUT)
    assert not await limiter.check()
    return limiter


async def suspends(call):
    """Awaits a call, and returns whether the loop has run meanwhile."""
    ran = []
    asyncio.get_running_loop().call_soon(ran.append, True)
    await call
    return bool(ran)


async def test_a_local_refusal_does_not_suspend_the_task(spent):
    suspended = []
    for _ in range(50):
        await asyncio.sleep(0.002)
        suspended.append(await suspends(spent.check()))
    # The limiter reads its node again from time to time.
    assert suspended.count(False) > 25


async def test_a_loop_of_known_results_lets_tasks_and_timers_run(spent):
    sleeper = asyncio.create_task(asyncio.sleep(0.05))
    deadline = time.monotonic() + TIMEOUT
    while not sleeper.done():
        assert not await spent.check()
        assert time.monotonic() < deadline


async def test_busy_work_between_the_calls_suspends_every_other_one(spent):
    suspended = []
    for _ in range(20):
        time.sleep(0.002)
        suspended.append(await suspends(spent.check()))
    assert all(one or other for one, other in itertools.pairwise(suspended))


async def test_a_timeout_ends_a_loop_of_lingering_locks_and_leaves_the_lock_free(client):
    mutex = client.mutex("/lock", linger=60)
    for _ in range(20):
        with pytest.raises(TimeoutError):
            async with asyncio.timeout(0.02):
                while True:
                    async with mutex:
                        pass
    await (await mutex.acquire(timeout=TIMEOUT)).release()


async def test_a_task_that_is_cancelled_before_its_call_takes_nothing(client: aio.Client):
    numbers = client.counter("/numbers").block(100)
    first = await numbers.next()
    task = asyncio.create_task(numbers.next())
    task.cancel()
    await asyncio.wait([task])
    assert await numbers.next() == first + 1


async def test_a_decision_is_an_ordinary_frozen_dataclass(spent):
    decision = await spent.check()
    assert decision == Decision(*dataclasses.astuple(decision)) == pickle.loads(pickle.dumps(decision))
    assert (decision.allowed, decision.limit, decision.remaining, decision.per) == (False, 1, 0, 3600)
    assert 3000 < decision.retry_after <= decision.reset_after
    assert decision.degraded is False
    with pytest.raises(dataclasses.FrozenInstanceError):
        decision.allowed = True
