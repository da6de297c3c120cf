"""Adjusts how methods appear in error messages and to :mod:`unittest.mock`."""

from __future__ import annotations

import inspect
import sys
from collections.abc import Callable
from types import FunctionType
from typing import TypeVar

_Function = TypeVar("_Function", bound=Callable[..., object])


def coroutine_function(fn: _Function) -> _Function:
    """Marks a callable that returns a coroutine, so that :mod:`unittest.mock` gives it an ``AsyncMock``."""
    if sys.version_info >= (3, 12):
        inspect.markcoroutinefunction(fn)
    else:
        import asyncio  # slow to import, and blocking programs never get here

        vars(fn)["_is_coroutine"] = vars(asyncio.coroutines)["_is_coroutine"]
    return fn


class PassesForFunction:
    """The base of a descriptor around a method, because mock's autospec takes it straight from the class's dict."""

    _method: Callable[..., object]

    @property  # type: ignore[misc]
    def __class__(self) -> type:  # pyright: ignore[reportIncompatibleMethodOverride]
        return self._method.__class__

    def __getattr__(self, name: str) -> object:
        return getattr(self._method, name)

    def __call__(self, *args: object, **kwargs: object) -> object:
        return self._method(*args, **kwargs)


def adopt_methods(cls: type) -> None:
    """Gives a public class copies of the methods of its private bases, so that errors name it."""
    definers = {name: each for each in reversed(cls.__mro__) for name in vars(each) if name[0] != "_"}
    for name, definer in definers.items():
        method = vars(definer)[name]
        if "._" in definer.__module__ and isinstance(method, FunctionType):
            copy = FunctionType(
                method.__code__, method.__globals__, name, method.__defaults__, method.__closure__
            )
            copy.__kwdefaults__ = method.__kwdefaults__
            copy.__annotations__ = method.__annotations__
            copy.__doc__ = method.__doc__
            copy.__qualname__ = f"{cls.__name__}.{name}"
            setattr(cls, name, copy)
