"""Runs the command line: as users do, in separate processes, or more cheaply in this one."""

import io
import json
import os
import subprocess
import sys
from contextlib import redirect_stderr, redirect_stdout
from pathlib import Path
from typing import Any, NamedTuple
from unittest import mock

import pytest
from conftest import SESSION_TIMEOUT, TIMEOUT, Sandbox, eventually
from zkcoord.cli import main

# The options for tests that wait for the end of a lease. A stall of less than 1.75 s does not end the command.
SHORT_SESSION = ["--session-timeout", "8", "--grace", "1.5"]

# A command for ``zkcoord lock`` that prints the signals that it receives, and continues. With handlers and pause(), it
# would miss a signal that arrives just before the pause begins, or begins again after a stop.
SIGNAL_PRINTER = [
    sys.executable,
    "-S",
    "-c",
    """
import os, signal
def print_line(text): os.write(1, f"{text}\\n".encode())
numbers = [signal.Signals["SIG" + name] for name in ("INT", "TERM", "HUP", "USR1", "USR2", "ALRM", "QUIT", "WINCH")]
signal.pthread_sigmask(signal.SIG_BLOCK, numbers)
print_line(os.getpid())
while True: print_line(signal.Signals(signal.sigwait(numbers)).name)
""",
]


class Ran(NamedTuple):
    code: int
    out: str
    err: str

    def json(self) -> Any:
        return json.loads(self.out)


def words(*arguments: str | bytes) -> list[str | bytes]:
    return [sys.executable, "-W", "error", "-m", "zkcoord", *arguments]


def environment(sandbox: Sandbox | None, **more: str) -> dict[str, str]:
    hosts = {"ZKCOORD_HOSTS": sandbox.hosts} if sandbox else {}
    # With that variable, output that cannot be written fails earlier than for most users.
    inherited = {name: value for name, value in os.environ.items() if name != "PYTHONUNBUFFERED"}
    return {**inherited, **hosts, **more}


def run(sandbox: Sandbox | None, *arguments: str | bytes, **more: str) -> Ran:
    ran = subprocess.run(
        words(*arguments),
        env=environment(sandbox, **more),
        capture_output=True,
        text=True,
        timeout=TIMEOUT,
        stdin=subprocess.DEVNULL,
    )
    assert "Traceback" not in ran.stderr, ran.stderr
    return Ran(ran.returncode, ran.stdout, ran.stderr)


def call(sandbox: Sandbox | None, *arguments: str, **more: str) -> Ran:
    """Does what :func:`run` does without the cost of an interpreter, for command lines that start no command."""
    out, err = io.StringIO(), io.StringIO()
    with (
        mock.patch.dict(os.environ, environment(sandbox, **more)),
        redirect_stdout(out),
        redirect_stderr(err),
    ):
        try:
            code = main(arguments)
        except SystemExit as ended:
            code = int(ended.code or 0)
    if sys.platform == "win32" and "--" in arguments and "which Windows lacks" in err.getvalue():
        pytest.skip("needs Unix: supervising a command")
    return Ran(code, out.getvalue(), err.getvalue())


class Running:
    """A command line in progress."""

    def __init__(self, sandbox: Sandbox, *arguments: str) -> None:
        self.process = sandbox.reaped(
            subprocess.Popen(
                words("--session-timeout", str(SESSION_TIMEOUT), *arguments),
                env=environment(sandbox),
                stdin=subprocess.DEVNULL,
                stdout=subprocess.PIPE,
                stderr=subprocess.PIPE,
                text=True,
            )
        )

    def line(self) -> str:
        assert self.process.stdout is not None
        return self.process.stdout.readline().rstrip("\n")

    def await_event(self, kind: str) -> Any:
        """Returns the next event of that kind, of a command line with --json."""
        assert self.process.stderr is not None
        events = (json.loads(line) for line in self.process.stderr if line.startswith("{"))
        event = next((event for event in events if event.get("event") == kind), None)
        assert event, f"it has ended without the event {kind}"
        return event

    def finish(self) -> Ran:
        out, err = self.process.communicate(timeout=TIMEOUT)
        assert "Traceback" not in err, err
        return Ran(self.process.returncode, out, err)

    def signal(self, number: int) -> None:
        self.process.send_signal(number)


def state(pid: int) -> str | None:
    """Returns the state of a process, such as T if it is stopped and Z for a zombie. ``None`` if it does not exist."""
    try:
        return Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[0]
    except (FileNotFoundError, ProcessLookupError):
        # A process that ends between open and read gives the second.
        return None


def is_running(pid: int) -> bool:
    """Returns whether a process exists and is not a zombie."""
    return state(pid) not in ("Z", None)


def await_end(pid: int) -> None:
    assert eventually(lambda: not is_running(pid)), f"process {pid} is still running"
