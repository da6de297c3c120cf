"""Objects that are entered in place of what they acquire, for asyncio."""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Coroutine
from typing import Any, Generic, TypeVar

from zkcoord._interpreter.entered import Entered, Exit, loaded_exit, own_exit
from zkcoord._interpreter.methods import coroutine_function
from zkcoord.aio._awaiting import AsyncContextManager, Awaiting
from zkcoord.aio._owner import current_task

_Resource = TypeVar("_Resource", bound=AsyncContextManager)


class Block(ABC, Generic[_Resource]):
    """An object for which ``async with thing as resource:`` acquires the resource."""

    def __init__(self) -> None:
        self._entered: Entered[_Resource] = Entered()

    @abstractmethod
    def _acquire_for_block(self) -> Awaiting[_Resource]:
        """Returns what the block enters."""

    @coroutine_function
    def __aenter__(self) -> Coroutine[Any, Any, _Resource]:
        # Not in the coroutine, which may run in another task and after other blocks were entered.
        return self._enter(loaded_exit(self))

    async def _enter(self, own: Exit | None) -> _Resource:
        resource = await (await self._acquire_for_block()).__aenter__()
        self._entered.add(resource, own, current_task)
        return resource

    @coroutine_function
    @own_exit
    async def __aexit__(self, own: Exit, *exception: object) -> None:  # noqa: PYI036 - callers do not pass `own`
        await self._entered.leave(own, current_task).__aexit__(*exception)
