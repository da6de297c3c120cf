"""Keeps a thread from re-entering a lock that it holds for another request.

A reentrant mutex belongs to a thread. A pool or an event loop may leave one request inside its block and start the
next, which would then be granted the same lock. Two signs tell real nesting from that, and either is enough:

1. The :mod:`contextvars` context is the one that acquired the lock, or a later copy of it. Each request has its own.
2. A function that was running at the acquire has moved on to another line. A pool or an event loop starts every
   request from the same line.
"""

from __future__ import annotations

import weakref
from contextvars import ContextVar
from typing import NamedTuple, TypeAlias

from zkcoord._interpreter.stack import Lines, current_lines
from zkcoord._runtime.owner import current_thread
from zkcoord._runtime.spans import Subject
from zkcoord.errors import WouldDeadlock
from zkcoord.guard import Guard

# The owner, client, path and token, which all guards of one grant share.
_Grant: TypeAlias = tuple[int, int, str, int]
# The number of frames from a helper of admit up to the method that acquires.
_ACQUIRE_DEPTH = 2


class _Holder(NamedTuple):
    guard: weakref.ref[Guard]
    lines: Lines

    def is_active(self) -> bool:
        guard = self.guard()
        return guard is not None and not guard._released

    def has_moved_on(self) -> bool:
        lines = current_lines(_ACQUIRE_DEPTH)
        return any(self.lines.get(frame, line) != line for frame, line in lines.items())


_holders: dict[_Grant, _Holder] = {}
_acquired: ContextVar[tuple[_Grant, ...]] = ContextVar("zkcoord grants", default=())


def admit(guard: Guard, subject: Subject) -> bool:
    """Records a new guard of a reentrant mutex. If another request holds it, releases it and returns ``False``."""
    grant = current_thread(), id(guard._client), subject[2], guard.token
    holder = _holders.get(grant)
    if holder is None or not holder.is_active():
        _record(grant, guard)
    elif grant not in _acquired.get() and not holder.has_moved_on():
        guard.release()
        return False
    return True


def held_for_another_request(subject: Subject) -> WouldDeadlock:
    """Returns the error for a guard that :func:`admit` has refused."""
    return WouldDeadlock(
        f"lock {subject[2]}: this thread already holds it for another request or task, and a reentrant mutex "
        "belongs to its thread; acquire and release it within one plain function, such as the route, or use a plain "
        "mutex, or zkcoord.aio in an `async def` dependency or task"
    )


def _record(grant: _Grant, guard: Guard) -> None:
    forget = _holders.pop  # a guard may outlive this module's globals
    lines = current_lines(_ACQUIRE_DEPTH)
    _holders[grant] = _Holder(weakref.ref(guard, lambda _: forget(grant, None)), lines)
    acquired = _acquired.get()
    # Pruned only at powers of two, because a thread may hold thousands of locks.
    if len(acquired).bit_count() == 1:
        acquired = tuple(filter(_holders.__contains__, acquired))
    _acquired.set((*acquired, grant))
