import asyncio

import pytest
import zkcoord
from conftest import TIMEOUT, Database, Sandbox
from zkcoord import aio


class AsyncDatabase(Database):
    """A database that can also be queried asynchronously."""

    async def query_slowly(self, key: object) -> object | None:
        self.asked.append(key)
        await asyncio.sleep(0.05)
        return self.values.get(key)


@pytest.mark.parametrize("name", ["query", "query_slowly"])
async def test_a_key_missed_often_enough_is_absent_without_a_lookup(client: aio.Client, name: str) -> None:
    database = AsyncDatabase()
    query = getattr(database, name)
    misses = client.miss_guard("/a/misses", threshold=2)
    assert await misses.load("ghost", query) is None
    assert await misses.load(b"ghost", query) is None
    database.values["ghost"] = "boo"
    assert await misses.load("ghost", query) is None
    assert database.asked == ["ghost", b"ghost"]
    await misses.forget("ghost")
    assert await misses.load("ghost", query, timeout=20) == "boo"
    assert repr(misses) == "<zkcoord.aio.MissGuard /a/misses>"


async def test_a_value_is_returned_although_it_cannot_be_reported(sandbox: Sandbox) -> None:
    client = await aio.connect(sandbox.hosts)
    misses = client.miss_guard("/misses")
    await misses.load("key", lambda _: None)

    async def load(key: str) -> str:
        await client.close()
        return "the value"

    assert await misses.load("key", load) == "the value"


async def test_concurrent_loads_look_a_missing_key_up_once(sandbox: Sandbox, client: aio.Client) -> None:
    database = AsyncDatabase()
    async with aio.connect(sandbox.hosts) as other:
        guards = [each.miss_guard("/misses", threshold=1) for each in (client, other)]
        loads = (guards[number % 2].load("ghost", database.query_slowly) for number in range(100))
        assert await asyncio.gather(*loads) == [None] * 100
    assert database.asked == ["ghost"]


async def test_a_failed_or_cancelled_lookup_lets_the_next_caller_look_up(client: aio.Client) -> None:
    misses = client.miss_guard("/misses", threshold=1)

    async def fail(_: str) -> None:
        await asyncio.sleep(0)
        raise KeyError("database is down")

    async def hang(_: str) -> None:
        entered.set()
        await asyncio.sleep(TIMEOUT)

    with pytest.raises(KeyError):
        await misses.load("ghost", fail)
    entered = asyncio.Event()
    hanging = asyncio.create_task(misses.load("ghost", hang))
    await entered.wait()
    with pytest.raises(zkcoord.AcquireTimeout):
        await misses.load("ghost", Database().query, timeout=0.1)
    hanging.cancel()
    assert await misses.load("ghost", AsyncDatabase(ghost="boo").query_slowly, timeout=TIMEOUT) == "boo"
    assert hanging.cancelled()


async def test_a_lookup_of_its_own_key_is_refused(client: aio.Client) -> None:
    misses = client.miss_guard("/misses")
    with pytest.raises(zkcoord.WouldDeadlock):
        await misses.load("key", lambda key: misses.load(key, lambda _: 2))


async def test_invalid_arguments_are_refused(client: aio.Client) -> None:
    misses = client.miss_guard("/misses")
    with pytest.raises(zkcoord.InvalidArgument, match="key 7"):
        await misses.load(7, len)  # type: ignore[call-overload]
    with pytest.raises(zkcoord.InvalidArgument, match="fn 7"):
        await misses.load("key", 7)  # type: ignore[call-overload]


def test_the_blocking_api_refuses_an_async_function(sandbox: Sandbox) -> None:
    async def query(_: str) -> str:
        return ""

    with sandbox.client() as client, pytest.raises(zkcoord.InvalidArgument, match=r"async.*aio"):
        client.miss_guard("/misses").load("key", query)


async def test_waiting_callers_share_a_found_value(client: aio.Client) -> None:
    database = AsyncDatabase(ada=["the value"])
    misses = client.miss_guard("/misses")
    waiters = []

    async def query(key):
        waiters.extend(asyncio.create_task(misses.load(key, database.query_slowly)) for _ in range(50))
        await asyncio.sleep(0)  # each task begins its lookup
        return "an older value"

    assert await misses.load("ada", query) == "an older value"
    values = await asyncio.gather(*waiters)
    assert database.asked == ["ada"]
    assert all(value is database.values["ada"] for value in values)
    database.asked.clear()
    alone = client.miss_guard("/misses", share=False)
    await asyncio.gather(*(alone.load("ada", database.query_slowly) for _ in range(5)))
    assert database.asked == ["ada"] * 5


async def test_an_error_and_a_cancellation_reach_one_caller(client: aio.Client) -> None:
    lookups: asyncio.Queue[tuple[asyncio.Future[str], asyncio.Task[object] | None]] = asyncio.Queue()

    async def query(_: str) -> str:
        answer: asyncio.Future[str] = asyncio.get_running_loop().create_future()
        lookups.put_nowait((answer, asyncio.current_task()))
        return await answer

    misses = client.miss_guard("/misses")
    loads = [asyncio.create_task(misses.load("key", query)) for _ in range(4)]
    (failing, _), value = await lookups.get(), "the value"
    failing.set_exception(KeyError("key"))
    _, cancelled = await lookups.get()
    assert cancelled is not None
    cancelled.cancel()
    (answer, _) = await lookups.get()
    answer.set_result(value)
    outcomes = await asyncio.wait_for(asyncio.gather(*loads, return_exceptions=True), TIMEOUT)
    assert sorted(type(outcome).__name__ for outcome in outcomes) == [
        "CancelledError",
        "KeyError",
        "str",
        "str",
    ]
