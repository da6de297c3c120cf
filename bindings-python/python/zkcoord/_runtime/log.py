"""The logger ``zkcoord``, which gets the log of the native module."""

from __future__ import annotations

import logging
from contextlib import suppress

from zkcoord import _zkcoord
from zkcoord._runtime import cooperative

_logger = logging.getLogger("zkcoord")
# As the manual of ``logging`` asks of libraries: without it, warnings go to stderr in programs that log nothing.
_logger.addHandler(logging.NullHandler())


def start() -> None:
    """Passes the log of this process on from now on. Only the first call in a process counts."""
    cooperative.dispatcher()  # asyncio on top of a hub makes no blocking call that would create it
    _zkcoord.pass_log_to(cooperative.callback(_log))


def failure(line: str, error: BaseException | None) -> None:
    """Logs the failure of a user's function as an error with its exception, which is what error trackers collect."""
    with suppress(Exception):  # a broken handler must not end the loop that has called the function
        _logger.error("%s", line, exc_info=error)


def shows_errors() -> bool:
    """Returns whether the program has configured a handler that gets the logger's errors."""
    logger: logging.Logger | None = _logger if _logger.isEnabledFor(logging.ERROR) else None
    while logger:
        for handler in logger.handlers:
            if handler.level <= logging.ERROR and not isinstance(handler, logging.NullHandler):
                return True
        logger = logger.parent if logger.propagate else None
    return False


def _log(level: int, line: str) -> None:
    _logger.log(level, "%s", line)
