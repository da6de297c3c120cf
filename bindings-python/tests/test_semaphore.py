import pytest
import zkcoord
from conftest import Background, Sandbox, eventually
from zkcoord import Client


def test_no_more_than_the_permits_are_granted(sandbox: Sandbox, client: Client) -> None:
    semaphore, other = client.semaphore("/s", permits=3), sandbox.client().semaphore("/s", permits=3)
    with semaphore.acquire(permits=2, timeout=20) as two, other.acquire() as one:
        assert one.token > two.token
        assert len(sandbox.children("/s/leases")) == 3
        assert other.try_acquire() is None
        with pytest.raises(zkcoord.AcquireTimeout, match="/s"):
            other.acquire(timeout=0.1)
    with other.acquire(permits=3, timeout=20) as three:
        assert three.is_held
        assert semaphore.try_acquire() is None
    assert sandbox.children("/s/leases") == []
    sandbox.await_children("/s/locks", 0)


def test_repr(client: Client) -> None:
    assert repr(client.semaphore("/s", permits=3)) == "<zkcoord.Semaphore /s permits=3>"


def test_the_first_try_gets_a_permit_and_waits_for_its_answer_only(sandbox: Sandbox, client: Client) -> None:
    for number in range(3):
        with client.semaphore(f"/new{number}", 3).try_acquire(timeout=20) as guard:  # type: ignore[union-attr]
            assert guard.is_held
    for call in (
        client.mutex("/m").try_acquire,
        client.multi_mutex(["/m"]).try_acquire,
        client.semaphore("/s", 1).try_acquire,
    ):
        with pytest.raises(zkcoord.InvalidArgument, match="timeout"):
            call(timeout=-1)
    assert client.rate_limiter("/r", permits=1, per=60).try_acquire(timeout=20)


def test_holders_and_waiters_are_listed_and_a_larger_number_waits_behind_them(
    sandbox: Sandbox, client: Client
) -> None:
    semaphore = client.semaphore("/s", 3)
    assert semaphore.inspect() == []
    with semaphore.acquire(permits=3):
        waiter = Background(lambda: sandbox.client().semaphore("/s", 3).acquire().release())
        sandbox.await_children("/s/locks", 1)
        assert [one.role for one in semaphore.inspect(timeout=20)] == ["holder"] * 3 + ["waiter"]
        with pytest.raises(zkcoord.AcquireTimeout, match="all are held by "):
            semaphore.acquire(timeout=0)
        assert client.semaphore("/s", 4).try_acquire() is None
    waiter.finish()
    with client.semaphore("/s", 4).acquire(permits=4, timeout=20):
        pass


def test_another_number_is_warned_of_once(
    sandbox: Sandbox, client: Client, caplog: pytest.LogCaptureFixture
) -> None:
    with sandbox.client().semaphore("/s", 1):
        waiter = Background(lambda: sandbox.client().semaphore("/s", 1).acquire().release())
        sandbox.await_children("/s/locks", 1)
        for _ in range(3):
            assert client.semaphore("/s", 5).try_acquire() is None
    waiter.finish()
    assert eventually(lambda: caplog.text.count("the semaphore /s 5 permits, but another client") == 1)
