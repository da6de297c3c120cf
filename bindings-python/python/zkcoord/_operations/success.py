"""Tells whether the end of a block means that its job has succeeded."""

from __future__ import annotations

import inspect
import signal
import sys
import traceback
from contextlib import AbstractContextManager, nullcontext, suppress
from itertools import pairwise, takewhile
from types import FrameType

from zkcoord.errors import ForkedError

# Other signals, such as the SIGALRM of a time limit, mean that the job has failed. Each system lacks some of these.
_SHUTDOWN_SIGNALS = {getattr(signal, f"SIG{name}", None) for name in ("TERM", "INT", "HUP", "QUIT", "BREAK")}


def is_success(kind: object, exception: object) -> bool:
    """Returns ``True`` if the block has ended without an exception, or by its own ``sys.exit(0)``.

    The same call in a signal handler, or after Ctrl-C, ends a job that was interrupted and has therefore failed.
    """
    if not isinstance(exception, SystemExit):
        return kind is None
    is_zero = exception.code is None or (isinstance(exception.code, int) and exception.code == 0)
    return is_zero and not _follows_ctrl_c(exception) and not _signal_handlers(exception)


def is_stop_request(exception: BaseException) -> bool:
    """Returns ``True`` if the job was stopped from outside: by a cancellation, Ctrl-C, or a signal to shut down."""
    if not isinstance(exception, SystemExit):
        # asyncio is slow to import, and cannot have cancelled anything unless the program has imported it.
        cancelled = getattr(sys.modules.get("asyncio"), "CancelledError", KeyboardInterrupt)
        return isinstance(exception, KeyboardInterrupt | cancelled)
    return _follows_ctrl_c(exception) or any(map(_has_shutdown_signal, _signal_handlers(exception)))


def reporting_success(kind: object) -> AbstractContextManager[None]:
    """Returns the context of the report. The ``sys.exit(0)`` of a child of ``fork()`` says nothing about the job."""
    return nullcontext() if kind is None else suppress(ForkedError)


def _follows_ctrl_c(exception: BaseException) -> bool:
    cause = exception.__context__
    return cause is not None and (isinstance(cause, KeyboardInterrupt) or _follows_ctrl_c(cause))


def _signal_handlers(exception: BaseException) -> list[FrameType]:
    """Returns the frames of the signal handlers that the exception has passed through."""
    frames = (frame for frame, _ in traceback.walk_tb(exception.__traceback__))
    return [frame for caller, frame in pairwise(frames) if _handles_a_signal(frame, caller)]


def _has_shutdown_signal(handler: FrameType) -> bool:
    """Reads the signal's number from the argument before the frame. Any other number may be an exit code."""
    names, packed, _, values = inspect.getargvalues(handler)
    arguments = [values[name] for name in names[: handler.f_code.co_argcount] if name in values]
    if packed and isinstance(values.get(packed), tuple):
        arguments += values[packed]
    before_frame = takewhile(lambda value: not isinstance(value, FrameType), arguments)
    numbers = [value for value in before_frame if isinstance(value, int)]
    return bool(numbers) and numbers[-1] in _SHUTDOWN_SIGNALS


def _handles_a_signal(frame: FrameType, caller: FrameType) -> bool:
    handlers = [signal.getsignal(number) for number in signal.valid_signals()]
    if any(getattr(handler, "__code__", None) is frame.f_code for handler in handlers):
        return True
    # A handler may be wrapped, or have removed itself. Its last argument is still the frame that it has interrupted.
    values = [value[-1] if type(value) is tuple and value else value for value in frame.f_locals.values()]
    return any(value is caller for value in values)
