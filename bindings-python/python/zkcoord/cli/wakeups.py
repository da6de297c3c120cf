"""The events that wake the supervisor of a command: signals, and the loss of the lock."""

from __future__ import annotations

import os
import selectors
import signal
import socket
import time
from contextlib import suppress

from zkcoord.guard import Guard

_FORWARDED = (
    signal.SIGHUP,
    signal.SIGINT,
    signal.SIGQUIT,
    signal.SIGTERM,
    signal.SIGUSR1,
    signal.SIGUSR2,
    signal.SIGALRM,
    signal.SIGWINCH,
    signal.SIGTSTP,
    signal.SIGTTIN,
    signal.SIGTTOU,
    signal.SIGCONT,
)
# Signals that ask the command to end. SIGHUP and the others may mean anything to it.
ENDING = (signal.SIGINT, signal.SIGQUIT, signal.SIGTERM)
# The wake-up for the loss of the lock, among the numbers of signals.
_LOSS = b"\0"
# The seconds within which the handler of SIGCONT runs after a stop. Another thread may receive the signal.
_HANDLER_DELAY = 1.0


class Wakeups:
    """The signals and the loss of the lock that occur while the command runs, one byte each.

    Attributes:
        asked_to_end: ``True`` if one of the signals asks the command to end. Final after :meth:`close`.
    """

    def __init__(self, guard: Guard) -> None:
        # A socket pair and not a pipe: after close(), a late callback must not write into a file that has got the same
        # descriptor.
        self._reader, self._writer = socket.socketpair()
        self._reader.setblocking(False)
        self._writer.setblocking(False)
        self.asked_to_end: bool = False
        self._old_wakeup = signal.set_wakeup_fd(self._writer.fileno(), warn_on_full_buffer=False)
        before = {number: signal.getsignal(number) for number in _FORWARDED}
        # A signal that was ignored when the process started, as by nohup, stays ignored, as in the command.
        self._before = {number: old for number, old in before.items() if old is not signal.SIG_IGN}
        # If this one were ignored, the kernel would discard the exit code of the command.
        self._before[signal.SIGCHLD] = signal.getsignal(signal.SIGCHLD)
        self._before[signal.SIGCONT] = before[signal.SIGCONT]  # suspend() relies on its handler
        self._was_continued = False
        for number in self._before:
            signal.signal(number, self._handle)
        guard.on_lost(self._notify_loss)

    def wait(self, seconds: float | None, other: socket.socket | None = None) -> list[int]:
        """Waits for a wake-up or for data on ``other``, for at most ``seconds``. Returns the signals to forward."""
        with selectors.PollSelector() as selector:
            selector.register(self._reader, selectors.EVENT_READ)
            if other is not None:
                selector.register(other, selectors.EVENT_READ)
            # poll() takes milliseconds in 32 bits, and callers tolerate an early wake-up.
            selector.select(None if seconds is None else min(seconds, 86_400))
        with suppress(BlockingIOError):
            received = self._reader.recv(256)
            self.asked_to_end |= any(number in ENDING for number in received)
            return [number for number in received if number in _FORWARDED]
        return []

    def suspend(self, number: int, *, whole_group: bool) -> None:
        """Stops this process or its whole group with a signal of job control, and returns when it is continued."""
        handler = signal.signal(number, signal.SIG_DFL)
        self._was_continued = False
        os.kill(0 if whole_group else os.getpid(), number)
        deadline = time.monotonic() + _HANDLER_DELAY
        while not self._was_continued and time.monotonic() < deadline:
            time.sleep(0.01)
        signal.signal(number, handler)
        if not self._was_continued:
            # The kernel discards the signal in a group without a shell. A stopped command must not keep the lock.
            os.kill(os.getpid(), signal.SIGSTOP)

    def close(self) -> None:
        """Restores the previous signal handlers."""
        for number, old in self._before.items():
            signal.signal(number, old)
        signal.set_wakeup_fd(self._old_wakeup)
        self.wait(0)  # for signals that came after the end of the command
        self._reader.close()
        self._writer.close()

    def _handle(self, number: int, _frame: object) -> None:
        if number == signal.SIGCONT:
            self._was_continued = True

    def _notify_loss(self) -> None:
        with suppress(OSError):  # closed, or full of other wake-ups
            self._writer.send(_LOSS)
