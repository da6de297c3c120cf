"""Tells a *bare* guard, which the program has received and not entered, from one that an exception has left behind.

Garbage collection keeps the lock of the first, and must release that of the second. A signal handler may raise at
almost any moment. So ``_is_bare`` is set in the last step of an acquire and cleared in the first step of a ``with``
statement, and no handler runs in between.
"""

from __future__ import annotations

import functools
import operator
from collections.abc import Callable, Mapping
from typing import Any, TypeVar, cast

from zkcoord import _zkcoord
from zkcoord._interpreter.methods import PassesForFunction

_Method = TypeVar("_Method", bound=Callable[..., Any])


def returns_bare_guard(acquire: _Method) -> _Method:
    """Decorates a blocking method that returns a guard or ``None``. It must be the outermost decorator."""

    @functools.wraps(acquire)
    def call(*arguments: object, **keywords: object) -> object:
        guard = acquire(*arguments, **keywords)
        if guard is not None:
            guard._is_bare = True
        return guard

    return cast("_Method", call)


def acquire_for_block(acquire: Callable[..., Any], options: Mapping[str, object]) -> Any:  # noqa: ANN401 - a guard
    """Returns ``acquire(**options)`` as a guard that is not bare."""
    # Handlers run at the end of a call with `**`, which would drop a bare guard, but not after unpacking.
    [guard] = map(operator.call, [functools.partial(acquire, **options)])
    guard._is_bare = False
    return guard


def enters_guard(method: _Method) -> _Method:
    """Decorates a guard's ``__enter__`` or ``__aenter__``, so that the guard is not bare once that is loaded."""
    return cast("_Method", _Enter(method, None))


def enters_turn(method: _Method) -> _Method:
    """Does the same for an object that has a ``guard``."""
    return cast("_Method", _Enter(method, "guard"))


class _Enter(_zkcoord.Enter, PassesForFunction):
    def __init__(self, method: Callable[..., object], _: str | None) -> None:
        self._method = method
