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


def ends_bare_guard(method: _Method) -> _Method:
    """Decorates a special method of a guard, so that the guard is not bare once ``with`` has loaded that method.

    Python 3.14 loads ``__exit__`` first, and earlier versions ``__enter__``.
    """
    return cast("_Method", _EndsBare(method, None))


def ends_bare_turn(method: _Method) -> _Method:
    """Does the same for an object that has a ``guard``."""
    return cast("_Method", _EndsBare(method, "guard"))


class _EndsBare(property, PassesForFunction):
    """Clears the flag, and then loads the method. A ``__get__`` in Python would run the pending handlers first."""

    def __init__(self, method: Callable[..., object], attribute: str | None) -> None:
        self._method = method
        self._attribute = attribute

    def __set_name__(self, owner: type, name: str) -> None:
        cleared, plain = f"_cleared_{name.strip('_')}", f"_plain_{name.strip('_')}"
        setattr(owner, cleared, property(functools.partial(_zkcoord.clear_is_bare, self._attribute)))
        setattr(owner, plain, self._method)
        super().__init__(operator.attrgetter(f"{cleared}.{plain}"))
