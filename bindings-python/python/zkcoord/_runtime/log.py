"""The logger ``zkcoord``, which gets the log of the native module."""

from __future__ import annotations

import logging
import threading
import traceback
from collections.abc import Callable
from contextlib import suppress
from contextvars import copy_context

from zkcoord import _zkcoord
from zkcoord._runtime import cooperative
from zkcoord._runtime.owner import running_loop

_logger = logging.getLogger("zkcoord")
# As the manual of ``logging`` asks of libraries: without it, warnings go to stderr in programs that log nothing.
_logger.addHandler(logging.NullHandler())


def start() -> None:
    """Passes the log of this process on from now on. Only the first call in a process counts."""
    cooperative.dispatcher()  # asyncio on top of a hub makes no blocking call that would create it
    _zkcoord.pass_log_to(cooperative.callback(_log))


def failure(line: str, error: BaseException | None, if_unshown: Callable[[], None] | None) -> None:
    """Logs the failure of a user's function as an error with its exception, which is what error trackers collect.

    Then calls ``if_unshown``, unless a handler has formatted the traceback.
    """
    # Taken now, because the traceback grows if the exception is raised again.
    exc_info = None if error is None else (type(error), error, error.__traceback__)

    def emit() -> None:
        trace = None
        with suppress(Exception):  # a broken handler must not end the loop that has called the function
            if _logger.isEnabledFor(logging.ERROR):
                record = _logger.makeRecord(_logger.name, logging.ERROR, __file__, 0, "%s", (line,), exc_info)
                record.exc_text = escaped = _escaped_traceback(error)
                _logger.handle(record)
                trace = None if escaped else record.exc_text
        if if_unshown and not trace:
            if_unshown()

    if running_loop():
        # A handler may block, for example to send an email. Error trackers read the context.
        with suppress(RuntimeError):  # no thread can start
            return threading.Thread(
                target=copy_context().run, args=(emit,), name="zkcoord-log", daemon=False
            ).start()
    return emit()


def _escaped_traceback(error: BaseException | None) -> str | None:
    """Returns the escaped traceback if it has a lone surrogate, which a handler cannot write as UTF-8."""
    text = "".join(traceback.format_exception(error)).rstrip("\n")
    escaped = text.encode(errors="backslashreplace").decode()
    return None if escaped == text else escaped


def _log(level: int, line: str) -> None:
    _logger.log(level, "%s", line)
