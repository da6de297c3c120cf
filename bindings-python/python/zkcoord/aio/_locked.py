"""The decorator for async functions that hold a lock while they run."""

from __future__ import annotations

import functools
from collections.abc import AsyncGenerator, AsyncIterator, Awaitable, Callable, Coroutine
from contextlib import aclosing
from typing import Any, ParamSpec, TypeVar, overload

from zkcoord import _arguments
from zkcoord._arguments import functions, lock_finder
from zkcoord._arguments.acquire_options import AcquireOptions
from zkcoord._interpreter import origin
from zkcoord._operations.advice import DecoratorAdvice
from zkcoord.aio._awaiting import Awaiting
from zkcoord.aio._work import finished
from zkcoord.aio.cancel_on_loss import CancelOnLoss
from zkcoord.aio.guard import Guard
from zkcoord.errors import ForkedError

_P = ParamSpec("_P")
_T = TypeVar("_T")

_AFTER_FORK = "@zkcoord.aio.locked(lambda *args, **kwargs: worker_client.mutex(path))"


class Locked(DecoratorAdvice):
    """A decorator, which acquires a lock for each call of the function."""

    def __init__(self, find_lock: Callable[..., Any], options: AcquireOptions) -> None:
        self._find_lock, self._options = find_lock, options

    @overload
    def __call__(self, fn: Callable[_P, Awaitable[_T]]) -> Callable[_P, Coroutine[Any, Any, _T]]: ...

    @overload
    def __call__(self, fn: Callable[_P, AsyncIterator[_T]]) -> Callable[_P, AsyncGenerator[_T, Any]]: ...

    def __call__(self, fn: Callable[..., Any]) -> Callable[..., Any]:
        if functions.is_async_generator(_arguments.function("fn", fn)):
            return self._generator(fn)
        if not functions.is_async(fn):
            raise _arguments.invalid("fn", fn, "must be an async function; use a lock of zkcoord for others")
        definition = origin.definition(fn)

        @functools.wraps(fn)
        async def call(*arguments: object, **keywords: object) -> object:
            guard = await self._acquire(definition, *arguments, **keywords)
            async with guard._start_function(can_stop=True), CancelOnLoss(guard._native, has_guard=False):
                return await finished(fn, fn(*arguments, **keywords))

        return call

    async def _acquire(self, definition: str, /, *arguments: object, **keywords: object) -> Guard:
        lock = self._find_lock(*arguments, **keywords)
        try:
            guard: Guard = await self._begin(lock, definition)
        except ForkedError as error:
            raise lock_finder.with_advice(error, _AFTER_FORK) from None
        guard._is_bare = False
        return guard

    def _begin(self, lock: Any, definition: str) -> Any:  # noqa: ANN401 - any lock, and its acquire
        # Reset it before the wait, because a coroutine that is dropped may end in another context.
        outer = origin.decorated.set(definition)
        try:
            return lock.acquire(**self._options)
        finally:
            origin.decorated.reset(outer)

    def _generator(
        self, fn: Callable[..., AsyncGenerator[_T, Any]]
    ) -> Callable[..., AsyncGenerator[_T, Any]]:
        definition = origin.definition(fn)

        @functools.wraps(fn)
        async def generate(*arguments: object, **keywords: object) -> AsyncGenerator[_T, Any]:
            # A generator shares its consumer's context, so it counts as a block of that code.
            async with (
                Awaiting(self._acquire(definition, *arguments, **keywords)) as guard,
                aclosing(fn(*arguments, **keywords)) as items,
            ):
                resume: Callable[[], Awaitable[_T]] = functools.partial(items.asend, None)
                while True:
                    # Not around the yield, where a loss would cancel the code of the caller.
                    async with guard.cancel_on_loss():
                        try:
                            item = await resume()
                        except StopAsyncIteration:
                            return
                    try:
                        resume = functools.partial(items.asend, (yield item))
                    except GeneratorExit:
                        raise
                    except BaseException as error:
                        resume = functools.partial(items.athrow, error)

        return generate
