import os
import signal
import subprocess

import pytest
from conftest import TIMEOUT, Sandbox, eventually
from zkcoord import Client
from zkcoord_command import SIGNAL_PRINTER, Running, await_end, environment, is_running, words

pytestmark = [pytest.mark.slow, pytest.mark.unix("supervising a command")]


def test_signals_are_forwarded(sandbox: Sandbox) -> None:
    running = Running(sandbox, "lock", "/lock", "--", *SIGNAL_PRINTER)
    pid = int(running.line())
    for name in ("INT", "TERM", "HUP", "USR1", "USR2", "ALRM", "QUIT", "WINCH", "INT"):
        running.signal(getattr(signal, f"SIG{name}"))
        assert running.line() == f"SIG{name}"
    os.kill(pid, signal.SIGKILL)
    assert running.finish() == (137, "", "")
    assert sandbox.children("/lock") == []


def test_signals_reach_children_of_the_command(sandbox: Sandbox) -> None:
    running = Running(sandbox, "lock", "/lock", "--", "sh", "-c", "sleep 60 & echo $!; wait; echo over")
    sleeper = int(running.line())
    running.signal(signal.SIGTERM)
    assert running.finish() == (143, "", "")
    await_end(sleeper)


def test_a_reload_reaches_only_the_command_and_spares_a_standby(sandbox: Sandbox) -> None:
    names = ["HUP", "USR1", "USR2", "ALRM", "WINCH"]
    traps = "".join(f"trap 'echo {name}' {name}; " for name in names)
    service = ["elect", "/a", "--", "sh", "-c", f'{traps} "$@" & while :; do wait; sleep 0.02; done', "sh"]
    leader = Running(sandbox, *service, *SIGNAL_PRINTER)
    worker = int(leader.line())
    standby = Running(sandbox, *service, "echo", "took over")
    sandbox.await_children("/a", 2)
    for name in names:
        for running in (leader, standby):
            running.signal(signal.Signals[f"SIG{name}"])
        assert leader.line() == name
    os.kill(worker, signal.SIGTERM)
    assert leader.line() == "SIGTERM", "the first signal that the worker gets"
    os.kill(worker, signal.SIGKILL)
    leader.signal(signal.SIGTERM)
    assert standby.line() == "took over"
    standby.signal(signal.SIGHUP)
    assert standby.line() == "HUP"


def test_a_service_that_fails_after_a_reload_is_replaced(sandbox: Sandbox) -> None:
    service = "trap 'echo reloaded; exit 3' HUP; sleep 600 & echo $!; wait"
    leader = Running(sandbox, "elect", "/a", "--", "sh", "-c", service)
    worker = int(leader.line())
    leader.signal(signal.SIGHUP)
    assert leader.line() == "reloaded"
    assert leader.finish().code == 3
    await_end(worker)


def test_a_reload_signal_that_ends_the_command_reaches_its_children(sandbox: Sandbox) -> None:
    running = Running(sandbox, "lock", "/lock", "--", "sh", "-c", "sleep 600 & echo; wait")
    running.line()
    running.signal(signal.SIGHUP)
    assert running.finish().code == 129


def test_an_ignored_signal_stays_ignored(sandbox: Sandbox) -> None:
    command = words("lock", "/lock", "--", "sh", "-c", "echo; exec sleep 60")
    running = sandbox.reaped(
        subprocess.Popen(
            ["sh", "-c", 'trap "" HUP; exec "$@"', "sh", *command],
            env=environment(sandbox),
            stdout=subprocess.PIPE,
            text=True,
        )
    )
    assert running.stdout is not None
    running.stdout.readline()
    running.send_signal(signal.SIGHUP)
    running.send_signal(signal.SIGUSR1)
    running.communicate(timeout=TIMEOUT)
    assert running.returncode == 128 + signal.SIGUSR1


@pytest.mark.parametrize("name", ["INT", "TERM", "HUP", "QUIT", "USR1", "USR2", "ALRM"])
def test_a_signal_ends_the_wait_and_leaves_the_queue(sandbox: Sandbox, client: Client, name: str) -> None:
    number = getattr(signal, f"SIG{name}")
    with client.mutex("/lock") as guard:
        waiting = Running(sandbox, "lock", "/lock", "--", "echo", "ran")
        sandbox.await_children("/lock", 2)
        waiting.signal(number)
        assert waiting.finish() == (128 + number, "", "")
        sandbox.await_children("/lock", 1)
        guard.check()


def test_ctrl_c_ends_watching(sandbox: Sandbox) -> None:
    for arguments in (["counter", "/n", "watch"], ["inspect", "--watch", "/lock"]):
        running = Running(sandbox, *arguments)
        assert running.line()
        running.signal(signal.SIGINT)
        assert running.finish()[0] == 130


def test_zkcoord_stops_and_continues_with_its_command(sandbox: Sandbox) -> None:
    running = Running(sandbox, "lock", "/lock", "--", *SIGNAL_PRINTER)
    running.line()
    running.signal(signal.SIGTSTP)
    pid, status = os.waitpid(running.process.pid, os.WUNTRACED)
    assert (pid, os.WIFSTOPPED(status)) == (running.process.pid, True)
    running.signal(signal.SIGCONT)
    running.signal(signal.SIGUSR1)
    assert running.line() == "SIGUSR1"
    running.process.kill()
    running.finish()


def test_the_command_is_killed_if_zkcoord_is_killed(sandbox: Sandbox) -> None:
    running = Running(sandbox, "lock", "/lock", "--", *SIGNAL_PRINTER)
    pid = int(running.line())
    running.signal(signal.SIGKILL)
    running.finish()
    await_end(pid)
    sandbox.expire_holder("/lock")
    sandbox.await_children("/lock", 0)


def test_background_processes_of_a_finished_command_are_not_killed(sandbox: Sandbox) -> None:
    script = "sleep 60 >/dev/null 2>&1 & echo $!"
    running = Running(sandbox, "lock", "/lock", "--", "sh", "-c", script)
    left_behind = int(running.line())
    assert running.finish()[0] == 0
    try:
        # Background processes of the command continue, as without zkcoord.
        assert not eventually(lambda: not is_running(left_behind), timeout=0.3)
    finally:
        os.kill(left_behind, signal.SIGKILL)
