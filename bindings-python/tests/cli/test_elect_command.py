import json
import signal
from pathlib import Path

import pytest
from conftest import Proxied, Sandbox
from zkcoord import Client
from zkcoord_command import SHORT_SESSION, Running, await_end, run

pytestmark = pytest.mark.unix("supervising a command")

# Prints its fencing token, and exits with 0 on SIGTERM.
LEADER = [
    "sh",
    "-c",
    "trap 'echo ended; exit 0' TERM; echo $ZKCOORD_TOKEN; while :; do sleep 0.02; done",
]


def test_the_command_runs_where_it_leads_and_nowhere_else(sandbox: Sandbox, client: Client) -> None:
    first = Running(sandbox, "elect", "/leader", "--", "sh", "-c", "echo $$; exec sleep 60")
    pid = int(first.line())
    leader = client.election("/leader").leader()
    assert leader is not None
    assert leader.identity.endswith(f":{first.process.pid}")
    second = Running(sandbox, "elect", "--json", "/leader", "--", *LEADER)
    sandbox.await_children("/leader", 2)
    assert second.process.stderr is not None
    assert json.loads(second.process.stderr.readline()) == {"event": "leader", "identity": leader.identity}
    first.signal(signal.SIGKILL)
    sandbox.expire_holder("/leader")
    assert int(second.line()) > 0
    await_end(pid)
    second.signal(signal.SIGTERM)
    assert second.finish()[:2] == (0, "ended\n")
    assert sandbox.children("/leader") == []


def test_the_command_runs_again_after_a_loss(sandbox: Sandbox) -> None:
    running = Running(sandbox, "elect", "/leader", "--", *LEADER)
    token = int(running.line())
    (name,) = sandbox.children("/leader")
    sandbox.observer.delete(f"{sandbox.root}/leader/{name}")
    assert running.line() == "ended"
    assert int(running.line()) > token
    running.signal(signal.SIGTERM)
    assert running.finish().code == 0


def test_a_signal_during_a_loss_ends_the_candidacy(sandbox: Sandbox, tmp_path: Path) -> None:
    script = f"trap 'echo ending; until [ -e {tmp_path}/go ]; do sleep 0.02; done; exit 0' TERM; echo began"
    running = Running(
        sandbox, "elect", "/leader", "--", "sh", "-c", f"{script}; while :; do sleep 0.02; done"
    )
    assert running.line() == "began"
    (name,) = sandbox.children("/leader")
    sandbox.observer.delete(f"{sandbox.root}/leader/{name}")
    assert running.line() == "ending"
    running.signal(signal.SIGTERM)
    (tmp_path / "go").touch()
    assert running.finish().code in (76, 137)  # killed if that takes longer than the grace


def test_the_command_runs_again_after_an_outage_that_ended_it(proxied: Proxied) -> None:
    running = Running(proxied, "elect", *SHORT_SESSION, "/leader", "--", *LEADER)
    token = int(running.line())
    proxied.proxy.stall()
    assert running.line() == "ended"
    proxied.proxy.stall(False)
    assert int(running.line()) > token
    running.signal(signal.SIGTERM)
    assert running.finish().code == 0


def test_it_exits_as_the_command_and_a_candidate_leaves_at_a_signal(sandbox: Sandbox, client: Client) -> None:
    assert run(sandbox, "elect", "/leader", "--", "sh", "-c", "exit 3").code == 3
    with client.mutex("/leader"):
        waiting = Running(sandbox, "elect", "/leader", "--", *LEADER)
        sandbox.await_children("/leader", 2)
        waiting.signal(signal.SIGTERM)
        assert waiting.finish() == (143, "", "")
        assert len(sandbox.children("/leader")) == 1
