"""The controlling terminal. Only the process group in its foreground can read it, and gets Ctrl-C and Ctrl-Z."""

from __future__ import annotations

import os
import signal
from contextlib import suppress


class Terminal:
    """The terminal of this process's session, if it has one."""

    def __init__(self) -> None:
        try:
            self._file: int | None = os.open("/dev/tty", os.O_RDWR | os.O_NOCTTY)
        except OSError:
            self._file = None

    def foreground(self) -> int | None:
        """Returns the process group in the foreground, or ``None`` without a terminal."""
        with suppress(OSError):  # the terminal has hung up
            if self._file is not None:
                return os.tcgetpgrp(self._file)
        return None

    def may_have_sent(self, number: int) -> bool:
        """Returns whether a signal may tell of the terminal's new size, or of its hang-up."""
        if self._file is None:
            return False
        return number == signal.SIGWINCH or (number == signal.SIGHUP and self.foreground() is None)

    def pass_foreground(self, holder: int, receiver: int) -> bool:
        """Moves the foreground to ``receiver`` if ``holder`` has it. Returns whether ``receiver`` has it now."""
        if self._file is not None and self.foreground() == holder:
            # Unless SIGTTOU is blocked, a call from the background stops the caller's whole group.
            mask = signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTTOU])
            with suppress(OSError):  # the terminal has hung up, or the receiver is gone
                os.tcsetpgrp(self._file, receiver)
            signal.pthread_sigmask(signal.SIG_SETMASK, mask)
        return self.foreground() == receiver

    def close(self) -> None:
        """Closes the terminal."""
        if self._file is not None:
            os.close(self._file)


class InputMark:
    """Tells by its access time whether the terminal at standard input has been read since this was made."""

    def __init__(self) -> None:
        # Linux updates that time only in steps of 8 s. Setting it back by one step makes the very next read show.
        with suppress(OSError):  # the terminal belongs to another user
            if os.isatty(0):
                found = os.stat(0)
                os.utime(0, ns=(found.st_atime_ns - 8 * 10**9, found.st_mtime_ns))
        self._accessed = _access_time()

    def was_read(self) -> bool:
        """Returns ``True`` if any process has read input since then."""
        return _access_time() > self._accessed


def _access_time() -> int:
    with suppress(OSError):  # the terminal has hung up
        if os.isatty(0):
            return os.stat(0).st_atime_ns
    return 0
