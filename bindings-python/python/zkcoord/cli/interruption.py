"""Ctrl-C and similar signals while no command runs: they end the wait, and everything is released."""

from __future__ import annotations

import signal
import sys
import threading
import time
import warnings
from collections.abc import Iterator
from contextlib import closing, contextmanager
from types import FrameType

from zkcoord.cli.terminal import Terminal

_NAMES = ("SIGINT", "SIGTERM", "SIGHUP", "SIGQUIT", "SIGUSR1", "SIGUSR2", "SIGALRM", "SIGBREAK")
# No system has all of them.
_ENDING = [number for number in signal.Signals if number.name in _NAMES]
# Signals that need not mean "stop": services use them to reload, or to reopen their logs.
RELOADS = [number for number in _ENDING if number.name in ("SIGHUP", "SIGUSR1", "SIGUSR2", "SIGALRM")]


class Interrupted(BaseException):
    """A signal that ends the program was received.

    Attributes:
        signal: The number of the signal.
    """

    def __init__(self, number: int) -> None:
        super().__init__(signal.strsignal(number))
        self.signal = number


@contextmanager
def interruptible() -> Iterator[None]:
    """Raises :class:`Interrupted` in the block on the first such signal. Later ones do not disturb the cleanup."""
    before = {number: signal.getsignal(number) for number in _ENDING}
    # A signal that was ignored when the process started, as by nohup, stays ignored.
    handled = [number for number, handler in before.items() if handler is not signal.SIG_IGN]
    hook_before = sys.unraisablehook
    may_raise = True

    def interrupt(number: int, _frame: FrameType | None) -> None:
        nonlocal may_raise
        if may_raise:
            may_raise = False
            _ignore_leaks()
            raise Interrupted(number)

    def recover(unraisable: sys.UnraisableHookArgs) -> None:
        """Repeats a signal that has interrupted a finalizer, because Python discards the exceptions of those."""
        nonlocal may_raise
        if not isinstance(unraisable.exc_value, Interrupted):
            hook_before(unraisable)
            return
        # From another thread, and with the assignment last, because an exception in this hook would be discarded too.
        threading.Thread(target=repeat, args=[unraisable.exc_value.signal], daemon=True).start()
        may_raise = True

    def repeat(number: int) -> None:
        while not may_raise:
            time.sleep(0.01)
        signal.raise_signal(number)

    sys.unraisablehook = recover
    for number in handled:
        signal.signal(number, interrupt)
    try:
        yield
    finally:
        may_raise = False
        for number in handled:
            signal.signal(number, before[number])
        sys.unraisablehook = hook_before


def _ignore_leaks() -> None:
    """Hides the warnings about objects that no ``with`` block owned at the interruption. The exit closes them."""
    warnings.simplefilter("ignore", ResourceWarning)
    warnings.filterwarnings("ignore", "the guard of lock ", RuntimeWarning)


def ignore_reloads() -> None:
    """Lets the current :func:`interruptible` block survive :data:`RELOADS`, except the hang-up of its terminal."""
    interrupt, had_terminal = signal.getsignal(signal.SIGHUP), _has_terminal()

    # A handler and not SIG_IGN, which a command would inherit.
    def ignore(number: int, frame: FrameType | None) -> None:
        if number == signal.SIGHUP and had_terminal and not _has_terminal() and callable(interrupt):
            interrupt(number, frame)

    for number in RELOADS:
        if signal.getsignal(number) is not signal.SIG_IGN:
            signal.signal(number, ignore)


def _has_terminal() -> bool:
    with closing(Terminal()) as terminal:
        return terminal.foreground() is not None
