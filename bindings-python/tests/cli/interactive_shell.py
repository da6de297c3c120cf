"""An interactive bash on a pseudo-terminal, at which a test types."""

import os
import re
import select
import signal
import subprocess
import sys
import time
from contextlib import suppress
from pathlib import Path

from conftest import TIMEOUT

if sys.platform != "win32":
    import fcntl
    import pty
    import termios


def _log_in() -> None:
    fcntl.ioctl(0, termios.TIOCSCTTY, 0)
    for number in (signal.SIGTSTP, signal.SIGTTIN, signal.SIGTTOU):
        signal.signal(number, signal.SIG_DFL)


class Shell:
    """Collects the messages on the screen, which look like ``<<text>>``. The prompt is one, such as ``$?=0``."""

    def __init__(self, folder: Path, environment: dict[str, str]) -> None:
        self._main, self._other = pty.openpty()
        self._screen = ""
        self._awaited = 0
        self._process = subprocess.Popen(
            ["bash", "--norc", "--noediting", "-i"],
            cwd=folder,
            env={**environment, "PS1": r"<<\\$?=$?>>", "TERM": "xterm", "HOME": str(folder)},
            stdin=self._other,
            stdout=self._other,
            stderr=self._other,
            start_new_session=True,
            preexec_fn=_log_in,
        )
        self.await_message("$?")
        self._screen, self._awaited = "", 0

    def press(self, keys: str) -> None:
        os.write(self._main, keys.encode())

    def await_message(self, start: str) -> None:
        """Waits for the next message that starts like that."""
        deadline, pattern = time.monotonic() + TIMEOUT, re.compile(f"<<{re.escape(start)}.*?>>")
        while not (match := pattern.search(self._screen, self._awaited)):
            assert time.monotonic() < deadline, f"no {start!r} in:\n{self._screen}"
            if select.select([self._main], [], [], 0.05)[0]:
                self._screen += os.read(self._main, 65536).decode(errors="replace")
        self._awaited = match.end()

    def messages(self) -> str:
        return ", ".join(re.findall("<<(.*?)>>", self._screen[: self._awaited]))

    def close(self) -> None:
        """Kills the shell, and all that it has started on its terminal."""
        for pid in (int(each.name) for each in Path("/proc").glob("[0-9]*")):
            with suppress(ProcessLookupError):
                if os.getsid(pid) == self._process.pid:
                    os.kill(pid, signal.SIGKILL)
        self._process.wait()
        os.close(self._main)
        os.close(self._other)
