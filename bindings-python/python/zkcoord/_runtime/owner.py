"""The numbers of owners that are not threads: tasks, greenlets, and calls of functions."""

from __future__ import annotations

import itertools
import sys
import threading
import weakref
from contextvars import ContextVar
from typing import TYPE_CHECKING, Any, NamedTuple

if TYPE_CHECKING:
    from asyncio import AbstractEventLoop

# Below 2^63, where the numbers of threads begin.
_numbers = itertools.count(1)
_owners: weakref.WeakKeyDictionary[object, int] = weakref.WeakKeyDictionary()


def number_of(owner: object) -> int:
    """Returns the number of a task or greenlet. Unlike its ``id()``, it is never used for another one."""
    number = _owners.get(owner)
    if number is None:
        number = _owners[owner] = next(_numbers)
    return number


def current_greenlet() -> int | None:
    """Returns the number of the greenlet that runs this code. ``None`` for a thread without greenlets."""
    if (greenlets := sys.modules.get("greenlet")) is None:
        return None
    greenlet = greenlets.getcurrent()
    # The first greenlet of a thread has no parent, and is the thread.
    return None if greenlet.parent is None else number_of(greenlet)


class _Life:
    """Exists for as long as a thread or the process does."""


class _Thread(threading.local):
    def __init__(self) -> None:
        self.life = _Life()
        self.number = number_of(self.life)


_thread = _Thread()
_process = _Life()
# The numbers of an acquirer that is not known and may still be running, and of one that has ended.
ANYBODY, NOBODY = number_of(_process), 0


def current_thread() -> int:
    """Returns the number of the greenlet that runs this code, or else one for its thread."""
    return current_greenlet() or _thread.number


def running_loop() -> AbstractEventLoop | None:
    """Returns the event loop that runs the caller."""
    # asyncio is slow to import, and runs no loop unless the program has imported it.
    get = getattr(sys.modules.get("asyncio"), "_get_running_loop", None)
    return get() if get else None


def current_task() -> int | None:
    """Returns the number of the asyncio task that runs this code."""
    task = (loop := running_loop()) and sys.modules["asyncio"].current_task(loop)
    return number_of(task) if task else None


def live_numbers() -> list[int]:
    """Returns the numbers of the threads, tasks and greenlets that have not ended."""
    # keyrefs() makes a copy, so other threads may add to the map meanwhile.
    runners = [reference() for reference in _owners.keyrefs()]
    return [_owners[runner] for runner in runners if runner is not None and not _has_ended(runner)]


def _has_ended(runner: Any) -> bool:  # noqa: ANN401 - a task, a greenlet or a _Life
    if hasattr(runner, "get_loop"):
        return bool(runner.done() or runner.get_loop().is_closed())
    return bool(getattr(runner, "dead", False))


_scopes: ContextVar[tuple[FunctionScope, ...]] = ContextVar("zkcoord functions", default=())


def enclosing_functions() -> list[int]:
    """Returns the functions and blocks that the current code is a part of, even from a child task."""
    return [scope.id for scope in _scopes.get()]


class Ownership(NamedTuple):
    """A read/write lock, and the owner that holds it for a block."""

    client: object
    path: str
    owner: int


def enclosing_owner(client: object, path: str) -> int | None:
    """Returns the owner of a read/write lock if the caller is inside a block of it, in the same thread and task."""
    for scope in _scopes.get():
        held = scope._ownership
        if (
            held
            and held.path == path
            and held.client is client
            and not scope._has_ended
            and scope._runner == _runner()
        ):
            return held.owner
    return None


def _runner() -> tuple[int, int | None]:
    """Returns the numbers of the current thread and task. A child task inherits the context, but runs concurrently."""
    return current_thread(), current_task()


class FunctionScope:
    """Marks the code of one call of a function, or of one block, for :func:`enclosing_functions`."""

    def __init__(self, ownership: Ownership | None = None) -> None:
        self.id = next(_numbers)
        self._ownership = ownership
        self._runner = ownership and _runner()
        self._has_ended = False

    def enter(self) -> None:
        """Begins the scope in the current context."""
        _scopes.set((*[scope for scope in _scopes.get() if not scope._has_ended], self))

    def exit(self) -> None:
        """Ends the scope, in every context that has inherited it."""
        self._has_ended = True
