"""The base class of the asynchronous iterators that follow a value on the servers."""

from __future__ import annotations

from datetime import timedelta
from typing import Self, TypeVar

from zkcoord._operations.watch import WatchOperations
from zkcoord.aio._bridge import result_of
from zkcoord.errors import Cancelled

_T = TypeVar("_T")


class Watch(WatchOperations[_T]):
    """An asynchronous iterator that waits for the next value, and ends when it is closed."""

    def __aiter__(self) -> Self:
        return self

    async def __anext__(self) -> _T:
        try:
            return await self.next()
        except Cancelled:
            raise StopAsyncIteration from None

    async def next(self, timeout: float | timedelta | None = None) -> _T:
        """Returns the next value, as iterating does, but with a timeout. As :meth:`zkcoord.CounterWatch.next`."""
        with self._next(timeout) as operation:
            return await result_of(operation)

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        self.close()
