"""Commands create only what they are asked to, and say when there was nothing to do."""

import pytest
from conftest import Sandbox
from kazoo.client import KazooClient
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
