"""Keeps passwords and keys out of tracebacks, whose local variables error trackers record."""

from __future__ import annotations

import functools
import traceback
from collections.abc import Callable
from contextlib import suppress
from typing import ParamSpec, TypeVar

_P = ParamSpec("_P")
_T = TypeVar("_T")


def takes_secrets(fn: Callable[_P, _T]) -> Callable[_P, _T]:
    """Decorates a function so that its exceptions carry no variables of its frame, or of zkcoord's frames below it.

    All variables are removed, because a secret may have been passed in the place of another argument.
    """

    @functools.wraps(fn)
    def call(*arguments: _P.args, **keywords: _P.kwargs) -> _T:
        try:
            return fn(*arguments, **keywords)
        except BaseException as error:
            del arguments, keywords
            _clear_own_frames(error)
            raise

    return call


def _clear_own_frames(error: BaseException) -> None:
    for frame, _ in traceback.walk_tb(error.__traceback__):
        # Other frames stay as they are: success.py reads the arguments of a signal handler.
        if str(frame.f_globals.get("__name__")).partition(".")[0] == "zkcoord":
            with suppress(RuntimeError):  # the decorator's frame is still running
                frame.clear()
            # Before Python 3.13, this also empties the copy of the variables that a debugger has made.
            _ = frame.f_locals
