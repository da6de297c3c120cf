"""A request to stop reaches each process once, and leaves a service to stop its own workers."""

import os
import signal
import sys
from pathlib import Path

import pytest
from conftest import TIMEOUT, Sandbox, eventually
from process_trees import (  # noqa: F401
    COMMANDS,
    NESTED,
    NEW_GROUP,
    delete_lock,
    is_held,
    pids_fixture,
    python,
    shell,
    signals_so_far,
    started,
)
from zkcoord import Client
from zkcoord_command import SIGNAL_PRINTER, Running, state

pytestmark = [pytest.mark.slow, pytest.mark.skipif(sys.platform != "linux", reason="needs /proc")]

# Runs its arguments as a worker, which it never tells to stop. It exits at SIGUSR2.
SERVICE = python(
    "import subprocess, sys\n"
    "numbers = [signal.SIGINT, signal.SIGTERM, signal.SIGUSR2, signal.SIGWINCH]\n"
    "signal.pthread_sigmask(signal.SIG_BLOCK, numbers)\n"
    "print(os.getpid())\n"
    "subprocess.Popen(sys.argv[1:])\n"
    "while (number := signal.sigwait(numbers)) != signal.SIGUSR2: os.write(1, b'draining\\n')"
)
SCRIPT = ["sh", "-c", '"$@"; :', "sh"]


@pytest.mark.parametrize(
    ("command", "service", "name"),
    [
        *((command, SERVICE, "SIGTERM") for command in COMMANDS),
        (COMMANDS[1], [*SCRIPT, *SERVICE], "SIGTERM"),
        (COMMANDS[1], [*SERVICE, *NEW_GROUP], "SIGTERM"),
        (COMMANDS[0], [*SERVICE, *NEW_GROUP], "SIGINT"),
    ],
    ids=["lock", "elect", "once", "in a script", "worker in another group", "SIGINT"],
)
def test_a_worker_gets_the_signal_only_once_its_service_has_ended(
    sandbox: Sandbox, client: Client, pids: list[int], command: list[str], service: list[str], name: str
) -> None:
    running = Running(sandbox, *command, "--json", "--", *service, *SIGNAL_PRINTER)
    master, worker = started(running, pids), started(running, pids)
    running.signal(signal.Signals[name])
    assert running.line() == "draining"
    if service[0] == "sh":
        running.await_event("outlived")
    else:
        running.signal(signal.SIGWINCH)  # forwarded once zkcoord is done with the first signal
        assert running.line() == "draining"
    assert signals_so_far(running, worker) == []
    os.kill(master, signal.SIGUSR2)
    assert running.line() == name
    if service[0] != "sh":
        running.await_event("outlived")
    assert (signals_so_far(running, worker), is_held(client)) == ([], True)
    os.kill(worker, signal.SIGKILL)
    running.process.wait(TIMEOUT)


@pytest.mark.parametrize("name", ["SIGTERM", "SIGINT"])
def test_a_nested_command_gets_each_signal_once(sandbox: Sandbox, pids: list[int], name: str) -> None:
    # The script ends at once, so the event comes a second after any signal that is too many.
    script = 'trap "exit 1" INT TERM; env --default-signal "$@" & wait'
    running = Running(sandbox, "lock", "/a", "--json", *shell(script, [*NESTED, *SIGNAL_PRINTER]))
    worker = started(running, pids)
    running.signal(signal.Signals[name])
    running.await_event("outlived")
    assert signals_so_far(running, worker) == [name]
    running.signal(signal.Signals[name])
    assert running.line() == name


@pytest.mark.parametrize("name", ["sh", "bash"])
def test_a_script_with_a_trap_stops_and_cleans_up(sandbox: Sandbox, name: str) -> None:
    step = "sh -c 'echo began; exec sleep 600'"
    script = f"trap 'sleep 0.3 && echo cleaned; exit 3' TERM; ({step}; :); echo went on"
    running = Running(sandbox, "lock", "/a", "--", *SCRIPT, name, "-c", script)
    assert running.line() == "began"
    running.signal(signal.SIGTERM)
    assert running.finish()[:2] == (143, "cleaned\n")


def test_a_script_with_a_trap_stops_although_an_orphan_holds_its_output(sandbox: Sandbox) -> None:
    # xargs dies of the signal, and passes it on to nobody.
    step = "xargs sh -c 'echo began >&3; exec sleep 600' </dev/null"
    script = f"trap 'echo cleaned; exit 3' TERM; exec 3>&1; output=$({step}); echo went on"
    running = Running(sandbox, "lock", "/a", "--", "sh", "-c", script)
    assert running.line() == "began"
    running.signal(signal.SIGTERM)
    assert running.finish()[:2] == (3, "cleaned\n")


@pytest.mark.parametrize("wrapper", [[], SCRIPT, ["xargs"]], ids=["alone", "in a script", "as an orphan"])
def test_what_the_cleanup_starts_finishes_under_the_lock(
    sandbox: Sandbox, client: Client, pids: list[int], wrapper: list[str]
) -> None:
    script = shell("""sleep 600 & trap '"$@" & exit' TERM; echo; wait""")[1:]
    running = Running(sandbox, "lock", "/a", "--json", "--", *wrapper, *script)
    running.line()
    running.signal(signal.SIGTERM)
    upload = started(running, pids)
    running.await_event("outlived")
    assert (signals_so_far(running, upload), is_held(client)) == ([], True)
    running.signal(signal.SIGTERM)
    assert running.line() == "SIGTERM"


def test_a_worker_that_starts_while_its_service_drains_gets_the_signal(
    sandbox: Sandbox, pids: list[int]
) -> None:
    # As make does, this passes the signal on to the shell of its step, but not to the shell's child.
    manager = python(
        "import subprocess, sys\n"
        "signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGUSR1, signal.SIGTERM]); print(os.getpid())\n"
        "signal.sigwait([signal.SIGUSR1]); step = subprocess.Popen(sys.argv[1:])\n"
        "signal.sigwait([signal.SIGTERM]); step.kill(); step.wait()"
    )
    running = Running(sandbox, "lock", "/a", "--", *SERVICE, *manager, *SCRIPT, *SIGNAL_PRINTER)
    master, untold = started(running, pids), started(running, pids)
    running.signal(signal.SIGTERM)
    assert running.line() == "draining"
    os.kill(untold, signal.SIGUSR1)
    started(running, pids)
    os.kill(master, signal.SIGUSR2)
    assert running.line() == "SIGTERM"


def test_a_step_that_starts_just_before_a_wrapper_forwards_the_signal_gets_it(
    sandbox: Sandbox, pids: list[int]
) -> None:
    script = """trap '"$@" & exit' USR1; sleep 600 & echo $$; wait"""
    running = Running(sandbox, "lock", "/a", "--", *SERVICE, *shell(script)[1:])
    wrapper, untold = started(running, pids), started(running, pids)
    running.signal(signal.SIGTERM)
    assert running.line() == "draining"
    os.kill(untold, signal.SIGUSR1)
    started(running, pids)
    os.kill(wrapper, signal.SIGUSR2)
    assert running.line() == "SIGTERM"


# Pauses after each search, so that the script has time to start its next step.
SLOW_SEARCH = """
import os, signal, time
from zkcoord.cli.descendants import Descendants
def find(self, *, is_stop=False, find=Descendants.find):
    found = find(self, is_stop=is_stop)
    if is_stop and len(found) == 1:
        os.kill(self.group, signal.SIGCONT)
        while len(find(self)) == 1: time.sleep(0.02)
        time.sleep(0.2)
    return found
Descendants.find = find
"""


def test_a_step_that_starts_after_the_search_gets_the_signal_with_its_script(
    sandbox: Sandbox, pids: list[int], tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (tmp_path / "sitecustomize.py").write_text(SLOW_SEARCH)
    monkeypatch.setenv("PYTHONPATH", str(tmp_path), prepend=os.pathsep)
    running = Running(sandbox, "lock", "/a", *shell("trap 'exit 3' TERM; echo $$; kill -STOP $$; sleep 600"))
    script = started(running, pids)
    assert eventually(lambda: state(script) == "T")
    running.signal(signal.SIGTERM)
    assert running.process.wait(TIMEOUT) == 3


def test_a_loss_signals_the_workers_at_once(sandbox: Sandbox, pids: list[int]) -> None:
    running = Running(sandbox, "lock", "/a", "--", *SERVICE, *SIGNAL_PRINTER)
    started(running, pids)
    started(running, pids)
    delete_lock(sandbox)
    assert {running.line(), running.line()} == {"draining", "SIGTERM"}
