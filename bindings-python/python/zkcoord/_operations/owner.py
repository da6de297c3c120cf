"""The numbers of owners that are not threads: tasks, greenlets, and calls of functions."""

from __future__ import annotations

import itertools
import sys
import weakref
from contextvars import ContextVar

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


# The functions that the current code is a part of, even from a child task. Its ``close()`` must not wait for them.
enclosing_functions: ContextVar[tuple[int, ...]] = ContextVar("zkcoord functions", default=())


class FunctionScope:
    """Marks the code of one call of a function in ``enclosing_functions``."""

    def __init__(self) -> None:
        self.owner = next(_numbers)

    def enter(self) -> None:
        """Begins the scope in the current context."""
        enclosing_functions.set((*enclosing_functions.get(), self.owner))

    def exit(self) -> None:
        """Ends the scope. Unlike ``ContextVar.reset``, it works in another context, as at the end of a fixture."""
        enclosing_functions.set(tuple(owner for owner in enclosing_functions.get() if owner != self.owner))
