"""Keeps the exception of a signal handler from skipping the end of a ``with`` block."""

from __future__ import annotations

import threading
from collections.abc import Callable
from functools import partial
from typing import TypeVar, cast

from zkcoord import _zkcoord
from zkcoord._interpreter.methods import PassesForFunction

_Exit = TypeVar("_Exit", bound=Callable[..., object])


def after_signals(method: _Exit) -> _Exit:
    """Decorates an ``__exit__`` so that it runs even if a signal has arrived during the block's last statement.

    CPython would run the handler on entering the method, and an exception from it would skip the release.
    """
    return cast("_Exit", _AfterSignals(method))


class _AfterSignals(PassesForFunction):
    def __init__(self, method: Callable[..., object]) -> None:
        self._method = method

    def __get__(self, owner: object, kind: type) -> object:
        bound = self._method.__get__(owner, kind)
        # Other threads run no handlers, and may be ended at exit, which must not unwind native code.
        if owner is None or threading.get_ident() != threading.main_thread().ident:
            return bound
        return partial(_zkcoord.exit_block, bound)
