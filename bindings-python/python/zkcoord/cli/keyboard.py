"""Lets Ctrl-C at a terminal end the script that has called zkcoord.

That takes two things. The script must get SIGINT too, which it misses while a command has the foreground. And zkcoord
must die of the signal: bash takes any exit code, even 130, to mean that the key was handled, and goes on. A command
that does handle the key keeps its own exit code.

Both wait until the lock is released, because an interrupted caller may kill zkcoord.
"""

from __future__ import annotations

import os
import signal
import sys
from collections.abc import Callable
from contextlib import closing, suppress

from zkcoord.cli import exit_codes
from zkcoord.cli.signal_monitor import FROM_PROCESS, SignalMonitor
from zkcoord.cli.terminal import Terminal

_missed: set[int] = set()


def relay_at_exit(number: int) -> None:
    """Notes a signal that the terminal has sent to the command's process group instead of the caller's."""
    _missed.add(number)


def run(main: Callable[[], int]) -> int:
    """Returns the exit code of ``main``, or dies of SIGINT in place of exiting with 130 after Ctrl-C."""
    if (monitor := _monitor_caller()) is None:
        return main()
    try:
        code = main()
    except SystemExit as ended:
        code = int(ended.code or 0)
    if code == 0:
        # The command has taken any key for itself, as an interactive shell or psql does.
        monitor.stop()
        return code
    was_ignored = signal.signal(signal.SIGINT, signal.SIG_IGN) is signal.SIG_IGN
    for number in _missed:
        signal.signal(number, signal.SIG_IGN)
        os.killpg(os.getpgrp(), number)
    # The monitor does not get a SIGINT that a program sends to zkcoord alone, so that one still gives an exit code.
    received = {number % FROM_PROCESS for number in monitor.stop()}
    if signal.SIGINT in received and not was_ignored and code == exit_codes.of_signal(signal.SIGINT):
        signal.signal(signal.SIGINT, signal.SIG_DFL)
        signal.raise_signal(signal.SIGINT)
    return code


def _monitor_caller() -> SignalMonitor | None:
    """Starts a monitor in our own process group, if we share a terminal with our caller."""
    # The caller of a session leader, such as sshd or a container runtime, is on the other side of the terminal.
    # The first process of a container cannot die of its own signal.
    if sys.platform != "win32" and os.getpid() not in (os.getsid(0), 1):
        with closing(Terminal()) as terminal, suppress(OSError):  # out of processes or files
            if terminal.foreground() is not None:
                return SignalMonitor([signal.SIGINT])
    return None
