"""Helpers for commands that consist of several processes."""

import os
import signal
import sys
from collections.abc import Iterator
from contextlib import suppress
from itertools import takewhile

import pytest
from conftest import Sandbox
from zkcoord import Client
from zkcoord_command import SIGNAL_PRINTER, Running, is_running

COMMANDS = [["lock", "/a"], ["elect", "/a"], ["once", "--key", "k", "/a"]]


def shell(script: str, program: list[str] = SIGNAL_PRINTER) -> list[str]:
    """Returns a command in which ``"$@"`` is the program."""
    return ["--", "sh", "-c", script, "sh", *program]


def python(program: str) -> list[str]:
    return [sys.executable, "-u", "-c", f"import ctypes, os, signal, threading\n{program}"]


# Runs its arguments in a new process group. Unlike timeout(1), it passes no signal on, so each is zkcoord's.
NEW_GROUP = python("import sys; os.setpgid(0, 0); os.execvp(sys.argv[1], sys.argv[1:])")
# Runs its arguments under a second zkcoord.
NESTED = [sys.executable, "-m", "zkcoord", "lock", "-q", "/b", "--"]


@pytest.fixture(name="pids")
def pids_fixture() -> Iterator[list[int]]:
    """Processes to kill if the test leaves them."""
    started: list[int] = []
    yield started
    for pid in filter(is_running, started):
        with suppress(ProcessLookupError):
            os.kill(pid, signal.SIGKILL)


def started(running: Running, pids: list[int]) -> int:
    pids.append(int(running.line()))
    return pids[-1]


def signals_so_far(running: Running, printer: int) -> list[str]:
    """Returns the signals that a `SIGNAL_PRINTER` has got and that the test has not read."""
    os.kill(printer, signal.SIGWINCH)  # the last in the order of delivery
    return list(takewhile(lambda line: line != "SIGWINCH", iter(running.line, "")))


def delete_lock(sandbox: Sandbox) -> None:
    sandbox.observer.delete(f"{sandbox.root}/a/{sandbox.children('/a')[0]}")


def is_held(client: Client) -> bool:
    return any(found.holder for found in client.inspect_all("/a", recursive=True))
