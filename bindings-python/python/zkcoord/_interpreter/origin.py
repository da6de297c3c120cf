"""Tells the core where an acquire or a block comes from, for ``zkcoord why``. It reads no variable of the program."""

from __future__ import annotations

import inspect
import os
import sys
import threading
from contextlib import suppress
from contextvars import ContextVar
from types import CodeType, FrameType

from zkcoord import _zkcoord
from zkcoord._runtime.owner import current_thread, enclosing_functions, number_of, running_loop

# The frames that a site shows. The nearest alone is often a wrapper that all of a program's locks share.
_FRAMES = 3
_MAX_CACHED = 4096
_LIBRARIES = frozenset({"zkcoord", "contextlib", "asyncio", "threading", "concurrent", "runpy"})

# The text for each instruction: "" in a library, and `None` where an event loop runs a task. Finding a line is slow,
# and so is hashing a code object. Each entry keeps its code alive, so that the id stays unique.
_texts: dict[tuple[int, int], tuple[CodeType, str | None]] = {}

_fixed_site = ""

# The definition of the function for which `locked` is acquiring a lock. It has no frame yet.
decorated: ContextVar[str] = ContextVar("decorated", default="")


def fix_site(site: str) -> None:
    """Makes ``site`` stand for every place in this process, whose own lines would tell its user nothing."""
    global _fixed_site
    _fixed_site = site


def call_site(function: str = "") -> str:
    """Returns the nearest frames of the program, such as ``shop/pay.py:12 in transfer < shop/api.py:80 in post``.

    ``function`` is the :func:`definition` of what will run under the lock. Under a pool, an event loop or a framework,
    no frame tells that.
    """
    frame: FrameType | None = sys._getframe(1)
    found: list[str] = []
    while frame and len(found) < _FRAMES:
        if text := (_texts.get((id(frame.f_code), frame.f_lasti)) or _describe(frame))[1]:
            found.append(text)
        elif text is None:
            break  # The frames beyond it only show where the loop was started.
        frame = frame.f_back
    if function := function or decorated.get():
        found[:1] = [f"{found[0]}, for {function}" if found else function]
    return " < ".join(found)


def definition(fn: object) -> str:
    """Returns where a function is defined, for one that no frame of the program calls."""
    # Ignore any error, because a mock or a proxy can answer every attribute with anything.
    with suppress(Exception):
        code = inspect.unwrap(getattr(fn, "func", fn)).__code__  # type: ignore[arg-type]
        return _text(code, code.co_firstlineno)
    return ""


def announce(site: str, *, blocks_thread: bool, may_move: bool = False) -> None:
    """Makes the current thread or task the origin of the next acquire or block, which must start at once."""
    thread = current_thread()
    if task := (loop := running_loop()) and sys.modules["asyncio"].current_task(loop):
        name, runner = f"task {task.get_name()}", number_of(task)
    else:
        name, runner = f"thread {threading.current_thread().name}", thread
    _zkcoord.set_origin(
        _fixed_site or site, name, None if may_move else runner, thread, blocks_thread, enclosing_functions()
    )


def announce_function() -> None:
    """Announces a function that zkcoord calls under a lock."""
    announce("", blocks_thread=False)


def announce_block() -> None:
    """Announces a ``with`` block. If an exit stack or a pool enters it, other code may end it."""
    frame = sys._getframe(1)
    while _package(frame) == "zkcoord" and frame.f_back:
        frame = frame.f_back
    announce("", blocks_thread=False, may_move=_package(frame) in ("contextlib", "concurrent"))


def _describe(frame: FrameType) -> tuple[CodeType, str | None]:
    if len(_texts) >= _MAX_CACHED:
        _texts.clear()
    code = frame.f_code
    text = "" if _package(frame) in _LIBRARIES else _text(code, frame.f_lineno)
    entry = code, None if frame.f_globals.get("__name__") == "asyncio.events" else text
    _texts[id(code), frame.f_lasti] = entry
    return entry


def _text(code: CodeType, line: int) -> str:
    # The folder tells one `views.py` from another.
    folder, file = os.path.split(code.co_filename)
    return f"{os.path.join(os.path.basename(folder), file)}:{line} in {code.co_name}"


def _package(frame: FrameType) -> str:
    return str(frame.f_globals.get("__name__")).partition(".")[0]
