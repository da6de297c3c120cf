"""A watchdog, which kills a process group if this process ends unexpectedly."""

from __future__ import annotations

import os
import subprocess

# The first line on stdin is the group. If stdin closes, this process has ended in some way.
_SCRIPT = """
trap '' INT TERM HUP QUIT
read -r group || exit 0
read -r nothing || kill -s KILL -- "-$group"
"""


class Watchdog:
    """A small shell that watches this process. Make it before the command whose group it is to kill."""

    def __init__(self) -> None:
        self._shell = subprocess.Popen(
            ["/bin/sh", "-c", _SCRIPT, "zkcoord-watchdog"],
            stdin=subprocess.PIPE,
            stdout=subprocess.DEVNULL,
            stderr=subprocess.DEVNULL,
            # Signals sent to our process group must not reach it.
            start_new_session=True,
        )

    def guard_own_group(self) -> None:
        """Names the group to kill, which is that of the caller.

        The new process calls this before it runs the command. So the command never runs unguarded.
        """
        assert self._shell.stdin is not None
        os.write(self._shell.stdin.fileno(), b"%d\n" % os.getpgrp())

    def stop(self) -> None:
        """Ends the watchdog without killing the group."""
        self._shell.kill()
        self._shell.communicate()
