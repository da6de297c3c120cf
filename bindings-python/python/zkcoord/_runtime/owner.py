"""The numbers of owners that are not threads: tasks, greenlets, and calls of functions."""

from __future__ import annotations

import itertools
import sys
import threading
import weakref
from contextvars import ContextVar
from functools import partial
from operator import attrgetter
from typing import TYPE_CHECKING, Any, NamedTuple

if TYPE_CHECKING:
    from asyncio import AbstractEventLoop, Task

# Below 2^63, where the numbers of threads begin.
_numbers = itertools.count(1)
# By the owner's id, because a WeakKeyDictionary is slow for something that every acquire looks up.
_owners: dict[int, tuple[int, weakref.ref[object]]] = {}


def number_of(owner: object) -> int:
    """Returns the number of a task or greenlet. Unlike its ``id()``, it is never used for another one."""
    entry = _owners.get(id(owner))
    if entry is None:
        entry = _owners[id(owner)] = next(_numbers), weakref.ref(owner, partial(_owners.pop, id(owner)))
    return entry[0]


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
    return ("greenlet" in sys.modules and current_greenlet()) or _thread.number


def running_loop() -> AbstractEventLoop | None:
    """Returns the event loop that runs the caller."""
    # asyncio is slow to import, and runs no loop unless the program has imported it.
    get = getattr(sys.modules.get("asyncio"), "_get_running_loop", None)
    return get() if get else None


def running_task() -> Task[Any] | None:
    """Returns the asyncio task that runs this code."""
    loop = running_loop()
    return None if loop is None else sys.modules["asyncio"].current_task(loop)


def current_runner() -> int:
    """Returns the number of the task that runs this code, or else that of its greenlet or thread."""
    return number_of(task) if (task := running_task()) else current_thread()


def live_numbers() -> list[int]:
    """Returns the numbers of the threads, tasks and greenlets that have not ended."""
    # Copy first, because other threads may add to the map meanwhile.
    runners = [(number, reference()) for number, reference in _owners.copy().values()]
    return [number for number, runner in runners if runner is not None and not _has_ended(runner)]


def _has_ended(runner: Any) -> bool:  # noqa: ANN401 - a task, a greenlet or a _Life
    if hasattr(runner, "get_loop"):
        return bool(runner.done() or runner.get_loop().is_closed())
    return bool(getattr(runner, "dead", False))


_scopes: ContextVar[tuple[FunctionScope, ...]] = ContextVar("zkcoord functions", default=())

# Returns the functions and blocks that the current code is a part of, even from a child task.
enclosing_functions = _scopes.get


class Ownership(NamedTuple):
    """A read/write lock, and the owner that holds it for a block."""

    client: object
    path: str
    owner: int
    # The numbers of the thread and the task in the block.
    runner: tuple[int, int]


def enclosing_owner(client: object, path: str) -> int | None:
    """Returns the owner of a read/write lock if the caller is inside a block of it, in the same thread and task."""
    for scope in _scopes.get():
        held = scope.ownership
        if (
            held
            and held.path == path
            and held.client is client
            and not scope.has_ended
            # A child task inherits the context, but runs concurrently.
            and held.runner == (current_thread(), current_runner())
        ):
            return held.owner
    return None


class FunctionScope(int):
    """The id of one call of a function, or of one block, by which :func:`enclosing_functions` knows its code."""

    ownership: Ownership | None = None
    # Setting this ends the scope in every context that has inherited it.
    has_ended = False

    def enter(self) -> None:
        """Begins the scope in the current context."""
        _scopes.set((*itertools.filterfalse(_has_scope_ended, _scopes.get()), self))


_has_scope_ended = attrgetter("has_ended")


def new_scope() -> FunctionScope:
    """Returns a scope that has not been entered."""
    return FunctionScope(next(_numbers))
