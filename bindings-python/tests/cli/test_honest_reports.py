"""Commands create only what they are asked to, and say when there was nothing to do."""

import pytest
from conftest import Sandbox
from kazoo.client import KazooClient
from zkcoord import Client
from zkcoord_command import call

READS = [
    "doctor /a",
    "inspect /a",
    "ls -r /",
    "members /a",
    "metrics /a",
    "sweep -n /",
    "counter /a",
    "limit /a",
    "value /a",
    "once --status /a",
    "once --status --every 1d /a",
]
REMOVALS = {
    "value /a delete": "there is no value",
    "counter /a delete": "there is no counter",
    "counter /a repair 0": "nothing was changed",
    "limit /a reset": "nothing was changed",
    "limit /a unset": "nothing was changed",
    "once --forget --key typo /a": "nothing to forget",
    "revoke /a": "nobody holds",
    "sweep /a": "there is no node",
}


@pytest.mark.parametrize("command", [*READS, *REMOVALS])
def test_a_missing_chroot_is_named_and_stays_missing(sandbox: Sandbox, command: str) -> None:
    usual = call(sandbox, *command.split())
    mistyped = call(sandbox, "--hosts", f"{sandbox.hosts}/shpo", *command.split())
    assert "chroot" not in usual.out + usual.err
    assert f"the chroot {sandbox.root}/shpo does not exist" in mistyped.out + mistyped.err
    assert (mistyped.code, sandbox.children("")) == (usual.code, [])


@pytest.mark.parametrize(("command", "message"), REMOVALS.items())
def test_a_command_says_that_it_found_nothing(sandbox: Sandbox, command: str, message: str) -> None:
    ran = call(sandbox, *command.split())
    assert message in ran.out + ran.err
    assert ran.code == command.startswith("value")


@pytest.mark.parametrize(("data", "warns"), [(b"", True), (b"paid", False)])
def test_doctor_warns_of_many_empty_directories(sandbox: Sandbox, monkeypatch, data, warns) -> None:
    monkeypatch.setattr("zkcoord.cli.doctor._BACKLOG", 20)
    kazoo = KazooClient(sandbox.hosts)
    kazoo.start()
    try:
        for order in range(30):
            kazoo.create(f"/orders/{order}", data, makepath=True)
            kazoo.delete(kazoo.create(f"/orders/{order}/lock/holder", makepath=True))
    finally:
        kazoo.stop()
        kazoo.close()
    report = call(sandbox, "doctor", "/orders/99/lock").out
    assert ("about 30 nodes in /orders" in report and "maxPerMinute" in report) == warns


@pytest.mark.parametrize(
    ("command", "code"),
    [("inspect", 0), ("once --status", 1), ("once --status --key a", 1), ("once --status --every 1d", 1)],
)
def test_a_missing_path_is_told_from_an_idle_one(sandbox: Sandbox, command: str, code: int) -> None:
    sandbox.observer.create_all(sandbox.root + "/idle")
    for path, missing in (("/idle", False), ("/typo", True)):
        ran = call(sandbox, *command.split(), path)
        assert (ran.code, "does not exist" in ran.out, ran.err) == (code, missing, "")
        assert call(sandbox, *command.split(), "--json", path).json().get("missing", False) is missing


def test_a_job_with_keys_is_not_overdue(sandbox: Sandbox, client: Client) -> None:
    for key in ("a", "b/c"):
        client.once("/job", key=key).run(lambda: None)
    status = ["once", "--status", "/job"]
    ran, found = call(sandbox, *status), call(sandbox, *status, "--json").json()
    assert (ran.code, "pass --key" in ran.out, found["overdue"], found["keys"]) == (0, True, False, 2)
    assert [call(sandbox, *status, more).code for more in ("--key=a", "--key=new", "--every=1d")] == [0, 1, 1]
    with pytest.raises(ZeroDivisionError):
        client.once("/job").run(lambda: 1 / 0)
    assert call(sandbox, *status).code == 1
