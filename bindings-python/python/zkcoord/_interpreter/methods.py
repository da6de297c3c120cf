"""Adjusts how methods appear to :mod:`unittest.mock`."""

from __future__ import annotations

import inspect
import sys
from collections.abc import Callable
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
