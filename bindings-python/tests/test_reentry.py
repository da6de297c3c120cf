"""A thread that re-enters another request's lock warns, and real nesting does not. Warnings are errors here."""

import asyncio
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from contextvars import Context, copy_context

import pytest
from conftest import TIMEOUT, Sandbox
from zkcoord import Client, Guard, Mutex
from zkcoord._interpreter import stack


@pytest.fixture(autouse=True)
def _forget_warnings() -> None:
    stack._reported.clear()


@pytest.fixture(params=["reentrant", "write"])
def lock(request: pytest.FixtureRequest, client: Client) -> Mutex:
    return client.rw_lock("/lock").write if request.param == "write" else client.reentrant_mutex("/lock")


@contextmanager
def dependency(lock: Mutex) -> Iterator[Guard]:
    with lock.acquire(TIMEOUT) as guard:
        yield guard


def overlap(*locks: Mutex) -> None:
    """Enters a dependency for each lock on one pool thread, as FastAPI does for overlapping requests."""
    with ThreadPoolExecutor(1) as pool, ExitStack() as requests:
        for lock in locks:
            pool.submit(copy_context().run, requests.enter_context, dependency(lock)).result()


def use(lock: Mutex) -> int:
    with lock as guard:
        return guard.token


def test_requests_that_share_a_pool_thread_warn(lock: Mutex) -> None:
    use(lock)  # the requests inherit a context that once held the lock
    with pytest.warns(RuntimeWarning, match=r"lock /lock has two holders.*zkcoord\.aio") as caught:
        overlap(lock, lock, lock)
    assert [each.filename for each in caught] == [__file__]


def test_one_place_warns_once_for_all_keys(client: Client) -> None:
    with pytest.warns(RuntimeWarning, match="/orders/1") as caught:
        overlap(*(client.reentrant_mutex(f"/orders/{key}") for key in "112233"))
    assert len(caught) == 1


def test_a_reader_warns_only_beside_a_writer(client: Client) -> None:
    sides = client.rw_lock("/lock")
    overlap(sides.read, sides.read)
    with pytest.warns(RuntimeWarning, match="two holders"):
        overlap(sides.write, sides.read)


def test_a_warning_that_is_an_error_refuses_the_lock_every_time(sandbox: Sandbox, lock: Mutex) -> None:
    for _ in range(2):
        with pytest.raises(RuntimeWarning, match="two holders"):
            overlap(lock, lock)
        sandbox.await_children("/lock", 0)


async def test_tasks_that_share_a_blocking_lock_warn(lock: Mutex) -> None:
    async def request() -> None:
        with lock.try_acquire(TIMEOUT):
            await asyncio.sleep(0)

    with pytest.warns(RuntimeWarning, match="two holders"):
        await asyncio.gather(request(), request())


def test_nesting_is_silent_in_any_context(lock: Mutex) -> None:
    async def task() -> int:
        return use(lock)

    with asyncio.Runner() as older, dependency(lock) as guard, dependency(lock):
        assert copy_context().run(use, lock) == guard.token
        assert Context().run(use, lock) == guard.token
        assert older.run(task()) == guard.token
        assert asyncio.run(task()) == guard.token
    assert lock.locked(lambda: Context().run(use, lock))() > guard.token


def test_a_lock_from_an_inner_context_may_be_entered_again(lock: Mutex) -> None:
    with copy_context().run(lock.acquire) as guard:
        assert use(lock) == guard.token


async def test_a_child_task_of_the_holder_is_silent(lock: Mutex) -> None:
    async def child() -> int:
        return use(lock)

    with lock as guard:
        assert await asyncio.create_task(child()) == guard.token


def test_a_loop_may_acquire_its_locks_again(client: Client) -> None:
    with ExitStack() as stack:
        guards = [stack.enter_context(client.reentrant_mutex(f"/{key}")) for key in "abcdeabcde"]
        assert len({guard.node for guard in guards}) == 5


async def test_requests_that_release_within_their_function_are_silent(lock: Mutex) -> None:
    tokens = await asyncio.gather(*(asyncio.to_thread(use, lock) for _ in range(20)))
    assert len(set(tokens)) == 20


def test_a_dropped_guard_is_still_collected_at_once(lock: Mutex) -> None:
    with pytest.warns(RuntimeWarning, match="was never released"):
        lock.acquire()
