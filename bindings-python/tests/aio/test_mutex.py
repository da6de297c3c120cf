import asyncio
import gc
import select
import time
import weakref
from collections.abc import AsyncIterator

import pytest
import zkcoord
from conftest import FULL, LATENESS, SESSION_TIMEOUT, TIMEOUT, Proxied, Sandbox
from zkcoord import aio
from zkcoord.aio import _bridge

from .conftest import await_children


async def test_a_free_lock_is_acquired_and_released(sandbox: Sandbox, client: aio.Client) -> None:
    mutex = client.mutex("/a/lock")
    async with mutex.acquire() as guard:
        assert guard.is_held
        assert sandbox.children("/a/lock") == [guard.node.rsplit("/", 1)[1]]
        guard.check()
    assert not guard.is_held
    assert sandbox.children("/a/lock") == []
    guard = await mutex.acquire(timeout=20)
    assert guard.is_held
    await guard.release()
    await guard.release(timeout=20)
    assert sandbox.children("/a/lock") == []


async def test_tasks_start_their_calls_in_order(client: aio.Client) -> None:
    granted: list[int] = []

    async def handle(number: int) -> None:
        mutex = client.mutex("/new/lock")
        async with mutex.acquire(timeout=TIMEOUT) if number % 2 else mutex:
            granted.append(number)

    await asyncio.gather(*map(handle, range(12)))
    assert granted == list(range(12))


async def test_async_with_mutex_is_short_for_acquire(sandbox: Sandbox, client: aio.Client) -> None:
    mutex = client.mutex("/lock")
    async with mutex as guard:
        assert guard.is_held
        assert await mutex.try_acquire() is None
    assert sandbox.children("/lock") == []
    with pytest.raises(ZeroDivisionError):
        async with mutex:
            _ = 1 / 0
    assert sandbox.children("/lock") == []


async def test_tasks_exclude_each_other_in_order_of_arrival(sandbox: Sandbox, client: aio.Client) -> None:
    mutex, order, inside = client.mutex("/lock"), [], 0

    async def work(number: int) -> None:
        nonlocal inside
        async with mutex:
            inside += 1
            assert inside == 1
            await asyncio.sleep(0.001)
            order.append(number)
            inside -= 1

    async with mutex:
        tasks = []
        for number in range(10):
            tasks.append(asyncio.create_task(work(number)))
            await await_children(sandbox, "/lock", number + 2)
    await asyncio.gather(*tasks)
    assert order == list(range(10))


async def test_a_block_may_be_left_in_another_task(sandbox: Sandbox, client: aio.Client) -> None:
    mutex = client.mutex("/lock")
    guard = await asyncio.create_task(mutex.__aenter__())
    await asyncio.create_task(mutex.__aexit__(None, None, None))
    assert not guard.is_held
    with pytest.raises(RuntimeError, match="in no block"):
        await mutex.__aexit__(None, None, None)
    semaphore = client.semaphore("/s", permits=2)
    first = await asyncio.create_task(semaphore.__aenter__())
    second = await asyncio.create_task(semaphore.__aenter__())
    # It would be ambiguous which guard to release.
    with pytest.raises(RuntimeError, match="in no block"):
        await semaphore.__aexit__(None, None, None)
    await first.release()
    await second.release()


async def test_abandoned_generators_release_their_locks(sandbox: Sandbox, client: aio.Client) -> None:
    semaphore = client.semaphore("/s", permits=3)

    async def hold() -> AsyncIterator[aio.Guard]:
        async with semaphore as guard:
            yield guard

    generators = [hold(), hold()]
    abandoned = [await anext(generator) for generator in generators]
    async with semaphore as own:
        generators.clear()  # the event loop closes them in new tasks
        await await_children(sandbox, "/s/leases", 1)
        assert [guard.is_held for guard in [*abandoned, own]] == [False, False, True]


async def test_try_acquire_acquires_only_a_free_lock(sandbox: Sandbox, client: aio.Client) -> None:
    guard = await client.mutex("/lock").try_acquire()
    assert guard is not None
    other = client.mutex("/lock")
    assert await other.try_acquire() is None
    with pytest.raises(zkcoord.AcquireTimeout):
        await other.acquire(timeout=0)
    await await_children(sandbox, "/lock", 1)
    await guard.release()
    async with other.acquire(timeout=0) as second:
        assert second.token > guard.token


async def test_a_timeout_leaves_no_node(sandbox: Sandbox, client: aio.Client) -> None:
    async with client.mutex("/lock"):
        started = time.monotonic()
        with pytest.raises(zkcoord.AcquireTimeout, match="/lock"):
            await client.mutex("/lock").acquire(timeout=0.5)
        assert 0.5 <= time.monotonic() - started < 0.5 + LATENESS
        with pytest.raises(TimeoutError):
            async with asyncio.timeout(0.2):
                await client.mutex("/lock").acquire()
        with pytest.raises(TimeoutError):
            await asyncio.wait_for(client.mutex("/lock").acquire(), 0.1)
        with pytest.raises(TimeoutError):
            await asyncio.wait_for(client.mutex("/lock").__aenter__(), 0.1)
        await await_children(sandbox, "/lock", 1)
    (guard,) = await asyncio.gather(asyncio.wait_for(client.mutex("/lock").acquire(), 20))
    await guard.release()


async def test_a_cancelled_wait_returns_before_it_has_left_the_queue(proxied: Proxied) -> None:
    async with aio.connect(proxied.hosts, session_timeout=SESSION_TIMEOUT) as client, client.mutex("/lock"):
        waiting = asyncio.create_task(client.mutex("/lock").acquire())
        await await_children(proxied, "/lock", 2)
        proxied.proxy.stall()
        waiting.cancel()
        with pytest.raises(asyncio.CancelledError):
            await waiting
        assert len(proxied.children("/lock")) == 2
        proxied.proxy.stall(False)
        await await_children(proxied, "/lock", 1)


async def test_a_lock_granted_in_the_same_tick_as_its_cancellation_is_released(
    sandbox: Sandbox, client: aio.Client
) -> None:
    granted = cancelled = 0
    mutex, delay = client.mutex("/lock"), 0.0001
    for _ in range(300 if FULL else 60):
        acquiring = asyncio.create_task(mutex.acquire())
        until = time.perf_counter() + delay
        while time.perf_counter() < until:
            await asyncio.sleep(0)
        acquiring.cancel()
        try:
            await (await acquiring).release()
            granted += 1
            delay /= 1.5
        except asyncio.CancelledError:
            cancelled += 1
            # Follows the time that a grant takes on this machine.
            delay *= 1.5
    assert min(granted, cancelled) > 0
    async with mutex.acquire(timeout=20):
        pass
    await await_children(sandbox, "/lock", 0)


async def test_a_lock_granted_before_the_task_is_cancelled_is_released(
    sandbox: Sandbox, client: aio.Client
) -> None:
    acquiring = asyncio.create_task(client.mutex("/lock").acquire())
    await asyncio.sleep(0)
    # The lock is granted before the loop checks, and the task is cancelled before it gets the result.
    assert select.select([_bridge._loop_completions()._native.fileno()], [], [], TIMEOUT)[0]
    assert len(sandbox.children("/lock")) == 1
    acquiring.cancel()
    with pytest.raises(asyncio.CancelledError):
        await acquiring
    await await_children(sandbox, "/lock", 0)


async def test_inspect_and_stats(client: aio.Client) -> None:
    mutex = client.mutex("/lock")
    async with mutex as guard:
        queue = await mutex.inspect(timeout=20)
        assert [(one.node, one.role, one.library) for one in queue] == [(guard.node, "holder", "zkcoord")]
        assert queue.warnings == []
    stats = mutex.stats()
    assert (stats.count, stats.timeouts, stats.holds.count) == (1, 0, 1)


async def test_handoff_between_tasks(client: aio.Client) -> None:
    mutex = client.mutex("/lock", handoff=10)
    first = await mutex.acquire()
    waiting = asyncio.create_task(mutex.acquire())
    await asyncio.sleep(0)
    # The client begins its calls in order.
    await client.counter("/later").get()
    assert not waiting.done()
    await first.release()
    async with await waiting as second:
        assert second.token == first.token


async def test_a_lingering_lock_stays_with_its_client_until_another_one_wants_it(
    sandbox: Sandbox, client: aio.Client
) -> None:
    async def token(client: aio.Client) -> int:
        async with client.mutex("/lock", linger=3600).acquire(timeout=10) as guard:
            return guard.token

    first = await token(client)
    assert await token(client) == first
    async with aio.connect(sandbox.hosts) as other:
        assert await token(other) > first
    assert await token(client) > first
    assert len(sandbox.children("/lock")) == 1
    await client.close()
    assert sandbox.children("/lock") == []


async def test_the_scheme_decides_the_names_of_nodes(client: aio.Client) -> None:
    async with client.mutex("/lock", scheme="kazoo").acquire(timeout=20) as guard:
        assert "__lock__" in guard.node
    assert repr(client.mutex("/a/lock")) == "<zkcoord.aio.Mutex /a/lock>"


async def test_wrappers_may_enter_while_others_leave(sandbox: Sandbox, client: aio.Client) -> None:
    semaphore = client.semaphore("/s", permits=3)

    async def work(number: int) -> None:
        for _ in range(10):
            await semaphore.__aenter__()
            await asyncio.sleep(number / 1000)
            await semaphore.__aexit__(None, None, None)

    await asyncio.gather(*(work(number) for number in range(6)))
    assert sandbox.children("/s/leases") == []


@pytest.mark.parametrize("is_cancelled", [False, True])
async def test_a_task_whose_acquire_fails_is_freed_at_once(client: aio.Client, is_cancelled: bool) -> None:
    mutex = client.mutex("/lock")

    async def request() -> None:
        await mutex.acquire(timeout=None if is_cancelled else 0)

    async with mutex:
        task = asyncio.create_task(request())
        reference = weakref.ref(task)
        gc.disable()
        try:
            await asyncio.sleep(0)
            if is_cancelled:
                task.cancel()
            await asyncio.wait([task])
            assert task.cancelled() or task.exception()
            del task
            await asyncio.sleep(0)
            assert reference() is None
        finally:
            gc.enable()
