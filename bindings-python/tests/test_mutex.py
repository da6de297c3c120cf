import gc
import time
from collections.abc import Iterator
from contextlib import ExitStack

import pytest
import zkcoord
from conftest import LATENESS, TIMEOUT, Background, Sandbox
from zkcoord import Client


def test_a_free_lock_is_acquired_and_released(sandbox: Sandbox, client: Client) -> None:
    mutex = client.mutex("/a/lock")
    with mutex.acquire() as guard:
        assert guard.is_held
        assert sandbox.children("/a/lock") == [guard.node.rsplit("/", 1)[1]]
    assert not guard.is_held
    assert sandbox.children("/a/lock") == []


def test_with_mutex_is_short_for_acquire(sandbox: Sandbox, client: Client) -> None:
    mutex = client.mutex("/lock")
    with mutex as guard:
        assert guard.is_held
        assert mutex.try_acquire() is None
    assert sandbox.children("/lock") == []


def test_a_block_may_be_left_on_another_thread(sandbox: Sandbox, client: Client) -> None:
    semaphore = client.semaphore("/s", permits=3)

    def hold() -> Iterator[zkcoord.Guard]:
        with semaphore as guard:
            yield guard

    generator, stack = hold(), ExitStack()
    in_generator = Background(lambda: next(generator)).finish()
    in_stack = Background(lambda: stack.enter_context(semaphore)).finish()
    assert isinstance(in_generator, zkcoord.Guard)
    assert isinstance(in_stack, zkcoord.Guard)
    with semaphore as own:
        assert next(generator, None) is None
        assert (in_generator.is_held, in_stack.is_held, own.is_held) == (False, True, True)
        stack.close()
        assert (in_stack.is_held, own.is_held) == (False, True)
    assert sandbox.children("/s/leases") == []


def test_enter_and_exit_may_be_called_on_different_threads(sandbox: Sandbox, client: Client) -> None:
    mutex = client.mutex("/lock")
    Background(mutex.__enter__).finish()
    mutex.__exit__(None, None, None)
    assert sandbox.children("/lock") == []
    with pytest.raises(RuntimeError, match="in no block"):
        mutex.__exit__(None, None, None)


def test_threads_of_one_client_exclude_each_other(client: Client) -> None:
    assert _overlaps([client] * 6) == 0


def _overlaps(clients: list[Client]) -> int:
    """Returns how often a thread acquired the lock while another one held it."""
    inside, overlaps = 0, 0

    def work(client: Client) -> None:
        nonlocal inside, overlaps
        for _ in range(10):
            with client.mutex("/lock"):
                inside += 1
                overlaps += inside > 1
                time.sleep(0.001)
                inside -= 1

    for thread in [Background(lambda client=client: work(client)) for client in clients]:  # type: ignore[misc]
        thread.finish()
    return overlaps


def test_try_acquire_acquires_only_a_free_lock(sandbox: Sandbox, client: Client) -> None:
    guard = client.mutex("/lock").try_acquire()
    assert guard is not None
    other = sandbox.client().mutex("/lock")
    assert other.try_acquire() is None
    with pytest.raises(zkcoord.AcquireTimeout):
        other.acquire(timeout=0)
    sandbox.await_children("/lock", 1)
    guard.release()
    with other.acquire(timeout=0) as second:
        assert second.token > guard.token


def test_it_times_out_while_another_client_holds_the_lock(sandbox: Sandbox, client: Client) -> None:
    with client.mutex("/lock"):
        _assert_times_out(sandbox.client())
        sandbox.await_children("/lock", 1)


def _assert_times_out(client: Client) -> None:
    started = time.monotonic()
    with pytest.raises(zkcoord.AcquireTimeout, match="/lock") as caught:
        client.mutex("/lock").acquire(timeout=0.5)
    assert 0.5 <= time.monotonic() - started < 0.5 + LATENESS
    assert isinstance(caught.value, TimeoutError)
    assert caught.value.code == "TIMEOUT"


def test_the_gil_is_free_while_waiting(sandbox: Sandbox, client: Client) -> None:
    with client.mutex("/lock"):
        waiter = Background(lambda: client.mutex("/lock").acquire(timeout=TIMEOUT).release())
        # Without the GIL this thread would see the waiter, and release the lock, only after the timeout.
        sandbox.await_children("/lock", 2)
    waiter.finish()


@pytest.mark.unix("/proc")
def test_handoff_between_threads(sandbox: Sandbox, client: Client) -> None:
    mutex = client.mutex("/lock", handoff=10)
    first = mutex.acquire()
    waiting = Background(mutex.acquire)
    waiting.await_waiting(client)
    first.release()
    second = waiting.finish()
    assert isinstance(second, zkcoord.Guard)
    with second:
        assert second.token == first.token
        assert second.is_held
        assert not first.is_held
    sandbox.await_children("/lock", 0)


def test_a_lingering_lock_stays_with_its_client_until_another_one_wants_it(sandbox: Sandbox) -> None:
    def token(client: Client, linger: float = 3600) -> int:
        with client.mutex("/lock", linger=linger).acquire(timeout=10) as guard:
            return guard.token

    client, other = sandbox.client(), sandbox.client()
    first = token(client)
    assert token(client) == first
    assert len(sandbox.children("/lock")) == 1
    assert token(other, linger=0) > first
    assert token(client) > first
    assert len(sandbox.children("/lock")) == 1
    client.close()
    assert sandbox.children("/lock") == []


def test_a_client_that_is_garbage_collected_keeps_no_lock(sandbox: Sandbox) -> None:
    client = zkcoord.connect(sandbox.hosts, session_timeout=30)
    with client.mutex("/lock", linger=3600):
        pass
    assert len(sandbox.children("/lock")) == 1
    with pytest.warns(ResourceWarning, match="never closed"):
        del client
        gc.collect()
    sandbox.await_children("/lock", 0)


@pytest.mark.parametrize(("scheme", "name"), [("curator", "-lock-"), ("kazoo", "__lock__")])
def test_the_scheme_decides_the_names_of_nodes(client: Client, scheme: zkcoord.Scheme, name: str) -> None:
    with client.mutex("/lock", scheme=scheme).acquire(timeout=20) as guard:
        assert name in guard.node


def test_repr(client: Client) -> None:
    assert repr(client.mutex("/a/lock")) == "<zkcoord.Mutex /a/lock>"
