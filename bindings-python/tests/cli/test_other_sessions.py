"""A stop includes a session whose leader is the child of the command's work, as under ``su -c``, but no daemon."""

import os
import shlex
import shutil
import signal
import subprocess
import sys
import time
from collections.abc import Iterator
from contextlib import closing, contextmanager
from pathlib import Path

import pytest
from conftest import TIMEOUT, Sandbox, eventually
from interactive_shell import Shell
from process_trees import (  # noqa: F401
    COMMANDS,
    NESTED,
    delete_lock,
    is_held,
    pids_fixture,
    python,
    shell,
    signals_so_far,
    started,
)
from zkcoord import Client
from zkcoord_command import SIGNAL_PRINTER, Running, await_end, environment, is_running, state, words

pytestmark = [pytest.mark.slow, pytest.mark.skipif(sys.platform != "linux", reason="needs /proc")]

# Runs its arguments in a new session and without the environment, as `su -` does. A signal ends it alone, at once.
STARTS_SESSION = (
    "import subprocess, sys\n"
    "signal.signal(signal.SIGINT, signal.SIG_DFL)\n"
    "child = subprocess.Popen(sys.argv[1:], start_new_session=True, env={'PATH': os.environ['PATH']})\n"
)
NEW_SESSION = python(f"{STARTS_SESSION}child.wait()")
# Reads Ctrl-C as input and then dies of it, as sudo does with a terminal of its own.
READS_THE_KEY = python(
    f"import tty; tty.setraw(0)\n{STARTS_SESSION}os.read(0, 1); signal.raise_signal(signal.SIGINT)"
)
SCRIPT = ["sh", "-c", '"$@" 2>&-; :', "sh"]


@pytest.mark.parametrize(
    ("command", "name"), [*((command, "SIGTERM") for command in COMMANDS), (COMMANDS[0], "SIGHUP")]
)
def test_a_session_gets_the_signal_and_keeps_the_lock(
    sandbox: Sandbox, client: Client, pids: list[int], command: list[str], name: str
) -> None:
    running = Running(sandbox, *command, "--json", "--", *NEW_SESSION, *SCRIPT, *SIGNAL_PRINTER)
    worker = started(running, pids)
    running.signal(signal.Signals[name])
    running.await_event("outlived")
    assert (signals_so_far(running, worker), is_held(client)) == ([name], True)
    os.kill(worker, signal.SIGKILL)
    assert running.finish().code == 128 + signal.Signals[name]


def test_a_loss_kills_sessions_within_sessions(sandbox: Sandbox, pids: list[int]) -> None:
    program = [*NEW_SESSION, *NEW_SESSION, *SCRIPT, *SIGNAL_PRINTER]
    running = Running(sandbox, "lock", "/a", "--grace", "0.2", "--", *program)
    worker = started(running, pids)
    delete_lock(sandbox)
    assert running.process.wait(TIMEOUT) == 143
    assert not is_running(worker)


def test_a_loss_kills_a_session_that_starts_after_sigterm(sandbox: Sandbox, pids: list[int]) -> None:
    script = """sleep 600 & trap 'setsid sleep 600 & echo $!; wait' TERM; echo; wait"""
    running = Running(sandbox, "lock", "/a", "--grace", "2", "--", "sh", "-c", script)
    running.line()
    delete_lock(sandbox)
    worker = started(running, pids)
    assert running.process.wait(TIMEOUT) == 137
    assert not is_running(worker)


@pytest.mark.parametrize("is_stopping", [False, True])
def test_a_session_dies_with_zkcoord(sandbox: Sandbox, pids: list[int], is_stopping: bool) -> None:
    running = Running(sandbox, "lock", "/a", "--json", "--", *NEW_SESSION, *SCRIPT, *SIGNAL_PRINTER)
    worker = started(running, pids)
    if is_stopping:
        running.signal(signal.SIGTERM)
        running.await_event("outlived")
    running.signal(signal.SIGKILL)
    await_end(worker)


def test_a_session_is_suspended_with_zkcoord(sandbox: Sandbox, pids: list[int]) -> None:
    running = Running(sandbox, "lock", "/a", "--", *NEW_SESSION, *SIGNAL_PRINTER)
    worker = started(running, pids)
    running.signal(signal.SIGTSTP)
    assert eventually(lambda: state(running.process.pid) == state(worker) == "T")
    running.signal(signal.SIGCONT)
    assert eventually(lambda: state(worker) != "T")


def test_a_step_under_su_ends_with_the_lock(sandbox: Sandbox, pids: list[int]) -> None:
    as_nobody = ["su", "-s", "/bin/sh", "nobody", "-c"]  # for root, su starts no session
    if os.geteuid() != 0 or not shutil.which("su") or subprocess.call([*as_nobody, ":"], timeout=TIMEOUT):
        pytest.skip("needs root and su")
    script = "sh -c 'echo $$; exec sleep 600'; :"
    running = Running(sandbox, "lock", "/a", "--grace", "0.2", "--", *as_nobody, script)
    step = started(running, pids)
    delete_lock(sandbox)
    running.process.wait(TIMEOUT)
    assert not is_running(step)


@pytest.mark.parametrize("nesting", [[], NESTED], ids=["alone", "nested"])
@pytest.mark.parametrize("name", ["SIGTERM", "SIGKILL"])
def test_a_daemon_is_left_alone(sandbox: Sandbox, pids: list[int], name: str, nesting: list[str]) -> None:
    script = shell('setsid -f "$@" 2>&-; echo $$; exec sleep 600')[1:]
    running = Running(sandbox, "lock", "/a", "--", *nesting, *script)
    command, daemon = sorted(
        [started(running, pids), started(running, pids)], key=lambda pid: os.getsid(pid) == pid
    )
    running.signal(signal.Signals[name])
    running.process.wait(TIMEOUT)
    await_end(command)
    os.kill(daemon, signal.SIGWINCH)
    assert running.line() == "SIGWINCH"


def test_a_daemon_that_the_cleanup_starts_is_left_alone(sandbox: Sandbox, pids: list[int]) -> None:
    # As under pg_ctl, the daemon keeps its parent until it is ready.
    cleanup = 'setsid "$@" & until [ $(cut -d" " -f6 /proc/$!/stat) = $! ]; do :; done; sleep 0.3; exit'
    script = f"sleep 600 & trap '{cleanup}' TERM; echo; wait"
    running = Running(sandbox, "lock", "/a", "--", *SCRIPT, *shell(script)[1:])
    running.line()
    running.signal(signal.SIGTERM)
    daemon = started(running, pids)
    assert running.process.wait(TIMEOUT) == 143
    os.kill(daemon, signal.SIGWINCH)
    assert running.line() == "SIGWINCH"


def test_the_signal_to_an_orphan_spares_a_daemon_that_the_cleanup_is_starting(
    sandbox: Sandbox, pids: list[int]
) -> None:
    # The cleanup makes the orphan once the daemon has its session, and ends once the orphan has got the signal.
    deaf = python(
        "signal.signal(signal.SIGTERM, lambda *_: None); os.spawnlp(os.P_WAIT, 'sleep', 'sleep', '600')"
    )
    cleanup = 'setsid "$@" & until [ $(cut -d" " -f6 /proc/$!/stat) = $! ]; do :; done; kill -9 $parent'
    script = f"""
        trap '{cleanup}; while [ -e /proc/$orphan ]; do sleep 0.02; done; exit 3' TERM
        {shlex.join(deaf)} & parent=$!
        until read -r orphan _ </proc/$parent/task/$parent/children; [ -n "$orphan" ]; do :; done
        echo; wait
    """
    running = Running(sandbox, "lock", "/a", *shell(script))
    running.line()
    running.signal(signal.SIGTERM)
    daemon = started(running, pids)
    assert running.process.wait(TIMEOUT) == 3
    assert signals_so_far(running, daemon) == []


@pytest.mark.parametrize(("name", "code"), [("SIGUSR2", 0), ("SIGTERM", 143)], ids=["succeeds", "is stopped"])
def test_a_daemon_that_starts_during_a_reload_is_left_alone(
    sandbox: Sandbox, pids: list[int], name: str, code: int
) -> None:
    # As under pg_ctl, the daemon keeps its parent until it is ready, which here is after the reload.
    service = python(
        "import subprocess, sys\n"
        "signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGHUP, signal.SIGUSR2])\n"
        "starter = subprocess.Popen(sys.argv[1:]); signal.sigwait([signal.SIGHUP])\n"
        "starter.kill(); starter.wait(); print(os.getpid()); signal.sigwait([signal.SIGUSR2])"
    )
    running = Running(sandbox, "lock", "/a", "--", *service, *NEW_SESSION, *SIGNAL_PRINTER)
    daemon = started(running, pids)
    running.signal(signal.SIGHUP)
    started(running, pids)
    running.signal(signal.Signals[name])
    assert running.process.wait(TIMEOUT) == code
    assert signals_so_far(running, daemon) == []


@contextmanager
def at_a_terminal(
    sandbox: Sandbox, folder: Path, pids: list[int], *command: str
) -> Iterator[tuple[Shell, int]]:
    """Runs the command with a sleeper as its last arguments. Yields the terminal and the sleeper."""
    sleeper = ["sh", "-c", "echo $$ >pid; echo '<<began>>'; exec sleep 600"]
    (folder / "run").write_text(f"exec {shlex.join(map(str, words('lock', '/a', '--', *command, *sleeper)))}")
    with closing(Shell(folder, environment(sandbox))) as terminal:
        terminal.press("sh run\n")
        terminal.await_message("began")
        pids.append(int((folder / "pid").read_text()))
        yield terminal, pids[-1]


@pytest.mark.parametrize(
    "parent",
    [NEW_SESSION, READS_THE_KEY, ["sh", "-c", 'trap "exit 1" INT; "$@"', "sh", *NEW_SESSION]],
    ids=["dies of the key", "reads the key", "in a script with a trap"],
)
def test_ctrl_c_stops_a_session(sandbox: Sandbox, tmp_path: Path, pids: list[int], parent: list[str]) -> None:
    with at_a_terminal(sandbox, tmp_path, pids, *parent, *SCRIPT) as (terminal, worker):
        terminal.press("\x03")
        terminal.await_message("$?")
        assert not is_running(worker)


@pytest.mark.parametrize("nesting", [[], NESTED], ids=["alone", "nested"])
def test_ctrl_c_leaves_a_daemon_alone(
    sandbox: Sandbox, tmp_path: Path, pids: list[int], nesting: list[str]
) -> None:
    script = ["sh", "-c", 'setsid -f "$@"; exec sleep 600', "sh"]
    with at_a_terminal(sandbox, tmp_path, pids, *nesting, *script) as (terminal, daemon):
        time.sleep(1.5)  # nothing shows when zkcoord has noted the daemon, which takes 0.2 s
        terminal.press("\x03")
        terminal.await_message("$?")
        assert is_running(daemon)


def test_ctrl_c_leaves_the_sessions_of_a_daemon_alone(
    sandbox: Sandbox, tmp_path: Path, pids: list[int]
) -> None:
    # As in a window of tmux, where a script has left a process in the background.
    window = shlex.join([*NEW_SESSION, "sh", "-c", '(sleep 600 & echo $! >orphan); exec "$@"', "sh"])
    script = ["sh", "-c", f'setsid -f {window} "$@"; exec sleep 600', "sh"]
    with at_a_terminal(sandbox, tmp_path, pids, *script) as (terminal, program):
        pids.append(int((tmp_path / "orphan").read_text()))
        time.sleep(1.5)  # as above
        terminal.press("\x03")
        terminal.await_message("$?")
        assert is_running(program)
