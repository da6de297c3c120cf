"""The output of the command line: results on stdout, everything else on stderr."""

from __future__ import annotations

import base64
import errno
import io
import json
import os
import sys
import threading
from collections.abc import Iterable, Iterator
from contextlib import contextmanager, suppress
from typing import TextIO

_STYLES = {"bold": "1", "red": "31", "green": "32", "yellow": "33", "faint": "2"}


class Console:
    """Prints text for people or, with ``json``, one JSON object per line. May be used from several threads.

    Attributes:
        json: ``True`` if it prints JSON.
        is_interactive: ``True`` if stderr is a terminal, on which a line can be replaced, and it prints text.
    """

    def __init__(self, *, json: bool) -> None:
        self.json = json
        self.is_interactive: bool = not json and _is_terminal(sys.stderr)
        self._status = ""
        self._lock = threading.Lock()

    def result(self, value: object, text: str) -> None:
        """Prints a result on stdout: ``value`` as JSON, or ``text``."""
        with _writing_result():
            print(json.dumps(value) if self.json else text, file=sys.stdout, flush=True)

    def data(self, value: object, data: bytes) -> None:
        """Prints a result on stdout: ``value`` as JSON, or ``data``, which is escaped only for a terminal."""
        if not self.json and isinstance(sys.stdout, io.TextIOWrapper) and not sys.stdout.isatty():
            with _writing_result():
                sys.stdout.buffer.write(data)
        elif self.json or data:
            lines = data.decode(errors="backslashreplace").removesuffix("\n").split("\n")
            self.result(value, "\n".join(map(printable, lines)))

    def event(self, kind: str, text: str, **details: object) -> None:
        """Prints an event on stderr."""
        self._print_stderr(json.dumps({"event": kind, **details}) if self.json else f"zkcoord: {text}")

    def warning(self, message: str) -> None:
        """Prints a warning on stderr."""
        self.event("warning", f"warning: {printable(message)}", message=message)

    def error(self, code: str, message: str) -> None:
        """Prints an error on stderr."""
        as_json = json.dumps({"error": {"code": code, "message": message}})
        self._print_stderr(as_json if self.json else f"zkcoord: error: {printable(message)}")

    def usage_error(self, usage: str, program: str, message: str) -> None:
        """Prints an error in the arguments on stderr."""
        if self.json:
            self.error("INVALID_ARGUMENT", message)
        else:
            self._print_stderr(f"{usage}{program}: error: {printable(message)}")

    def status(self, text: str) -> None:
        """Shows a status line, which the next one replaces. An empty text removes it."""
        with self._lock:
            if text != self._status:
                self._status = text
                with suppress(OSError):
                    sys.stderr.write(f"\r\x1b[K{text}")
                    sys.stderr.flush()

    def clear_screen(self) -> str:
        """Returns the text that clears the screen before new content. Empty if stdout is not a terminal."""
        return "" if self.json or not _is_terminal(sys.stdout) else "\x1b[H\x1b[2J"

    def style(self, text: str, style: str) -> str:
        """Returns the text for stdout in a colour, if it is a terminal and ``NO_COLOR`` is not set."""
        if self.json or os.environ.get("NO_COLOR") or not _is_terminal(sys.stdout):
            return text
        return f"\x1b[{_STYLES[style]}m{text}\x1b[0m"

    def table(self, header: tuple[str, ...], rows: Iterable[tuple[str, ...]]) -> str:
        """Returns the text for stdout of a table with aligned columns."""
        table = [header, *rows]
        widths = [max(map(len, column)) for column in zip(*table, strict=True)]
        first, *lines = (
            "  ".join(cell.ljust(width) for cell, width in zip(row, widths, strict=True)).rstrip()
            for row in table
        )
        return "\n".join([self.style(first, "faint"), *lines])

    def _print_stderr(self, line: str) -> None:
        self.status("")
        # A message that nobody can get must not end the command, which may hold a lock.
        with self._lock, suppress(OSError):
            print(line, file=sys.stderr, flush=True)


class ResultLost(Exception):
    """A result that could not be written to stdout, of something that has been done all the same."""


def flush_results() -> None:
    """Flushes stdout, so that a closed pipe is noticed here and not at the exit of the interpreter."""
    with _writing_result():
        sys.stdout.flush()


@contextmanager
def _writing_result() -> Iterator[None]:
    try:
        yield
    except BrokenPipeError:
        raise
    except OSError as error:
        # That is how Windows reports a pipe without a reader.
        if sys.platform == "win32" and error.errno == errno.EINVAL:
            raise BrokenPipeError from error
        raise ResultLost(error.strerror) from error


def printable(text: str) -> str:
    """Returns the text with control characters escaped, because it was written by others and goes to a terminal."""
    return "".join(each if each.isprintable() else each.encode("unicode_escape").decode() for each in text)


def data_fields(data: bytes) -> dict[str, str | None]:
    """Returns bytes for JSON: as text if they are UTF-8, and always in Base64."""
    try:
        text = data.decode()
    except UnicodeDecodeError:
        text = None
    return {"data": text, "data_base64": base64.b64encode(data).decode()}


def seconds(value: float) -> str:
    """Returns a duration like ``12 s`` or ``3 min 20 s``."""
    whole = max(0, round(value))
    for unit, size, smaller, smaller_size in (
        ("d", 86400, "h", 3600),
        ("h", 3600, "min", 60),
        ("min", 60, "s", 1),
    ):
        if whole >= size:
            return f"{whole // size} {unit} {whole % size // smaller_size} {smaller}"
    return f"{whole} s"


def _is_terminal(stream: TextIO) -> bool:
    return stream.isatty() and os.environ.get("TERM") != "dumb"
