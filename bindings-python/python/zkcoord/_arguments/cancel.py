"""The argument ``cancel`` of the blocking calls that wait for other clients."""

from __future__ import annotations

from collections.abc import Callable
from typing import Protocol, TypeVar

from zkcoord import _arguments, _zkcoord
from zkcoord.errors import Cancelled

_T = TypeVar("_T")


class Event(Protocol):
    """A :class:`threading.Event`, a guard's ``lost``, or anything else with ``is_set``."""

    def is_set(self) -> bool:
        """Returns ``True`` once the wait is to end."""
        ...


def wait(
    operation: _zkcoord.Op[_T], cancel: Event | None, give_back: Callable[[_T], object] | None = None
) -> _T:
    """Waits for an operation, and raises ``Cancelled`` if ``cancel`` is set before it has returned.

    A result that comes too late is passed to ``give_back``, or else dropped, which releases a lock.
    """
    if cancel is None:
        return operation.wait()
    if not callable(getattr(cancel, "is_set", None)):
        raise _arguments.invalid(
            "cancel", cancel, "must be an event, such as guard.lost or a threading.Event"
        )
    if not cancel.is_set():
        result = operation.wait(cancel.is_set)
        if not cancel.is_set():
            return result
        if give_back is not None:
            give_back(result)
        del result  # the traceback keeps this frame
    raise Cancelled("cancelled by the caller")
