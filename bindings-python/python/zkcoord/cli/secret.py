"""Reads a secret from an environment variable or ``@FILE``. No message shows any part of it."""

from __future__ import annotations

import argparse
import codecs
import os
from collections.abc import Callable

from zkcoord.errors import InvalidArgument

_MAX_BYTES = 65_536


def file_argument(variable: str) -> Callable[[str], str]:
    """Returns the check of an option for a secret, which the environment ``variable`` can give instead."""

    def check(text: str) -> str:
        if text and not text.lstrip(" \t\"'").startswith("@"):
            raise argparse.ArgumentTypeError(
                f"takes no password, because all users of this machine can see arguments; use @FILE, or set {variable}"
            )
        return text

    return check


def read(option: str, given: str) -> bytes:
    """Returns the option's value, or the only line of the file that ``@FILE`` names.

    Raises:
        InvalidArgument: The file cannot be read, or there is a second line.
    """
    if not given.startswith("@"):
        return _only_line(f"{option}: the value", os.fsencode(given))
    from pathlib import Path  # slow to import, and most commands never get here

    path = Path(given[1:].rstrip("\r\n"))
    try:
        with path.open("rb") as file:
            content = file.read(_MAX_BYTES + 1)
    except OSError as error:
        # Without the name, because it may be a password that starts with "@".
        raise InvalidArgument(f"{option}: the file after @ cannot be read: {error.strerror}") from None
    source = f"{option}: the file {path}"
    if len(content) > _MAX_BYTES:
        raise InvalidArgument(f"{source} is larger than {_MAX_BYTES} bytes")
    if b"\0" in content:
        raise InvalidArgument(f"{source} contains a NUL byte, as UTF-16 does; save it as UTF-8")
    return _only_line(source, content.removeprefix(codecs.BOM_UTF8))


def _only_line(source: str, content: bytes) -> bytes:
    """ZooKeeper accepts any digest password, so extra text would silently log in as another user."""
    lines = [(number, line) for number, line in enumerate(content.splitlines(), 1) if line.strip()]
    if len(lines) > 1:
        raise InvalidArgument(
            f"{source} has a second line (line {lines[1][0]}); it must contain only the secret"
        )
    return lines[0][1] if lines else content.rstrip(b"\r\n")
