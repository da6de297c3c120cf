import json

import pytest
from conftest import Sandbox
from zkcoord import Client
from zkcoord_command import Running, call


def test_get_add_and_set(sandbox: Sandbox, client: Client) -> None:
    counter = client.counter("/n")
    assert call(sandbox, "counter", "/n") == (0, "0\n", "")
    assert call(sandbox, "counter", "/n", "add") == (0, "1\n", "")
    assert call(sandbox, "counter", "/n", "add", "41") == (0, "42\n", "")
    assert call(sandbox, "counter", "/n", "add", "-50") == (0, "-8\n", "")
    assert call(sandbox, "counter", "/n", "set", "7") == (0, "7\n", "")
    assert call(sandbox, "counter", "/n", "get") == (0, "7\n", "")
    assert counter.get() == 7


def test_delete_and_repair(sandbox: Sandbox) -> None:
    assert call(sandbox, "counter", "/n", "add", "3") == (0, "3\n", "")
    assert call(sandbox, "counter", "/n", "repair", "5") == (
        0,
        "3\n",
        "zkcoord: warning: /n needs no repair; nothing was changed\n",
    )
    assert call(sandbox, "counter", "/n", "delete") == (0, "0\n", "")
    assert sandbox.observer.exists(sandbox.root + "/n") is None
    sandbox.observer.create(sandbox.root + "/n", b"seven")
    assert call(sandbox, "counter", "/n", "delete").code == 65
    assert call(sandbox, "counter", "/n", "repair", "5") == (0, "5\n", "")
    assert call(sandbox, "counter", "/n", "repair").code == 64


def test_json_output(sandbox: Sandbox) -> None:
    assert call(sandbox, "counter", "--json", "/n", "add", "3").json() == {"path": "/n", "value": 3}
    assert call(sandbox, "--json", "counter", "/n").json() == {"path": "/n", "value": 3}


def test_formats_of_other_libraries(sandbox: Sandbox) -> None:
    assert call(sandbox, "counter", "--format", "text", "/n", "set", "-12").code == 0
    found = sandbox.observer.data(sandbox.root + "/n")
    assert found is not None
    assert found[0] == b"-12"
    ran = call(sandbox, "counter", "/n")
    assert (ran.code, ran.out) == (65, "")
    assert "/n" in ran.err
    assert call(sandbox, "counter", "/n", "--format", "text", "add", "-1") == (0, "-13\n", "")
    ran = call(sandbox, "counter", "--json", "--format", "i32", "/m", "set", "2147483648")
    assert ran.code == 65
    assert json.loads(ran.err)["error"]["code"] == "OVERFLOW"


@pytest.mark.unix("signals")
def test_watch_prints_every_change(sandbox: Sandbox, client: Client) -> None:
    counter = client.counter("/n")
    following = Running(sandbox, "counter", "--json", "/n", "watch")
    for value in (0, 5, 3):
        if value:
            counter.set(value)
        assert json.loads(following.line()) == {"path": "/n", "value": value}
    following.signal(2)
    assert following.finish() == (130, "", "")


def test_the_permits_of_a_semaphore_in_use_can_be_changed(sandbox: Sandbox, client: Client) -> None:
    with client.semaphore("/gpus", permits=4):
        assert call(sandbox, "counter", "--format", "i32", "/gpus", "set", "3") == (0, "3\n", "")
        assert call(sandbox, "counter", "--format", "i32", "/gpus", "delete").code == 65
        client.semaphore("/gpus", permits=3).acquire(timeout=0).release()


def test_a_delete_where_there_is_no_counter_changes_nothing(sandbox: Sandbox, client: Client) -> None:
    client.counter("/users/1").add(1)
    client.value("/empty").set(b"")
    for path in ("/users", "/empty"):
        before = sandbox.observer.data(sandbox.root + path)
        ran = call(sandbox, "counter", path, "delete")
        assert (ran.code, "there is no counter" in ran.err) == (0, True)
        assert sandbox.observer.data(sandbox.root + path) == before
