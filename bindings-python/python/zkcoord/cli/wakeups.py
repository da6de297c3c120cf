"""The events that wake the supervisor of a command: signals, and the loss of the lock."""

from __future__ import annotations

import selectors
import signal
import socket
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
    signal.SIGCONT,
)
# Signals that ask the command to end. SIGHUP and the others may mean anything to it.
_ENDING = (signal.SIGINT, signal.SIGQUIT, signal.SIGTERM)
# The wake-up for the loss of the lock, among the numbers of signals.
_LOSS = b"\0"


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
        for number in self._before:
            signal.signal(number, lambda *_: None)
        guard.on_lost(self._notify_loss)

    def wait(self, seconds: float | None) -> list[int]:
        """Waits for a wake-up, for at most that many seconds. Returns the signals to forward."""
        with selectors.PollSelector() as selector:
            selector.register(self._reader, selectors.EVENT_READ)
            # poll() takes milliseconds in 32 bits, and callers tolerate an early wake-up.
            selector.select(None if seconds is None else min(seconds, 86_400))
        with suppress(BlockingIOError):
            received = self._reader.recv(256)
            self.asked_to_end |= any(number in _ENDING for number in received)
            return [number for number in received if number in _FORWARDED]
        return []

    def close(self) -> None:
        """Restores the previous signal handlers."""
        for number, old in self._before.items():
            signal.signal(number, old)
        signal.set_wakeup_fd(self._old_wakeup)
        self.wait(0)  # for signals that came after the end of the command
        self._reader.close()
        self._writer.close()

    def _notify_loss(self) -> None:
        with suppress(OSError):  # closed, or full of other wake-ups
            self._writer.send(_LOSS)
