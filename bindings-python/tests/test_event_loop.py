"""The warning about a blocking acquire that freezes its event loop."""

import asyncio
import gc
import threading
import warnings
from contextlib import suppress

import pytest
import zkcoord
from conftest import TIMEOUT
from zkcoord._blocking import event_loop
from zkcoord._interpreter import stack


@pytest.fixture
def seen(monkeypatch):
    monkeypatch.setattr(stack, "_reported", set())
    with warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("always", RuntimeWarning)
        yield caught


def overlap(hold, ask, timeout=0.02):
    """Asks twice for a lock, while another task is suspended with the guard that ``hold`` returns."""

    async def asker():
        for _ in range(2):
            with suppress(zkcoord.AcquireTimeout):
                ask.acquire(timeout=timeout).release()

    async def holder():
        with hold():
            await asyncio.create_task(asker())

    asyncio.run(holder())


@pytest.mark.parametrize(
    "locks",
    [
        lambda one, _: (one.mutex("/a").acquire, one.mutex("/a")),
        lambda one, other: (one.mutex("/a").try_acquire, other.mutex("/a")),
        lambda one, _: (one.multi_mutex(["/a", "/b"]).acquire, one.multi_mutex(["/b", "/c"])),
        lambda one, _: (lambda: one.semaphore("/a", 2).acquire(permits=2), one.semaphore("/a", 2)),
    ],
    ids=["mutex", "another client", "multi_mutex", "semaphore"],
)
def test_waiting_for_another_task_is_warned_of_once(sandbox, client, seen, locks):
    overlap(*locks(client, sandbox.client()))
    (warning,) = seen
    assert warning.filename == __file__
    assert "zkcoord.aio" in str(warning.message)


def test_a_call_that_need_not_wait_is_not_warned_of(client, seen):
    overlap(client.mutex("/a").acquire, client.mutex("/b"), TIMEOUT)
    overlap(client.mutex("/a").acquire, client.mutex("/a"), 0)
    overlap(client.semaphore("/s", 2).acquire, client.semaphore("/s", 2), TIMEOUT)
    overlap(client.rw_lock("/rw").read.acquire, client.rw_lock("/rw").read, TIMEOUT)
    assert seen == []


def test_a_guard_that_a_thread_releases_is_not_warned_of(client, seen):
    async def cell():
        threading.Timer(0.05, client.mutex("/a").acquire(timeout=TIMEOUT).release).start()

    async def notebook():
        await asyncio.create_task(cell())
        await cell()
        client.mutex("/a").acquire(timeout=TIMEOUT).release()

    asyncio.run(notebook())
    assert seen == []


def test_nothing_is_kept_of_past_locks(client):
    async def main():
        for number in range(3):
            with client.mutex(f"/{number}"):
                assert event_loop._holders

    asyncio.run(main())
    gc.collect()
    assert event_loop._holders == {}
