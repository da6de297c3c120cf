"""Objects that are entered in place of what they acquire."""

from __future__ import annotations

import threading
from abc import ABC, abstractmethod
from typing import Generic, Protocol, Self, TypeVar

from zkcoord._interpreter.entered import Entered, Exit, loaded_exit, own_exit
from zkcoord._interpreter.signals import after_signals


class _ContextManager(Protocol):
    def __enter__(self) -> Self: ...

    def __exit__(self, kind: object, exception: object = None, /, *_: object) -> None: ...


_Resource = TypeVar("_Resource", bound=_ContextManager)


class Block(ABC, Generic[_Resource]):
    """An object for which ``with thing as resource:`` acquires the resource. Several threads may be in such blocks."""

    def __init__(self) -> None:
        self._entered: Entered[_Resource] = Entered()

    @abstractmethod
    def _acquire_for_block(self) -> _Resource:
        """Returns what the block enters."""

    def __enter__(self) -> _Resource:
        own = loaded_exit(self)
        resource = self._acquire_for_block().__enter__()
        self._entered.add(resource, own, threading.get_ident)
        return resource

    @after_signals
    @own_exit
    def __exit__(self, own: Exit, *exception: object) -> None:  # noqa: PYI036 - callers do not pass `own`
        self._entered.leave(own, threading.get_ident).__exit__(*exception)
