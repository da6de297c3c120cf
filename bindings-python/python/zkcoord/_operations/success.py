"""Tells whether the end of a block means that its job has succeeded."""

from __future__ import annotations

import signal
import sys
import traceback
from contextlib import AbstractContextManager, nullcontext, suppress
from types import FrameType

from zkcoord.errors import ForkedError


def is_success(kind: object, exception: object) -> bool:
    """Returns ``True`` if the block has ended without an exception, or by its own ``sys.exit(0)``.

    The same call in a signal handler, or after Ctrl-C, ends a job that was interrupted and has therefore failed.
    """
    if not isinstance(exception, SystemExit):
        return kind is None
    is_zero = exception.code is None or (isinstance(exception.code, int) and exception.code == 0)
    return is_zero and not is_stop_request(exception)


def is_stop_request(exception: BaseException) -> bool:
    """Returns ``True`` if the job was stopped from outside: by a cancellation, Ctrl-C, or a signal handler's exit."""
    if not isinstance(exception, SystemExit):
        # asyncio is slow to import, and cannot have cancelled anything unless the program has imported it.
        cancelled = getattr(sys.modules.get("asyncio"), "CancelledError", KeyboardInterrupt)
        return isinstance(exception, KeyboardInterrupt | cancelled)
    frames = [frame for frame, _ in traceback.walk_tb(exception.__traceback__)]
    return _follows_ctrl_c(exception) or any(map(_handles_a_signal, frames[1:], frames))


def reporting_success(kind: object) -> AbstractContextManager[None]:
    """Returns the context of the report. The ``sys.exit(0)`` of a child of ``fork()`` says nothing about the job."""
    return nullcontext() if kind is None else suppress(ForkedError)


def _follows_ctrl_c(exception: BaseException) -> bool:
    cause = exception.__context__
    return cause is not None and (isinstance(cause, KeyboardInterrupt) or _follows_ctrl_c(cause))


def _handles_a_signal(frame: FrameType, caller: FrameType) -> bool:
    handlers = [signal.getsignal(number) for number in signal.valid_signals()]
    if any(getattr(handler, "__code__", None) is frame.f_code for handler in handlers):
        return True
    # A handler may be wrapped, or have removed itself. Its last argument is still the frame that it has interrupted.
    values = [value[-1] if type(value) is tuple and value else value for value in frame.f_locals.values()]
    return any(value is caller for value in values)
