"""Warns when a blocking acquire is about to freeze its event loop.

That happens if another task of the loop holds the lock: it cannot release it while the loop's thread waits. A blocking
call on that thread is not warned of as such, because every cell of a notebook makes its calls there.
"""

from __future__ import annotations

import re
import sys
import weakref
from typing import TYPE_CHECKING, NamedTuple, TypeAlias

from zkcoord._interpreter.stack import warn_once
from zkcoord._runtime.spans import Subject
from zkcoord.guard import Guard

if TYPE_CHECKING:
    from asyncio import AbstractEventLoop, Task

# The loop's id, the servers and the path. Not the client, because each task may have connected by itself.
_Key: TypeAlias = tuple[int, str, str]


class _Holder(NamedTuple):
    guard: weakref.ref[Guard]
    task: weakref.ref[Task[object]]
    permits: int

    def is_active(self) -> bool:
        guard, task = self.guard(), self.task()
        # A task that has ended may have left its guard to a thread, which can release it.
        if guard is None or guard._released or task is None or task.done():
            return False
        return guard._native.peek_held()


_holders: dict[_Key, list[_Holder]] = {}


class LoopAcquire:
    """A blocking acquire on the thread of an event loop."""

    def __init__(self, loop: AbstractEventLoop, hosts: str, subject: Subject, permits: int) -> None:
        kind, _, path = subject
        paths = re.split(", (?=/)", path) if kind == "multi_mutex" else [path]
        self._keys = [(id(loop), hosts, each) for each in paths]
        self._task: Task[object] | None = sys.modules["asyncio"].current_task(loop)
        self._permits = permits

    def warn_if_blocked(self, capacity: int) -> None:
        """Warns if the loop's other tasks leave too few of the lock's ``capacity`` permits. A mutex has one."""
        for key in self._keys:
            holders = _active_holders(key)
            is_full = sum(holder.permits for holder in holders) + self._permits > capacity
            if is_full and any(holder.task() is not self._task for holder in holders):
                warn_once(
                    f"lock {key[2]} is held by another task of this event loop, which cannot release it while this "
                    "call blocks the loop; use zkcoord.aio in an `async def`"
                )

    def record(self, guard: Guard) -> None:
        """Notes that the current task holds the lock."""
        if self._task is None:
            return
        keys, holders = self._keys, _holders  # a guard may outlive this module's globals

        def forget(_: object) -> None:
            for key in keys:
                if all(holder.guard() is None for holder in holders.get(key, ())):
                    holders.pop(key, None)

        new = _Holder(weakref.ref(guard, forget), weakref.ref(self._task), self._permits)
        for key in keys:
            holders[key] = [*_active_holders(key), new]


def _active_holders(key: _Key) -> list[_Holder]:
    return [holder for holder in _holders.get(key, ()) if holder.is_active()]
