import json
import signal

import pytest
from conftest import TIMEOUT, Proxied, Sandbox, eventually
from zkcoord import Client
from zkcoord_command import SHORT_SESSION, SIGNAL_PRINTER, Running, await_end, is_running, state

pytestmark = [pytest.mark.slow, pytest.mark.unix("supervising a command")]

EXITS_ON_SIGTERM = ["sh", "-c", "trap 'echo TERM; exit 0' TERM; echo began; while :; do sleep 0.02; done"]


@pytest.mark.parametrize("fault", ["stall", "refuse"])
def test_an_outage_ends_the_command_before_others_can_hold_the_lock(proxied: Proxied, fault: str) -> None:
    running = Running(proxied, "lock", *SHORT_SESSION, "/lock", "--", *SIGNAL_PRINTER)
    pid = int(running.line())
    getattr(proxied.proxy, fault)()
    assert running.line() == "SIGTERM"
    await_end(pid)
    assert proxied.children("/lock"), "the session lives"
    getattr(proxied.proxy, fault)(False)
    ran = running.finish()
    assert ran.code == 137
    assert "no server answers, the lock is about to be lost: the command gets SIGTERM" in ran.err
    assert "the command gets SIGKILL" in ran.err


def test_a_command_that_exits_on_sigterm_keeps_its_exit_code(proxied: Proxied) -> None:
    running = Running(proxied, "lock", *SHORT_SESSION, "/lock", "--", *EXITS_ON_SIGTERM)
    assert running.line() == "began"
    proxied.proxy.stall()
    assert running.line() == "TERM"
    assert running.finish().code == 0


def test_the_lock_is_kept_if_servers_answer_again_in_time(proxied: Proxied) -> None:
    running = Running(proxied, "lock", "--session-timeout", "12", "/lock", "--", *SIGNAL_PRINTER)
    running.line()
    proxied.proxy.stall()
    assert running.line() == "SIGTERM"
    proxied.proxy.stall(False)
    assert running.process.stderr is not None
    assert "about to be lost" in running.process.stderr.readline()
    assert "the servers answer again, the lock is kept" in running.process.stderr.readline()
    running.signal(signal.SIGUSR1)
    assert running.line() == "SIGUSR1"
    running.process.kill()
    running.finish()


def _delete_lock_node(sandbox: Sandbox) -> None:
    (name,) = sandbox.children("/lock")
    sandbox.observer.delete(f"{sandbox.root}/lock/{name}")


def test_the_loss_of_the_lock_ends_the_command(sandbox: Sandbox) -> None:
    running = Running(sandbox, "lock", "--json", "--grace", "2", "/lock", "--", *SIGNAL_PRINTER)
    running.line()
    _delete_lock_node(sandbox)
    assert running.line() == "SIGTERM"
    ran = running.finish()
    assert ran.code == 137
    acquired, lost, killed, ended = map(json.loads, ran.err.splitlines())
    assert acquired["event"] == "acquired"
    assert (lost["event"], set(lost)) == ("lost", {"event", "why"})
    assert "deleted by somebody else" in lost["why"]
    assert killed == {"event": "killed"}
    assert ended == {"event": "ended", "code": 137}


def test_a_successful_command_that_lost_its_lock_exits_with_76(sandbox: Sandbox) -> None:
    running = Running(sandbox, "lock", "/lock", "--", *EXITS_ON_SIGTERM)
    running.line()
    _delete_lock_node(sandbox)
    assert running.line() == "TERM"
    ran = running.finish()
    assert ran.code == 76
    assert "its node was deleted by somebody else: the command gets SIGTERM" in ran.err


def test_an_ended_session_ends_the_command(sandbox: Sandbox, client: Client) -> None:
    running = Running(sandbox, "lock", "/lock", "--", *EXITS_ON_SIGTERM)
    running.line()
    (holder,) = client.mutex("/lock").inspect()
    sandbox.zookeeper.expire(holder.session_id)
    assert running.line() == "TERM"
    assert running.finish().code == 76
    with client.mutex("/lock").acquire(timeout=TIMEOUT):
        pass


def test_the_command_is_ended_at_once_after_zkcoord_was_stopped_too_long(sandbox: Sandbox) -> None:
    running = Running(sandbox, "lock", *SHORT_SESSION, "/lock", "--", "sh", "-c", "echo $$; exec sleep 60")
    pid = int(running.line())
    running.signal(signal.SIGSTOP)
    sandbox.await_children("/lock", 0)  # the server has ended the session
    assert is_running(pid)  # a stopped zkcoord cannot end it: see docs/cli.md
    running.signal(signal.SIGCONT)
    await_end(pid)
    assert running.finish().code in (137, 143)


def test_a_stopped_command_is_ended_by_a_loss(sandbox: Sandbox) -> None:
    # It stops again after the SIGCONT that every command gets at its start.
    running = Running(sandbox, "lock", "/lock", "--", "sh", "-c", "echo $$; while :; do kill -STOP $$; done")
    pid = int(running.line())
    assert eventually(lambda: state(pid) == "T")
    _delete_lock_node(sandbox)
    await_end(pid)
    assert running.finish().code == 143
