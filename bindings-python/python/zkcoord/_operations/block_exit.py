"""The error handling at the end of a ``with`` or ``async with`` block."""

from __future__ import annotations

import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from functools import partial
from typing import TypeVar, cast

from zkcoord import _zkcoord
from zkcoord.errors import ForkedError, ZkcoordError

_Exit = TypeVar("_Exit", bound=Callable[..., object])

# Seconds that the end of a block waits for the servers. During an outage, the exception of the block must not be held
# back for longer.
EXIT_TIMEOUT = 2.0


@contextmanager
def exiting_block(raised: object, *expected: type[ZkcoordError]) -> Iterator[None]:
    """Runs the cleanup of a block, in a ``with`` statement around it.

    It suppresses the ``expected`` errors, the error of a child of ``fork()`` that must not touch the objects of its
    parent, and every error of zkcoord if the block has ``raised`` an exception, which is more informative.
    """
    try:
        yield
    except ZkcoordError as error:
        if raised is None and not isinstance(error, (ForkedError, *expected)):
            raise


def after_signals(method: _Exit) -> _Exit:
    """Decorates an ``__exit__`` so that it runs even if a signal has arrived during the block's last statement.

    CPython would run the handler on entering the method, and an exception from it would skip the release.
    """
    return cast("_Exit", _AfterSignals(method))


class _AfterSignals:
    def __init__(self, method: Callable[..., object]) -> None:
        self._method = method

    def __get__(self, owner: object, kind: type) -> object:
        bound = self._method.__get__(owner, kind)
        # Other threads run no handlers, and may be ended at exit, which must not unwind native code.
        if owner is None or threading.get_ident() != threading.main_thread().ident:
            return bound
        return partial(_zkcoord.exit_block, bound)

    # The rest makes this pass for the function, because mock's autospec takes it straight from the class's __dict__.
    @property  # type: ignore[misc]
    def __class__(self) -> type:  # pyright: ignore[reportIncompatibleMethodOverride]
        return type(self._method)

    def __getattr__(self, name: str) -> object:
        return getattr(self._method, name)

    def __call__(self, *args: object, **kwargs: object) -> object:
        return self._method(*args, **kwargs)
