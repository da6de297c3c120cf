"""After a signal or a loss, the lock outlasts the whole process group of the command."""

import os
import signal
import subprocess
from itertools import product

import pytest
from conftest import FULL, TIMEOUT, Sandbox, eventually
from process_trees import COMMANDS, is_held, pids_fixture, python, shell, started  # noqa: F401
from zkcoord import Client
from zkcoord_command import (
    SHORT_SESSION,
    SIGNAL_PRINTER,
    Running,
    await_end,
    environment,
    is_running,
    run,
    state,
    words,
)
from zkcoord_testkit import Kit

pytestmark = [pytest.mark.slow, pytest.mark.unix("supervising a command")]

# A script that starts the program, and is ended by a signal at once. Its exit code is 137.
CRASHES = '"$@" 2>&- & kill -KILL $$'
# The same, and the program survives the SIGTERM of `elect`, also before it has set its handlers.
CRASHES_STUBBORN = f'trap "" TERM; {CRASHES}'


@pytest.mark.parametrize("command", COMMANDS, ids=lambda command: command[0])
@pytest.mark.parametrize("end", ["crash", "SIGTERM", "SIGHUP", "SIGINT"])
def test_the_lock_is_held_until_the_last_process_has_ended(
    sandbox: Sandbox, client: Client, pids: list[int], command: list[str], end: str
) -> None:
    running = Running(
        sandbox, *command, "--json", *shell(CRASHES_STUBBORN if end == "crash" else '"$@" & wait')
    )
    worker = started(running, pids)
    number = 0 if end == "crash" else signal.Signals[end]
    running.signal(number)
    assert eventually(lambda: state(os.getpgid(worker)) is None)
    running.signal(signal.SIGUSR1)
    assert eventually(lambda: running.process.poll() is not None or running.line() == "SIGUSR1")
    assert running.process.poll() is None
    assert is_held(client)
    os.kill(worker, signal.SIGKILL)
    assert running.finish().code == 128 + (number or signal.SIGKILL)
    assert not is_held(client)


# Scripts, with their exit codes after an outage.
SCRIPTS = [('"$@" & wait', 143), (CRASHES_STUBBORN, 137), ('trap "exit 0" TERM; "$@" & wait', 76)]


# Each case waits for the end of a session.
@pytest.mark.parametrize(
    ("command", "script", "code"),
    [(command, *script) for command, script in (product if FULL else zip)(COMMANDS, SCRIPTS)],
)
def test_an_outage_kills_the_whole_group(
    sandbox: Sandbox, client: Client, kit: Kit, pids: list[int], command: list[str], script: str, code: int
) -> None:
    with kit.proxy(sandbox.zookeeper.host(0)) as proxy:
        hosts = ["--hosts", proxy.address + sandbox.root]
        running = Running(sandbox, *command, "--json", *SHORT_SESSION, *hosts, *shell(script))
        worker = started(running, pids)
        assert is_held(client)
        proxy.stall()
        assert eventually(lambda: not is_held(client))
        assert not is_running(worker)
        assert running.await_event("ended")["code"] == code


@pytest.mark.parametrize("name", ["HUP", "USR1"])
def test_the_lock_outlasts_the_group_of_a_script_that_handles_a_signal_and_exits(
    sandbox: Sandbox, pids: list[int], name: str
) -> None:
    running = Running(sandbox, "lock", "/a", "--json", *shell(f'trap "exit 1" {name}; "$@" 2>&- & wait'))
    worker = started(running, pids)
    running.signal(signal.Signals[f"SIG{name}"])
    running.await_event("outlived")
    os.kill(worker, signal.SIGKILL)
    assert running.finish().code == 1


def test_a_deleted_lock_kills_the_whole_group(sandbox: Sandbox, pids: list[int]) -> None:
    running = Running(sandbox, "lock", "/a", "--grace", "0.5", *shell('"$@" & wait'))
    worker = started(running, pids)
    sandbox.observer.delete(f"{sandbox.root}/a/{sandbox.children('/a')[0]}")
    assert running.process.wait(TIMEOUT) == 143
    assert not is_running(worker)


def test_a_stderr_that_nobody_reads_does_not_delay_the_kill(sandbox: Sandbox, pids: list[int]) -> None:
    fill = python(
        "signal.signal(signal.SIGTERM, signal.SIG_IGN)\n"
        "import select\n"
        "while select.select([], [2], [], 0)[1]: os.write(2, b'.' * 4096)\n"
        "print(os.getpid()); signal.pause()"
    )
    running = Running(sandbox, "lock", "/a", "--grace", "0.5", "--", *fill)
    worker = started(running, pids)
    sandbox.observer.delete(f"{sandbox.root}/a/{sandbox.children('/a')[0]}")
    await_end(worker)
    assert running.finish().code == 137


def test_the_rest_of_the_group_is_reported_and_dies_with_zkcoord(sandbox: Sandbox, pids: list[int]) -> None:
    running = Running(sandbox, "lock", "/a", "--json", *shell(CRASHES))
    worker = started(running, pids)
    assert running.await_event("outlived") == {"event": "outlived", "group": os.getpgid(worker)}
    running.signal(signal.SIGKILL)
    await_end(worker)


def test_the_command_is_guarded_from_its_first_instruction(sandbox: Sandbox, pids: list[int]) -> None:
    running = Running(sandbox, "lock", "/a", "--", "sh", "-c", "echo $$; kill -KILL $PPID; exec sleep 60")
    await_end(started(running, pids))


def test_a_stopped_process_is_woken_to_handle_sigterm(sandbox: Sandbox, pids: list[int]) -> None:
    running = Running(sandbox, "lock", "/a", "--json", "--", *SIGNAL_PRINTER)
    worker = started(running, pids)
    running.signal(signal.SIGUSR1)  # forwarded after the SIGCONT that every command gets at its start
    assert running.line() == "SIGUSR1"
    os.kill(worker, signal.SIGSTOP)
    assert eventually(lambda: state(worker) == "T")
    running.signal(signal.SIGTERM)
    assert eventually(lambda: state(worker) != "T")
    assert running.line() == "SIGTERM"


def test_no_process_works_on_while_zkcoord_is_stopped(sandbox: Sandbox, pids: list[int]) -> None:
    running = Running(sandbox, "lock", "/a", "--json", *shell('(trap "" TSTP; exec "$@") & wait'))
    worker = started(running, pids)
    running.signal(signal.SIGTSTP)
    assert eventually(lambda: state(running.process.pid) == state(worker) == "T")
    running.signal(signal.SIGCONT)
    running.signal(signal.SIGUSR1)
    assert running.line() == "SIGUSR1"


def test_a_process_that_has_left_the_session_is_not_waited_for(sandbox: Sandbox, pids: list[int]) -> None:
    running = Running(sandbox, "lock", "/a", *shell(f"setsid {CRASHES}"))
    daemon = started(running, pids)
    assert running.process.wait(TIMEOUT) == 137
    assert is_running(daemon)


# Leaves a child in the group, moves to another session, and never collects the child.
NEGLECTS_ITS_CHILD = "if os.fork(): os.setsid(); print(os.getpid()); signal.pause()\n"


def test_a_zombie_that_nobody_collects_is_not_waited_for(sandbox: Sandbox, pids: list[int]) -> None:
    running = Running(sandbox, "lock", "/a", *shell(CRASHES, python(NEGLECTS_ITS_CHILD)))
    started(running, pids)
    assert running.process.wait(TIMEOUT) == 137


def test_a_process_that_only_looks_like_a_zombie_is_waited_for(sandbox: Sandbox, pids: list[int]) -> None:
    threaded = "threading.Thread(target=signal.pause).start(); ctypes.CDLL(None).pthread_exit(None)"
    program = python(NEGLECTS_ITS_CHILD + threaded)
    running = Running(sandbox, "lock", "/a", "--json", *shell(CRASHES, program))
    started(running, pids)
    running.await_event("outlived")
    running.signal(signal.SIGTERM)
    assert running.process.wait(TIMEOUT) == 137


def test_orphans_are_collected_while_the_command_runs(sandbox: Sandbox, pids: list[int]) -> None:
    # The part of an init that collects nothing: zkcoord itself as the first process of a container, or its parent.
    init = python(
        "import subprocess, sys\n"
        "ctypes.CDLL(None).prctl(36, *map(ctypes.c_ulong, (1, 0, 0, 0)))\n"
        "sys.exit(subprocess.call(sys.argv[1:]))"
    )
    script = (
        "orphan=$(sleep 0.1 >&- & echo $!); while [ -e /proc/$orphan ]; do sleep 0.02; done; true & exit 3"
    )
    command = [*init, *words("lock", "/a", "--", "sh", "-c", f"echo $PPID; {script}")]
    process = sandbox.reaped(subprocess.Popen(command, env=environment(sandbox), stdout=subprocess.PIPE))
    assert process.stdout is not None
    pids.append(int(process.stdout.readline()))
    assert process.wait(TIMEOUT) == 3


def test_the_exit_code_is_kept_if_sigchld_was_ignored(sandbox: Sandbox) -> None:
    ignoring = python(
        "import sys; signal.signal(signal.SIGCHLD, signal.SIG_IGN); os.execv(sys.argv[1], sys.argv[1:])"
    )
    command = [*ignoring, *words("lock", "/a", "--", "sh", "-c", "exit 3")]
    assert subprocess.run(command, env=environment(sandbox), timeout=TIMEOUT).returncode == 3


def test_the_helpers_of_a_leader_that_crashes_do_not_keep_the_leadership(sandbox: Sandbox) -> None:
    ran = run(sandbox, "elect", "-q", "/a", "--", "sh", "-c", "sleep 60 >&- 2>&- & echo $!; kill -KILL $$")
    assert ran.code == 137
    assert not is_running(int(ran.out))
