"""Other people's data is neither misread nor damaged."""

import asyncio
import time
from collections.abc import Iterator

import pytest
import zkcoord
from conftest import TIMEOUT, Sandbox, eventually
from kazoo.client import KazooClient
from kazoo.security import make_digest_acl
from zkcoord import BadData, Client, aio

AUTH = ("digest", "billing:example")
BILLING = make_digest_acl("billing", "example", all=True)
ADMIN = make_digest_acl("admin", "example", all=True)


@pytest.fixture
def kazoo(sandbox: Sandbox, client: Client) -> Iterator[KazooClient]:
    other = KazooClient(sandbox.hosts, timeout=TIMEOUT, auth_data=[AUTH])
    other.start(TIMEOUT)
    yield other
    other.stop()
    other.close()


@pytest.mark.parametrize("text", [b"12345679", b"-1234567", b"1234567\n", b"1234.567", b"disabled"])
def test_text_is_a_binary_number_only_if_the_caller_says_so(client: Client, text: bytes) -> None:
    client.value("/text").set(text)
    counter, named = client.counter("/text"), client.counter("/text", format="i64")
    striped = client.striped_counter("/text")
    for call in (counter.get, counter.increment, counter.delete, striped.sum, lambda: next(counter.watch())):
        with pytest.raises(BadData, match="holds the text"):
            call()
    assert named.increment() == int.from_bytes(text) + 1


def test_a_counter_keeps_a_value_that_reads_as_a_word_but_not_typed_digits(client: Client) -> None:
    counter = client.counter("/counter")
    counter.set(int.from_bytes(b"disabled"))
    assert counter.get() == int.from_bytes(b"disabled")
    client.value("/counter").set(b"10000000")
    with pytest.raises(BadData):
        counter.increment()


def test_a_repair_replaces_text(client: Client) -> None:
    client.value("/text").set(b"disabled")
    counter = client.counter("/text")
    assert (counter.repair(5), counter.get()) == (True, 5)


def test_digits_are_not_the_permits_of_a_semaphore(client: Client, kazoo: KazooClient) -> None:
    kazoo.create("/seats", b"1000")
    with pytest.raises(zkcoord.InvalidArgument, match="kazoo's Semaphore"):
        client.semaphore("/seats", 1000).acquire(timeout=TIMEOUT)
    assert kazoo.get("/seats")[0] == b"1000"


def test_a_counter_outside_its_range_moves_only_towards_it(client: Client) -> None:
    client.counter("/seats").set(80)
    seats = client.counter("/seats", min=0, max=50)
    assert (seats.decrement(), seats.add(1, saturate=True), seats.compare_and_set(79, 70)) == (79, 79, True)
    for step in (1, -71):
        with pytest.raises(zkcoord.CounterOverflow):
            seats.add(step)


@pytest.mark.parametrize(
    "name", ["INV-0000000001", "chat--123456789", "block-0000000000", "x-ray-2147483647"]
)
def test_a_persistent_child_that_ends_in_digits_is_no_contender(client: Client, name: str) -> None:
    client.value(f"/lock/{name}").set(b"")
    for lock in (client.mutex("/lock"), client.rw_lock("/lock").read, client.multi_mutex(["/lock"])):
        lock.acquire(timeout=TIMEOUT).release()
    assert not list(client.mutex("/lock").inspect())
    leaders: list[object] = []
    unsubscribe = client.election("/lock").on_change(leaders.append)
    assert eventually(lambda: leaders == [None])
    unsubscribe()


@pytest.mark.parametrize(("prefix", "ephemeral"), [("home-made-", True), ("ab" * 16 + "__lock__", False)])
def test_other_locks_still_exclude(client: Client, kazoo: KazooClient, prefix: str, ephemeral: bool) -> None:
    kazoo.create("/lock/INV-0000000000", makepath=True)
    node = kazoo.create(f"/lock/{prefix}", ephemeral=ephemeral, sequence=True)
    mutex = client.mutex("/lock", scheme="curator")
    assert mutex.try_acquire(timeout=TIMEOUT) is None
    mutex.acquire(timeout=TIMEOUT, on_queued=lambda *_: kazoo.delete_async(node)).release()


@pytest.mark.parametrize(
    ("acl", "entries"), [("open", [BILLING]), ("creator", [BILLING, ADMIN]), ("read", [BILLING])]
)
def test_cleanups_keep_nodes_with_an_operators_acl(
    sandbox: Sandbox, kazoo: KazooClient, acl, entries
) -> None:
    for path in ("/limiter", "/window", "/lock"):
        kazoo.create(path, acl=entries)
    with zkcoord.connect(sandbox.hosts, auth=AUTH, acl=acl) as client:
        for path in ("/limiter", "/own", "/changed"):
            client.rate_limiter(path, permits=5, per=0.5).acquire(timeout=TIMEOUT)
        kazoo.set_acls("/changed", [BILLING])
        client.window_counter("/window", window=0.1, buckets=1).add()
        client.mutex("/lock").acquire().release()
        # A client that closes deletes only what has expired.
        time.sleep(1)
    with zkcoord.connect(sandbox.hosts, auth=AUTH, acl=acl) as client:
        assert eventually(
            lambda: client.sweep("/", empty_directories=True).refused == 4 and not kazoo.exists("/own")
        )
        assert client.sweep("/", dry_run=True, empty_directories=True).deleted == 0
    assert sorted(kazoo.get_children("/")) == ["changed", "limiter", "lock", "window"]


def test_a_dry_run_lists_the_paths_that_a_sweep_deletes(sandbox: Sandbox, client: Client) -> None:
    client.once("/jobs", key="a").run(dict)
    listed: list[str] = []
    assert eventually(
        lambda: client.sweep("/", dry_run=True, once_older_than=0, on_path=listed.append).deleted == 1
    )

    async def sweep() -> None:
        async with aio.connect(sandbox.hosts) as other:
            await other.sweep("/", once_older_than=0, on_path=listed.append)
            assert listed == ["/jobs/key=a"] * 2

    asyncio.run(sweep())
