import threading

import pytest
from conftest import TIMEOUT, Sandbox, eventually
from zkcoord import Client, Guard
from zkcoord_command import Running, call


def release_when_asked(guard: Guard) -> None:
    # A callback must not wait.
    guard.on_revoke(threading.Thread(target=guard.release).start)


@pytest.mark.unix("supervising a command")
def test_a_request_leaves_the_lock_held_and_force_passes_it_on(sandbox: Sandbox, client: Client) -> None:
    assert call(sandbox, "revoke", "/lock") == (0, "nobody holds /lock\n", "")
    with client.mutex("/lock").acquire() as guard:
        waiting = Running(sandbox, "lock", "/lock", "--", "echo", "next")
        sandbox.await_children("/lock", 2)
        assert call(sandbox, "revoke", "/lock").code == 0
        assert eventually(lambda: guard.revoke_requested)
        guard.check()
        assert "only fencing tokens" in call(sandbox, "revoke", "--force", "/lock").err
        assert guard.lost.wait(TIMEOUT)
        assert waiting.finish() == (0, "next\n", "")


def test_one_of_several_holders_can_be_chosen(sandbox: Sandbox, client: Client) -> None:
    semaphore = client.semaphore("/gpus", 2)
    with semaphore.acquire() as first, semaphore.acquire() as second:
        assert call(sandbox, "revoke", "--force", "--holder", "nobody", "/gpus").code == 1
        assert call(sandbox, "revoke", "--force", "--holder", second.node, "/gpus").code == 0
        assert [each.node for each in semaphore.inspect()] == [first.node]
        assert second.lost.wait(TIMEOUT)


def test_a_holder_that_ignored_a_request_can_be_named(sandbox: Sandbox, client: Client) -> None:
    mutex = client.mutex("/lock", identity="web-1")
    with mutex.acquire() as guard:
        assert call(sandbox, "revoke", "--holder", "web-1", "/lock").code == 0
        assert eventually(lambda: mutex.inspect()[0].identity == "web-1")
        assert call(sandbox, "revoke", "--force", "--holder", "web-1", "/lock").code == 0
        assert guard.lost.wait(TIMEOUT)


def test_a_holder_whose_identity_was_replaced_is_not_denied(sandbox: Sandbox) -> None:
    node = "/lock/_c_0b7c1f3e-52a4-4c1d-9a57-3f1e6d2c8b90-lock-0000000000"
    sandbox.observer.create_all(sandbox.root + "/lock")
    sandbox.observer.create(sandbox.root + node, b"web-1")
    assert call(sandbox, "revoke", "--holder", "web-1", "/lock").code == 0
    assert f"--holder {node}" in call(sandbox, "revoke", "--force", "--holder", "web-1", "/lock").err


def test_the_holders_that_have_not_released_are_named(sandbox: Sandbox, client: Client) -> None:
    with client.semaphore("/gpus", 2, identity="deaf").acquire() as deaf:
        polite = sandbox.client().semaphore("/gpus", 2, identity="polite").acquire()
        release_when_asked(polite)
        found = call(sandbox, "revoke", "--json", "/gpus").json()
        assert [each["identity"] for each in found["holders"]] == ["deaf", "polite"]
        assert [each["node"] for each in found["still_holding"]] == [deaf.node]
        text = "asked deaf to release /gpus: not released yet by deaf; see --force\n"
        assert call(sandbox, "revoke", "/gpus") == (0, text, "")


def test_a_release_is_reported(sandbox: Sandbox, client: Client) -> None:
    guard = client.mutex("/lock", identity="web-1").acquire()
    release_when_asked(guard)
    assert call(sandbox, "revoke", "/lock") == (0, "asked web-1 to release /lock: released\n", "")


def test_a_leader_latch_is_refused(sandbox: Sandbox, client: Client) -> None:
    sandbox.observer.create_all(sandbox.root + "/latch")
    node = "/latch/_c_0b7c1f3e-52a4-4c1d-9a57-3f1e6d2c8b90-latch-0000000000"
    sandbox.observer.create(sandbox.root + node, b"web-1")
    code, out, err = call(sandbox, "revoke", "/latch")
    assert (code, out) == (64, "")
    assert "Curator LeaderLatch" in err
    assert client.mutex("/latch").inspect()[0].identity == "web-1"
