"""Helpers for commands that consist of several processes."""

import os
import signal
import sys
from collections.abc import Iterator
from contextlib import suppress

import pytest
from zkcoord import Client
from zkcoord_command import SIGNAL_PRINTER, Running, is_running

COMMANDS = [["lock", "/a"], ["elect", "/a"], ["once", "--key", "k", "/a"]]


def shell(script: str, program: list[str] = SIGNAL_PRINTER) -> list[str]:
    """Returns a command in which ``"$@"`` is the program."""
    return ["--", "sh", "-c", script, "sh", *program]


def python(program: str) -> list[str]:
    return [sys.executable, "-u", "-c", f"import ctypes, os, signal, threading\n{program}"]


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


def is_held(client: Client) -> bool:
    return any(found.holder for found in client.inspect_all("/a", recursive=True))
