"""Ctrl-C and similar signals while no command runs: they end the wait, and everything is released."""

from __future__ import annotations

import signal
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

    def interrupt(number: int, _frame: FrameType | None) -> None:
        for each in handled:
            signal.signal(each, signal.SIG_IGN)
        raise Interrupted(number)

    for number in handled:
        signal.signal(number, interrupt)
    try:
        yield
    finally:
        for number in handled:
            signal.signal(number, before[number])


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
