"""The resources that blocks have entered, for objects that are entered in place of what they acquire.

A ``with`` statement loads ``__exit__`` before it calls ``__enter__``, and so do the exit stacks of :mod:`contextlib`.
So each statement gets an :class:`Exit` of its own, which keeps what the statement enters, and releases that and nothing
else. It does not matter which thread or task leaves the block: frameworks enter and leave a generator on different
threads.
"""

from __future__ import annotations

import threading
import weakref
from collections.abc import Callable
from types import MethodType
from typing import Any, Concatenate, ParamSpec, TypeVar, cast

_Resource = TypeVar("_Resource")
_Owner = TypeVar("_Owner")
_Exception = ParamSpec("_Exception")
_T = TypeVar("_T")


class Exit:
    """The ``__exit__`` or ``__aexit__`` that one ``with`` statement has loaded."""

    def __init__(self, leave: Callable[..., object], owner: object) -> None:
        self._leave = leave
        self.owner = owner
        self.resource: Any = None

    def __call__(self, owner: object, *exception: object) -> object:
        # A program that calls __exit__ by itself has not loaded it for the next __enter__.
        _latest.exit = None
        return self._leave(owner, self, *exception)


class _OwnExit:
    """Makes an :class:`Exit` whenever it is loaded from an object or, by exit stacks, from its class."""

    def __init__(self, leave: Callable[..., object]) -> None:
        self._leave = leave

    def __get__(self, owner: object, _: type) -> Callable[..., object]:
        loaded = Exit(self._leave, owner)
        _latest.exit = weakref.ref(loaded)
        if owner is not None:
            return MethodType(loaded, owner)
        # Keeps the marks of decorators.
        vars(loaded).update(vars(self))
        return loaded


class _Latest(threading.local):
    """The exit that the current thread has loaded last, until it is entered or dropped."""

    exit: weakref.ref[Exit] | None = None


_latest = _Latest()


def own_exit(
    leave: Callable[Concatenate[_Owner, Exit, _Exception], _T],
) -> Callable[Concatenate[_Owner, _Exception], _T]:
    """Decorates an ``__exit__`` or ``__aexit__`` that gets the :class:`Exit` of its ``with`` statement, too."""
    return cast("Callable[Concatenate[_Owner, _Exception], _T]", _OwnExit(leave))


def loaded_exit(owner: object) -> Exit | None:
    """Returns the exit of the statement that calls ``__enter__``, or ``None`` if the program calls it by itself."""
    latest, _latest.exit = _latest.exit, None
    loaded = latest and latest()
    return loaded if loaded and loaded.owner in (None, owner) else None


class Entered(dict[object, list[_Resource]]):
    """The resources that an object has entered.

    The items are those of callers without a statement, by the thread or task that has called ``__enter__``.
    """

    def add(self, resource: _Resource, own: Exit | None, find_caller: Callable[[], object]) -> None:
        """Keeps the resource until the block is left."""
        if own is None:
            self.setdefault(find_caller(), []).append(resource)
        else:
            own.resource = resource

    def leave(self, own: Exit, find_caller: Callable[[], object]) -> _Resource:
        """Returns what the block that is being left has entered, and removes it."""
        resource: _Resource | None = own.resource
        if resource is not None:
            own.resource = None
            return resource
        caller, callers = find_caller(), list(self)
        if caller not in callers and len(callers) == 1:
            (caller,) = callers
        resources = self.get(caller)
        if not resources:
            raise RuntimeError("the caller is in no block; use acquire() to leave on another thread or task")
        resource = resources.pop()
        if not resources:
            del self[caller]
        return resource
