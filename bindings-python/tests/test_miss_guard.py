import threading

import pytest
import zkcoord
from conftest import TIMEOUT, Background, Database, Proxied, Sandbox, eventually
from zkcoord import Client


def test_a_key_missed_often_enough_is_absent_without_a_lookup(sandbox: Sandbox, client: Client) -> None:
    database = Database()
    misses, others = (
        client.miss_guard("/a/misses", threshold=2),
        sandbox.client().miss_guard("/a/misses", threshold=2),
    )
    assert misses.load("ghost", database.query) is None
    assert others.load("ghost", database.query) is None
    assert database.asked == ["ghost"] * 2
    database.values["ghost"] = "boo"
    assert misses.load("ghost", database.query) is None
    assert others.load("ghost", database.query, timeout=0) is None
    assert database.asked == ["ghost"] * 2
    others.forget("ghost")
    assert misses.load("ghost", database.query, timeout=20) == "boo"


def test_a_key_is_looked_up_again_after_the_hold(client: Client) -> None:
    database = Database()
    misses = client.miss_guard("/misses", threshold=1, window=0.2, hold=0.2)
    misses.load("ghost", database.query)
    database.values["ghost"] = "boo"
    assert eventually(lambda: misses.load("ghost", database.query) == "boo")


def test_existing_keys_are_looked_up_each_time(client: Client) -> None:
    database = Database(a=0, b="")
    misses = client.miss_guard("/misses", threshold=1)
    for _ in range(2):
        assert misses.load("a", database.query) == 0
        assert misses.load("b", database.query) == ""
    assert database.asked == ["a", "b"] * 2


def test_keys_may_be_strings_or_bytes(client: Client) -> None:
    database = Database()
    misses = client.miss_guard("/misses", threshold=1)
    for key in ("", "/", "gr\N{LATIN SMALL LETTER U WITH DIAERESIS}n", "\0", "k" * 100_000):
        assert misses.load(key, database.query) is None
        assert database.asked.pop() == key
        assert misses.load(key.encode(), database.query) is None
        assert not database.asked
    assert misses.load(b"\xff\xfe", database.query) is None
    assert database.asked.pop() == b"\xff\xfe"


@pytest.mark.parametrize("raised", [KeyError, zkcoord.AcquireTimeout, KeyboardInterrupt, SystemExit])
def test_an_exception_of_the_lookup_passes_through_and_ends_the_turn(
    sandbox: Sandbox, client: Client, raised: type[BaseException]
) -> None:
    def fail(key: str) -> str:
        raise raised(key)

    misses = client.miss_guard("/misses", threshold=1)
    with pytest.raises(raised, match="key") as caught:
        misses.load("key", fail)
    assert caught.value is not None  # its traceback keeps the local variables of load, including the turn
    assert sandbox.client().miss_guard("/misses").load("key", lambda _: 7, timeout=TIMEOUT) == 7


def test_a_lookup_of_its_own_key_is_refused(client: Client) -> None:
    misses = client.miss_guard("/misses")
    with pytest.raises(zkcoord.WouldDeadlock, match="loading this key already"):
        misses.load("key", lambda key: misses.load("other", lambda _: 1) and misses.load(key, lambda _: 2))


def test_one_caller_looks_up_while_others_wait_for_the_answer(sandbox: Sandbox, client: Client) -> None:
    looking, answer = threading.Event(), threading.Event()
    database = Database()

    def slow(key: str) -> object:
        looking.set()
        assert answer.wait(TIMEOUT)
        return database.query(key)

    first = Background(lambda: client.miss_guard("/misses", threshold=1).load("ghost", slow))
    assert looking.wait(TIMEOUT)
    other = sandbox.client().miss_guard("/misses", threshold=1)
    with pytest.raises(zkcoord.AcquireTimeout):
        other.load("ghost", database.query, timeout=0)
    with pytest.raises(TimeoutError):
        other.load("ghost", database.query, timeout=0.05)
    second = Background(lambda: other.load("ghost", database.query))
    answer.set()
    assert (first.finish(), second.finish()) == (None, None)
    assert database.asked == ["ghost"]


def test_a_native_turn_takes_one_report(client: Client) -> None:
    turn, _ = client.miss_guard("/misses", threshold=1)._native.begin(b"key", None, None).wait()
    assert turn is not None
    turn.report(False, None).wait()
    with pytest.raises(zkcoord.InvalidArgument, match="verdict"):
        turn.report(True, None).wait()
    turn.abandon()


def test_a_value_is_returned_although_the_servers_are_gone(proxied: Proxied) -> None:
    misses = proxied.client().miss_guard("/misses")
    misses.load("key", lambda _: None)

    def load(key: str) -> str:
        proxied.proxy.refuse()
        return "the value"

    assert misses.load("key", load) == "the value"


def test_it_raises_closed_error_after_the_client_is_closed(client: Client) -> None:
    misses = client.miss_guard("/misses")
    client.close()
    with pytest.raises(zkcoord.ClosedError):
        misses.load("key", Database().query)
    with pytest.raises(zkcoord.ClosedError):
        misses.forget("key")


def test_repr(client: Client) -> None:
    assert repr(client.miss_guard("/a/misses")) == "<zkcoord.MissGuard /a/misses>"


def test_a_slow_lookup_lets_others_go_on(client: Client) -> None:
    looking, answer = threading.Event(), threading.Event()

    def slow(_: str) -> str:
        looking.set()
        assert answer.wait(TIMEOUT)
        return "late"

    misses = client.miss_guard("/misses", load_timeout=0.1)
    first = Background(lambda: misses.load("key", slow))
    assert looking.wait(TIMEOUT)
    assert misses.load("key", lambda _: "early", timeout=TIMEOUT) == "early"
    answer.set()
    assert first.finish() == "late"


@pytest.mark.unix("/proc")
def test_threads_that_come_during_a_load_share_the_next_one(client: Client) -> None:
    misses, database = client.miss_guard("/misses"), Database(ada=["the value"])
    waiters: list[Background] = []

    def query(key: str) -> object:
        for _ in range(4):
            waiters.append(Background(lambda: misses.load(key, database.query)))
            waiters[-1].await_waiting(client)
        return "an older value"

    assert misses.load("ada", query) == "an older value"
    assert all(waiter.finish() is database.values["ada"] for waiter in waiters)
    assert database.asked == ["ada"]


def test_without_servers_a_guard_does_what_was_chosen(proxied: Proxied) -> None:
    client = proxied.client()
    guards = {
        choice: client.miss_guard("/misses", on_unreachable=choice) for choice in ("raise", "allow", "deny")
    }
    proxied.proxy.refuse()
    assert eventually(lambda: client.state == "suspended")
    database = Database(ada="the value")
    assert guards["allow"].load("ada", database.query) == "the value"
    assert guards["deny"].load("ada", database.query) is None
    with pytest.raises(zkcoord.ConnectionLost):
        guards["raise"].load("ada", database.query, timeout=0)
    assert database.asked == ["ada"]
