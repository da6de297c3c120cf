"""The file that a command runs: how a script without ``#!`` is started, and why a file cannot be."""

from __future__ import annotations

import errno
import os
import shutil
from contextlib import suppress

from zkcoord.cli import exit_codes


class CannotRun(Exception):
    """The command does not exist or cannot be run.

    Attributes:
        code: ``"NOT_FOUND"``, also for a missing interpreter, or ``"NOT_EXECUTABLE"``.
        exit_code: The exit code of shells for that.
    """

    def __init__(self, command: str, reason: str, *, is_missing: bool) -> None:
        self.code: str = "NOT_FOUND" if is_missing else "NOT_EXECUTABLE"
        self.exit_code: int = exit_codes.NOT_FOUND if is_missing else exit_codes.NOT_EXECUTABLE
        super().__init__(f"{command}: {reason}")


def check(command: str) -> None:
    """Raises :class:`CannotRun` if it is certain that the command cannot be started."""
    if shutil.which(command) is None:
        exists = os.sep in command and os.path.exists(command)
        reason = "it is not executable" if exists else "command not found"
        raise CannotRun(command, reason, is_missing=not exists)
    # Without a folder, the search would go on to another file of that name.
    if os.sep in command and (missing := _missing_interpreter(command)):
        raise CannotRun(command, missing, is_missing=True)


def failure(command: str, error: OSError) -> CannotRun:
    """Returns the error for a command whose start has failed."""
    path = shutil.which(command)
    if not isinstance(error, FileNotFoundError):
        is_script = path is not None and error.errno == errno.ENOEXEC and _names_interpreter(path)
        reason = "its #! line cannot be used; check for a byte order mark" if is_script else error.strerror
        return CannotRun(command, reason or "it is not executable", is_missing=False)
    if path is None:
        return CannotRun(command, "command not found", is_missing=True)
    reason = _missing_interpreter(path) or "its interpreter or its dynamic loader does not exist"
    return CannotRun(command, reason, is_missing=True)


def through_shell(command: list[str]) -> list[str] | None:
    """Returns the command that runs a script without ``#!``, as execvp(3) does. ``None`` for other files."""
    path = shutil.which(command[0])
    if path is None or b"\0" in _first_line(path) or _names_interpreter(path):
        return None
    return ["/bin/sh", "--", path, *command[1:]]


def _names_interpreter(path: str) -> bool:
    """Returns whether the file is meant for an interpreter, so that a shell must not run it."""
    return _first_line(path).decode("utf-8-sig", "replace").startswith("#!")


def _missing_interpreter(path: str) -> str | None:
    """Returns the reason if the file is a script whose interpreter does not exist."""
    line = _first_line(path)
    # For the kernel, a carriage return is a part of the name.
    name = os.fsdecode(line[2:].replace(b"\t", b" ").lstrip(b" ").partition(b" ")[0])
    if not line.startswith(b"#!") or not name or "\0" in name or os.path.exists(name):
        return None
    advice = "; the script has the line ends of Windows (CRLF), convert them" if name.endswith("\r") else ""
    return f"its interpreter {name!r} does not exist{advice}"


def _first_line(path: str) -> bytes:
    with suppress(OSError):  # a program need not be readable
        if os.path.isfile(path):
            with open(path, "rb") as file:
                return file.readline(256).removesuffix(b"\n")
    return b""
