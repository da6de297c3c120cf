"""The options of acquire(), and the decorator that takes them, for every kind of lock."""

import asyncio
from collections.abc import Callable
from typing import Any

import pytest
import zkcoord
from conftest import TIMEOUT, Background, Proxied, Sandbox, eventually
from zkcoord import Client, aio

LOCKS: dict[str, Callable[[Any], Any]] = {
    "mutex": lambda client: client.mutex("/lock"),
    "reentrant_mutex": lambda client: client.reentrant_mutex("/lock"),
    "rw_lock": lambda client: client.rw_lock("/lock").write,
    "multi_mutex": lambda client: client.multi_mutex(["/lock", "/other"]),
    "semaphore": lambda client: client.semaphore("/lock", 1),
}
each_lock = pytest.mark.parametrize("make", LOCKS.values(), ids=LOCKS)


@each_lock
def test_options_bound_the_hold_and_the_queue_and_tell_the_position(
    sandbox: Sandbox, client: Client, make: Callable[[Client], Any]
) -> None:
    lock, waiting, third = make(client), make(sandbox.client()), make(sandbox.client())
    positions: list[int] = []
    holder = lock.acquire()
    # A caller of a semaphore leaves the gate soon after it has got its permits, and counts as a waiter until then.
    sandbox.await_children("/lock/locks", 0)
    waiter = Background(lambda: waiting.acquire(on_queued=positions.append).release())
    assert eventually(lambda: positions == [1])
    with pytest.raises(zkcoord.AcquireTimeout, match="at most 0 may"):
        third.acquire(max_waiters=0)
    holder.release()
    waiter.finish()
    hanging = lock.acquire(max_hold=0.05)
    with waiting.acquire(timeout=TIMEOUT) as guard:
        assert hanging.lost.is_set()
        assert guard.token > hanging.token


@each_lock
def test_a_decorated_function_holds_the_lock(
    sandbox: Sandbox, client: Client, make: Callable[[Client], Any]
) -> None:
    lock: zkcoord.Mutex = make(client)
    other = make(sandbox.client())

    @lock.locked(timeout=TIMEOUT)
    def work(*numbers: int, more: int) -> int:
        """Adds numbers."""
        assert other.try_acquire() is None
        return sum(numbers) + more

    assert (work.__name__, work.__doc__) == ("work", "Adds numbers.")
    assert work(1, 2, more=3) == 6
    assert lock.locked(other.try_acquire)() is None, "a decorator without parentheses"
    with other.acquire(), pytest.raises(zkcoord.AcquireTimeout):
        lock.locked(timeout=0)(work)(more=3)


@each_lock
async def test_a_decorated_coroutine_function_holds_the_lock(
    sandbox: Sandbox, make: Callable[[object], Any]
) -> None:
    async with aio.connect(sandbox.hosts) as client, aio.connect(sandbox.hosts) as rival:
        lock: aio.Mutex = make(client)
        positions: list[int] = []

        @lock.locked(timeout=TIMEOUT, on_queued=positions.append)
        async def work(number: int) -> int:
            assert await make(rival).try_acquire() is None
            return number + 1

        @lock.locked
        async def is_free() -> bool:
            return await make(rival).try_acquire() is not None

        assert not await is_free()
        guard = await make(rival).acquire()
        working = asyncio.create_task(work(2))
        while not positions:
            await asyncio.sleep(0.01)
        await guard.release()
        assert await working == 3


async def test_a_decorated_function_that_loses_the_lock_fails(sandbox: Sandbox, client: Client) -> None:
    rival = sandbox.client().mutex("/lock")

    @client.mutex("/lock").locked(max_hold=0.05)
    def hang() -> None:
        rival.acquire(timeout=TIMEOUT).release()

    with pytest.raises(zkcoord.LockLost, match="max_hold"):
        hang()
    async with aio.connect(sandbox.hosts) as other:

        @other.mutex("/lock").locked(max_hold=0.05)
        async def hang_async() -> None:
            await asyncio.sleep(TIMEOUT)

        with pytest.raises(zkcoord.LockLost, match="max_hold"):
            await hang_async()


def test_functions_and_options_that_do_not_fit_are_refused(client: Client) -> None:
    async def run() -> None: ...

    locked = client.mutex("/lock").locked
    with pytest.raises(zkcoord.InvalidArgument, match=r"must not be async; use zkcoord.aio"):
        locked()(run)
    with pytest.raises(TypeError, match="permits"):
        locked(permits=2)
    for options, message in (
        ({"max_hold": 0}, 'max_hold "0 s": must be positive'),
        ({"max_hold": -1}, "max_hold -1: must be positive"),
        ({"max_hold": "1"}, "max_hold '1': must be a number of seconds"),
        ({"max_waiters": -1}, "max_waiters -1: must be from 0"),
        ({"on_queued": run}, "must be a plain function"),
    ):
        with pytest.raises(zkcoord.InvalidArgument, match=message):
            client.mutex("/lock").acquire(**options)


def test_threads_that_wait_without_options_do_not_ask_for_their_position(proxied: Proxied) -> None:
    mutex = proxied.client().mutex("/lock")

    def reads(**options: Any) -> int:
        """Returns how often the queue is read while eight threads take a turn each."""
        threads = []
        with mutex:
            proxied.proxy.clear_frames()
            for number in range(8):
                threads.append(Background(lambda: mutex.acquire(**options).release()))
                proxied.await_children("/lock", number + 2)
        for thread in threads:
            thread.finish()
        return sum(
            frame.direction == "request" and frame.op == "get_children" for frame in proxied.proxy.frames()
        )

    assert reads() < reads(on_queued=id)
