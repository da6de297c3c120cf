"""``zkcoord.locked`` and its asyncio twin, which find their lock at each call."""

import asyncio
import inspect
from collections.abc import AsyncIterator, Iterator

import pytest
import zkcoord
from conftest import TIMEOUT, Sandbox
from zkcoord import AcquireTimeout, Client, InvalidArgument, LockLost, aio


def test_each_call_holds_the_lock_of_its_arguments(sandbox: Sandbox, client: Client) -> None:
    @zkcoord.locked(lambda order: client.mutex(f"/orders/{order}"), timeout=0)
    def ship(order: int) -> float:
        return len(sandbox.children(f"/orders/{order}")) / order

    assert str(inspect.signature(ship)) == "(order: int) -> float"
    with sandbox.client().mutex("/orders/7"):
        assert (ship(1), ship(order=2)) == (1, 0.5)
        with pytest.raises(AcquireTimeout):
            ship(7)
    with pytest.raises(ZeroDivisionError):
        ship(0)
    sandbox.await_children("/orders/0", 0)


def test_every_kind_of_lock_can_be_found(sandbox: Sandbox, client: Client) -> None:
    count = zkcoord.locked(lambda lock: lock)(lambda _: len(sandbox.children("/a")))
    sides = client.rw_lock("/a")
    for lock in (client.reentrant_mutex("/a"), client.multi_mutex(["/a", "/b"]), sides.read, sides.write):
        assert count(lock) == 1
    with_two = zkcoord.locked(lambda: client.semaphore("/s", 3), permits=2)
    assert with_two(lambda: len(sandbox.children("/s/leases")))() == 2


def test_a_generator_holds_a_plain_lock_and_refuses_a_reentrant_one(sandbox: Sandbox, client: Client) -> None:
    @zkcoord.locked(lambda lock: lock)
    def counts(_: object) -> Iterator[int]:
        yield len(sandbox.children("/a"))

    assert list(counts(client.mutex("/a"))) == [1]
    with pytest.raises(InvalidArgument, match="must not be a generator function"):
        next(counts(client.reentrant_mutex("/a")))


def test_mistakes_are_explained(client: Client) -> None:
    for locked in (zkcoord.locked, aio.locked):
        for wrong in (client.mutex("/a"), "/a", asyncio.sleep):
            with pytest.raises(InvalidArgument, match="must be a plain function that returns a lock"):
                locked(wrong)
        with pytest.raises(TypeError, match="timout"):
            locked(client.mutex, timout=5)
    with pytest.raises(InvalidArgument, match=r"rw_lock\(path\).write, not .*RwLock"):
        zkcoord.locked(client.rw_lock)(print)("/a")
    with pytest.raises(InvalidArgument, match=r"must return a lock of zkcoord\.aio"):
        asyncio.run(aio.locked(client.mutex)(asyncio.sleep)("/a"))


@pytest.mark.asyncio
async def test_async_functions_hold_their_lock_until_it_is_lost(sandbox: Sandbox) -> None:
    async with aio.connect(sandbox.hosts) as client:

        @aio.locked(client.mutex, timeout=TIMEOUT)
        async def counts(path: str) -> AsyncIterator[int]:
            yield len(sandbox.children(path))

        @aio.locked(client.mutex)
        async def lose(path: str) -> None:
            sandbox.expire_holder(path)
            await asyncio.sleep(TIMEOUT)

        assert [count async for count in counts("/a")] == [1]
        with pytest.raises(LockLost):
            await lose(path="/b")


FORKS = """
import asyncio
from zkcoord import aio

async def connect():
    return await aio.connect(hosts)

def find():
    return zkcoord.shared_client(hosts).mutex("/lock")

found = zkcoord.locked(find)(lambda: find().try_acquire() is None)
bound = find().locked(print)
bound_async = asyncio.run(connect()).mutex("/lock").locked(asyncio.sleep)
assert found()
if os.fork() == 0:
    for call in (found, bound, lambda: asyncio.run(bound_async(0))):
        try:
            print(call())
        except zkcoord.ForkedError as error:
            print(error)
else:
    os.wait()
"""


@pytest.mark.unix("fork")
def test_it_works_after_a_fork_where_a_bound_decorator_points_to_it(sandbox: Sandbox) -> None:
    found, bound, bound_async = sandbox.run_python(FORKS).communicate(timeout=TIMEOUT)[0].splitlines()
    assert found == "True"
    assert "@zkcoord.locked(lambda" in bound
    assert "@zkcoord.aio.locked(lambda" in bound_async
