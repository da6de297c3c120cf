"""The logger ``zkcoord``, which gets the log of the native module.

It has no ``NullHandler``, so that a program without a configured log still sees warnings and failures on stderr.
"""

from __future__ import annotations

import logging
import math
import os
import threading
import time
import traceback
from collections import deque
from collections.abc import Callable, Sequence
from contextlib import suppress
from contextvars import copy_context
from functools import partial

from zkcoord import _zkcoord
from zkcoord._runtime import cooperative
from zkcoord._runtime.owner import running_loop

_logger = logging.getLogger("zkcoord")
_MAX_QUEUED = 1000
# The seconds for which queued failures may delay the end of the process.
_EXIT_DELAY = 2


def start() -> None:
    """Passes the log of this process on from now on. Only the first call in a process counts."""
    cooperative.dispatcher()  # asyncio on top of a hub makes no blocking call that would create it
    _zkcoord.pass_log_to(cooperative.callback(_log))


def failure(line: str, error: BaseException | None, *, is_handled: bool) -> None:
    """Logs the failure of a user's function as an error with its exception, which is what error trackers collect.

    If the logger is off, the failure goes to the fallback handlers, unless the program has got it in another way.
    """
    handlers: Sequence[logging.Logger | logging.Handler] = [_logger]
    if not _logger.isEnabledFor(logging.ERROR):
        handlers = [] if is_handled else _fallback_handlers(logging.ERROR)
    if not handlers:
        return
    # Taken now, because the traceback grows if the exception is raised again.
    exc_info = None if error is None else (type(error), error, error.__traceback__)

    def emit() -> None:
        with suppress(Exception):  # a broken handler must not end the loop that has called the function
            record = _logger.makeRecord(_logger.name, logging.ERROR, __file__, 0, "%s", (line,), exc_info)
            record.exc_text = _escaped_traceback(error)
            for handler in handlers:
                handler.handle(record)

    if running_loop():
        # A handler may block, for example to send an email. Error trackers read the context.
        _backlog.add(partial(copy_context().run, emit))
    else:
        emit()


class _Backlog:
    """The failures of event loops that are still to be logged. One thread runs while there are any."""

    def __init__(self) -> None:
        self.reset()

    def reset(self) -> None:
        """Forgets all failures, and the thread, which a child of ``fork()`` does not have."""
        self._lock = threading.Lock()
        self._queued: deque[Callable[[], None]] = deque()
        self._dropped = 0
        self._has_thread = False

    def add(self, emit: Callable[[], None]) -> None:
        """Queues the call, unless too many are waiting."""
        with self._lock:
            if len(self._queued) >= _MAX_QUEUED:
                self._dropped += 1
                return
            self._queued.append(emit)
            had_thread, self._has_thread = self._has_thread, True
        if not had_thread:
            try:
                # No daemon, so that it ends before the exit handlers of error trackers run.
                threading.Thread(target=self._drain, name="zkcoord-log", daemon=False).start()
            except RuntimeError:  # no thread can start
                self._drain()

    def _drain(self) -> None:
        end = math.inf
        while True:
            if not threading.main_thread().is_alive():
                end = min(end, time.monotonic() + _EXIT_DELAY)
            with self._lock:
                if not self._queued or time.monotonic() > end:
                    self._has_thread = False
                    return
                emit, dropped, self._dropped = self._queued.popleft(), self._dropped, 0
            if dropped:
                with suppress(Exception):
                    _logger.warning("%d failures are left out: the log's handlers are slow", dropped)
            emit()


_backlog = _Backlog()
if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_backlog.reset)


def _escaped_traceback(error: BaseException | None) -> str | None:
    """Returns the escaped traceback if it has a lone surrogate, which a handler cannot write as UTF-8."""
    text = "".join(traceback.format_exception(error)).rstrip("\n")
    escaped = text.encode(errors="backslashreplace").decode()
    return None if escaped == text else escaped


def _fallback_handlers(level: int) -> list[logging.Handler]:
    """Returns the handlers for a record that the logger drops only as a side effect of the program's other settings.

    ``dictConfig()`` disables all existing loggers by default, which must not hide why a lock is stuck. The logger's own
    level and handlers are deliberate, and so is ``logging.disable()``.
    """
    if level < max(_logger.level, logging.WARNING) or level <= _logger.manager.disable:
        return []
    last_resort = [logging.lastResort] if logging.lastResort else []
    return [handler for handler in _logger.handlers or last_resort if level >= handler.level]


def _log(level: int, line: str) -> None:
    if not _logger.disabled:
        _logger.log(level, "%s", line)
        return
    for handler in _fallback_handlers(level):
        handler.handle(_logger.makeRecord(_logger.name, level, __file__, 0, "%s", (line,), None))
