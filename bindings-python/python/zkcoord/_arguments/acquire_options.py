"""The options with which every kind of lock is acquired."""

from __future__ import annotations

from collections.abc import Callable
from datetime import timedelta
from typing import TypedDict

from zkcoord import _arguments, _zkcoord
from zkcoord._arguments import functions
from zkcoord._arguments.cancel import Event


class AcquireOptions(TypedDict, total=False):
    """The arguments of ``acquire()``, for decorators."""

    timeout: float | timedelta | None
    max_hold: float | timedelta | None
    max_waiters: int | None
    on_queued: Callable[[int], object] | None
    cancel: Event | None  # of the blocking API
    permits: int  # of semaphores


def checked(
    max_hold: float | timedelta | None, max_waiters: int | None, on_queued: Callable[[int], object] | None
) -> _zkcoord._AcquireOptions:
    """Returns the options as the native module takes them."""
    options: _zkcoord._AcquireOptions = {}
    if max_hold is not None:
        options["max_hold"] = _arguments.seconds("max_hold", max_hold)
    if max_waiters is not None:
        options["max_waiters"] = _arguments.count("max_waiters", max_waiters)
    if on_queued is not None:
        options["on_queued"] = functions.callback("on_queued", on_queued)
    return options
