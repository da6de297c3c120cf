"""A signal that ends zkcoord while no command runs can arrive at any point of its code."""

import subprocess
import sys

import pytest
from conftest import TIMEOUT, Sandbox
from zkcoord_command import environment

pytestmark = [pytest.mark.slow, pytest.mark.unix("supervising a command")]

# Runs the command line, and gets SIGTERM when it first enters a function after another one.
PROGRAM = """
import signal, sys
from zkcoord.cli import main
awaited = sys.argv.pop(1).split()
def profile(frame, event, _):
    if event == "call" and frame.f_code.co_qualname == awaited[0]:
        del awaited[0]
        if not awaited:
            sys.setprofile(None)
            signal.raise_signal(signal.SIGTERM)
sys.setprofile(profile)
sys.exit(main())
"""


def interrupt(sandbox: Sandbox, functions: str, *arguments: str) -> tuple[int, list[str]]:
    """Returns the exit code, and the lines on stderr that are not zkcoord's own messages."""
    ran = subprocess.run(
        [sys.executable, "-W", "error", "-c", PROGRAM, functions, *arguments],
        env=environment(sandbox),
        stdin=subprocess.DEVNULL,
        capture_output=True,
        text=True,
        timeout=TIMEOUT,
    )
    assert sandbox.children("/lock") == []
    return ran.returncode, [line for line in ran.stderr.splitlines() if not line.startswith("zkcoord: ")]


@pytest.mark.parametrize("finalizer", ["Popen.__del__", "GuardOperations.__del__"])
def test_a_signal_in_a_finalizer_is_not_lost(sandbox: Sandbox, finalizer: str) -> None:
    elect = ["elect", "--max-hold", "10ms", "/lock", "--", "sleep", "600"]
    assert interrupt(sandbox, f"Wakeups.close {finalizer}", *elect) == (143, [])


@pytest.mark.parametrize(
    "functions",
    ["Progress.__exit__", "Wakeups.__init__ getsignal", "Wakeups.close Client.__exit__"],
    ids=["guard", "socket", "client"],
)
def test_an_object_that_a_signal_leaves_open_is_not_reported(sandbox: Sandbox, functions: str) -> None:
    assert interrupt(sandbox, functions, "lock", "/lock", "--", "true") == (143, [])
