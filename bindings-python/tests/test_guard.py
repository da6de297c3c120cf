import gc
import subprocess
import sys
import threading
import time

import pytest
import zkcoord
from conftest import SHORT_SESSION_TIMEOUT, TIMEOUT, Background, Proxied, Sandbox, eventually
from zkcoord import Client


def test_tokens_grow_and_are_the_czxid_of_the_node(sandbox: Sandbox, client: Client) -> None:
    tokens = []
    for other in (client, sandbox.client(), client):
        with other.mutex("/lock").acquire() as guard:
            tokens.append(guard.token)
            stat = sandbox.observer.exists(sandbox.root + guard.node)
            assert stat is not None
            assert stat.czxid == guard.token
            assert guard.tokens == [(guard.node, guard.token)]
            assert stat.ephemeral_owner == other.session_id
    assert tokens == sorted(set(tokens))


def test_a_held_guard_passes_its_check_and_a_released_one_does_not(client: Client) -> None:
    with client.mutex("/lock").acquire() as guard:
        guard.check()
        assert not guard.lost.is_set()
        assert not guard.lost.wait(0)
        assert not guard.lost.wait(0.05)
    with pytest.raises(zkcoord.LockLost, match=r"/lock/.*released"):
        guard.check()
    assert not guard.lost.is_set()


def test_a_block_without_the_lock_is_not_entered(sandbox: Sandbox, client: Client) -> None:
    released, lost = client.mutex("/released").acquire(), client.mutex("/lost").acquire()
    released.release()
    sandbox.observer.delete(sandbox.root + lost.node)
    assert lost.lost.wait(TIMEOUT)
    for guard, reason in ((released, "released"), (lost, "deleted by somebody else")):
        with pytest.raises(zkcoord.LockLost, match=reason), guard:
            pytest.fail("the block runs without the lock")


def test_a_lock_that_is_lost_at_once_does_not_enter_its_block(
    sandbox: Sandbox, client: Client, monkeypatch: pytest.MonkeyPatch
) -> None:
    mutex = client.mutex("/lock")
    acquire = mutex.acquire

    def acquire_and_lose() -> zkcoord.Guard:
        guard = acquire()
        sandbox.observer.delete(sandbox.root + guard.node)
        assert guard.lost.wait(TIMEOUT)
        return guard

    monkeypatch.setattr(mutex, "acquire", acquire_and_lose)
    with pytest.raises(zkcoord.LockLost, match="deleted by somebody else"), mutex:
        pytest.fail("the block runs without the lock")


def test_deleting_the_node_loses_the_lock(sandbox: Sandbox, client: Client) -> None:
    calls: list[str] = []
    guard = client.mutex("/lock").acquire()
    guard.on_lost(lambda: calls.append("before"))
    waiter = Background(lambda: guard.lost.wait(TIMEOUT))
    sandbox.observer.delete(sandbox.root + guard.node)
    assert waiter.finish() is True
    assert guard.lost.is_set()
    assert not guard.is_held
    with pytest.raises(zkcoord.LockLost, match="deleted by somebody else"):
        guard.check()
    assert guard.lost.wait() is True
    # Callbacks run on threads of their own, so the second is registered when the first has been called.
    assert eventually(lambda: calls == ["before"]), calls
    guard.on_lost(lambda: calls.append("after"))
    assert eventually(lambda: calls == ["before", "after"]), calls
    guard.release()
    assert guard.lost.is_set()


def test_leaving_a_block_does_not_wait_for_a_dead_server(proxied: Proxied) -> None:
    mutex = proxied.client(SHORT_SESSION_TIMEOUT).mutex("/lock")
    with pytest.raises(zkcoord.LockLost), mutex.acquire() as guard:
        proxied.proxy.refuse()
        assert guard.lost.wait(TIMEOUT)
        left = time.monotonic()
        guard.check()
    assert time.monotonic() - left < SHORT_SESSION_TIMEOUT


def test_a_released_guard_makes_no_callbacks(client: Client) -> None:
    calls: list[str] = []
    with client.mutex("/lock").acquire() as guard:
        guard.on_lost(lambda: calls.append("lost"))
    client.close()
    time.sleep(0.1)
    assert calls == []


def test_releasing_twice_is_fine(sandbox: Sandbox, client: Client) -> None:
    guard = client.mutex("/lock").acquire()
    guard.release()
    with client.mutex("/lock").acquire():
        guard.release(timeout=20)
        assert len(sandbox.children("/lock")) == 1


def test_an_exception_in_the_block_releases_the_lock(sandbox: Sandbox, client: Client) -> None:
    with pytest.raises(ZeroDivisionError), client.mutex("/lock").acquire():
        _ = 1 / 0
    with pytest.raises(ZeroDivisionError), client.mutex("/lock"):
        _ = 1 / 0
    assert sandbox.children("/lock") == []


def test_a_released_guard_is_deleted_without_a_warning(client: Client) -> None:
    guard = client.mutex("/lock").acquire()
    guard.release()
    del guard
    gc.collect()


def test_blocking_calls_in_a_callback_are_refused(sandbox: Sandbox, client: Client) -> None:
    outcome: list[Exception] = []
    guard = client.mutex("/lock").acquire()

    def callback() -> None:
        for wait in (client.counter("/n").get, guard.release):
            try:
                wait()
            except Exception as error:
                outcome.append(error)

    guard.on_lost(callback)
    sandbox.observer.delete(sandbox.root + guard.node)
    assert eventually(lambda: len(outcome) == 2)
    assert [type(error) for error in outcome] == [zkcoord.WouldDeadlock] * 2
    guard.release()


def test_an_error_in_a_callback_is_reported(
    sandbox: Sandbox, client: Client, monkeypatch: pytest.MonkeyPatch
) -> None:
    reported: list[BaseException | None] = []
    monkeypatch.setattr("sys.unraisablehook", lambda args: reported.append(args.exc_value))
    with client.mutex("/lock").acquire() as guard:
        guard.on_lost(lambda: 1 / 0)
        sandbox.observer.delete(sandbox.root + guard.node)
        assert eventually(lambda: len(reported) == 1)
    assert isinstance(reported[0], ZeroDivisionError)


def test_repr_shows_the_state(sandbox: Sandbox, client: Client) -> None:
    guard = client.mutex("/lock").acquire()
    assert repr(guard) == f"<zkcoord.Guard {guard.node} token={guard.token} held>"
    assert repr(guard.lost) == f"<zkcoord.Lost {guard.node} unset>"
    sandbox.observer.delete(sandbox.root + guard.node)
    assert guard.lost.wait(TIMEOUT)
    assert repr(guard) == f"<zkcoord.Guard {guard.node} token={guard.token} lost>"
    guard.release()
    with client.mutex("/lock").acquire() as other:
        pass
    assert repr(other) == f"<zkcoord.Guard {other.node} token={other.token} not held>"


def test_the_remaining_lease_is_in_seconds(sandbox: Sandbox) -> None:
    with sandbox.client(SHORT_SESSION_TIMEOUT).mutex("/lock") as guard:
        assert 0 < guard.lease_remaining <= SHORT_SESSION_TIMEOUT * 5 / 8
    assert guard.lease_remaining == 0


@pytest.mark.parametrize(
    "acquire",
    [
        "mutex.acquire()",
        "mutex.try_acquire()",
        "mutex.acquire(timeout=20)",
        "if mutex.acquire(): pass",
        "if not mutex.try_acquire(): pass",
        "if mutex.try_acquire() is not None: pass",
        "while not mutex.try_acquire(): pass",
        "assert mutex.try_acquire()",
        "free = mutex.try_acquire() is None",
    ],
)
def test_a_guard_that_is_not_kept_is_a_loud_mistake(sandbox: Sandbox, client: Client, acquire: str) -> None:
    mutex = client.mutex("/lock")
    with pytest.warns(RuntimeWarning, match=r"the guard of lock /lock/.* was never released") as warned:
        exec(compile(f"\n\n{acquire}", "a_program.py", "exec"), {"mutex": mutex})
    assert [(warning.filename, warning.lineno) for warning in warned] == [("a_program.py", 3)]
    assert sandbox.client().mutex("/lock").try_acquire() is None


def test_the_warning_about_a_guard_that_is_not_kept_is_shown_by_default(sandbox: Sandbox) -> None:
    program = (
        f"import zkcoord\nclient = zkcoord.connect({sandbox.hosts!r})\nclient.mutex('/lock').acquire()\n"
    )
    ran = subprocess.run([sys.executable, "-c", program], capture_output=True, text=True, timeout=TIMEOUT)
    assert "<string>:3: RuntimeWarning: the guard of lock /lock/" in ran.stderr


def test_a_slow_callback_does_not_delay_the_loss_of_another_lock(sandbox: Sandbox, client: Client) -> None:
    slow, other = client.mutex("/slow").acquire(), client.mutex("/other").acquire()
    lost, over = threading.Event(), threading.Event()
    slow.on_lost(lambda: over.wait(TIMEOUT))
    client.on_state(lambda _: over.wait(TIMEOUT))
    other.on_lost(lost.set)
    for guard in (slow, other):
        sandbox.observer.delete(sandbox.root + guard.node)
    assert lost.wait(TIMEOUT / 2)
    over.set()
    for guard in (slow, other):
        guard.release()
