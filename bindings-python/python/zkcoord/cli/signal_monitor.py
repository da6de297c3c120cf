"""A helper process that reports the signals sent to a whole process group, which is how a terminal sends them."""

from __future__ import annotations

import os
import re
import signal
import socket
import subprocess
import sys
from collections.abc import Iterable
from contextlib import suppress

# Added to the number of a SIGINT or SIGQUIT that came from a process instead of a key. macOS does not name the sender.
FROM_PROCESS = 128
# The answer to a request, among the numbers of signals. It follows all signals that came before the request.
ANSWER = 0

# Its stdin is a socket. It writes a byte for each signal, answers each request, and exits at end of file. A request is
# a group to join, or 0. On Linux, digits after the byte of a key name the newest process.
# The signals of keys stay blocked and are polled, because a handler in Python does not learn the sender. On Linux, a
# signalfd ends the wait at once, so that a key is reported before the command's cleanup has got far.
_PROGRAM = f"""# zkcoord-signal-monitor
import os, select, signal, sys
os.set_blocking(0, False)
signal.set_wakeup_fd(0)
numbers = set(map(int, sys.argv[1:]))
keys = numbers.intersection([signal.SIGINT, signal.SIGQUIT])
for number in numbers:
    signal.signal(number, lambda *_: None)
signal.pthread_sigmask(signal.SIG_UNBLOCK, numbers - keys)
def newest():
    try:
        return os.pread(load, 256, 0).split()[-1]
    except (OSError, IndexError):
        return b""
load = os.open("/proc/loadavg", os.O_RDONLY) if os.access("/proc/loadavg", os.R_OK) else -1
files = [0]
while True:
    readable, _, _ = select.select(files, [], [], 0.1)
    digits = newest()
    for number in keys & signal.sigpending():
        if not hasattr(signal, "sigwaitinfo"):
            signal.sigwait([number])
        elif signal.sigwaitinfo([number]).si_pid:
            number += {FROM_PROCESS}
        os.write(0, bytes([number]) + digits)
    if 0 in readable:
        if not (group := os.read(0, 32)):
            break
        os.setpgid(0, int(group) or os.getpgrp())
        os.write(0, bytes([{ANSWER}]))
        if sys.platform == "linux" and files == [0]:
            import ctypes
            mask = (ctypes.c_ulong * 32)(sum(1 << key - 1 for key in keys))
            files.append(max(0, ctypes.CDLL(None).signalfd(-1, mask, 0)))
"""


class SignalMonitor:
    """Starts the helper in this process's group.

    Attributes:
        socket: Becomes readable when there are signals to :meth:`read`. ``None`` once the helper has exited.
        newest_at_key: The id of the host's newest process when the helper got the last key, if it is known.
    """

    def __init__(self, numbers: Iterable[int]) -> None:
        ours, theirs = socket.socketpair()
        # The helper inherits the mask, so it misses no signal while it starts, and survives all others.
        mask = signal.pthread_sigmask(signal.SIG_BLOCK, signal.valid_signals())
        try:
            self._process = subprocess.Popen(
                [sys.executable, "-S", "-P", "-c", _PROGRAM, *map(str, numbers)],
                stdin=theirs.fileno(),
                stdout=subprocess.DEVNULL,
                stderr=subprocess.DEVNULL,
            )
        except OSError:
            ours.close()
            raise
        finally:
            theirs.close()
            signal.pthread_sigmask(signal.SIG_SETMASK, mask)
        self.socket: socket.socket | None = ours
        self.newest_at_key: int | None = None

    def join_own_group(self) -> None:
        """Moves the helper into the caller's group, and waits until it is there."""
        assert self.socket is not None
        with suppress(ConnectionError):  # it was killed
            self.socket.send(b"%d" % os.getpgrp(), getattr(socket, "MSG_NOSIGNAL", 0))
            while any(self.socket.recv(1)):
                pass  # a signal to its previous group

    def request_answer(self) -> None:
        """Asks for an :data:`ANSWER`, without waiting for it."""
        if self.socket is not None:
            with suppress(ConnectionError):  # it was killed
                self.socket.send(b"0", getattr(socket, "MSG_NOSIGNAL", 0))

    def group(self) -> int:
        """Returns the helper's process group."""
        return os.getpgid(self._process.pid)

    def read(self) -> set[int]:
        """Returns the signals since the last call, without waiting."""
        data = b""
        if self.socket is not None:
            with suppress(BlockingIOError):
                with suppress(ConnectionError):
                    while received := self.socket.recv(256, socket.MSG_DONTWAIT):
                        data += received
                self.socket.close()
                self.socket = None
        if ids := re.findall(rb"\d+", data):
            self.newest_at_key = int(ids[-1])
        return set(re.sub(rb"\d", b"", data))

    def stop(self) -> set[int]:
        """Ends the helper, and returns all signals that have not been read."""
        if self.socket is not None:
            with suppress(OSError):  # it was killed
                self.socket.shutdown(socket.SHUT_WR)
        self._process.send_signal(signal.SIGCONT)  # its group may have been stopped
        self._process.wait()
        return self.read()
