"""The decorator for async functions that hold a lock while they run."""

from __future__ import annotations

import functools
import inspect
from collections.abc import AsyncGenerator, AsyncIterator, Awaitable, Callable, Coroutine
from contextlib import aclosing
from typing import Any, ParamSpec, TypeVar, overload

from zkcoord import _arguments, _work
from zkcoord._operations.acquire_options import AcquireOptions
from zkcoord._operations.advice import DecoratorAdvice
from zkcoord.aio._awaiting import Awaiting
from zkcoord.aio._work import finished
from zkcoord.aio.guard import Guard

_P = ParamSpec("_P")
_T = TypeVar("_T")


class Locked(DecoratorAdvice):
    """A decorator, which acquires a lock for each call of the function."""

    def __init__(self, acquire: Callable[..., Awaiting[Guard]], options: AcquireOptions) -> None:
        inspect.signature(acquire).bind(**options)  # refuses options that this lock does not have
        self._acquire, self._options = acquire, options

    @overload
    def __call__(self, fn: Callable[_P, Awaitable[_T]]) -> Callable[_P, Coroutine[Any, Any, _T]]: ...

    @overload
    def __call__(self, fn: Callable[_P, AsyncIterator[_T]]) -> Callable[_P, AsyncGenerator[_T, Any]]: ...

    def __call__(self, fn: Callable[..., Any]) -> Callable[..., Any]:
        if _work.is_async_generator(_arguments.function("fn", fn)):
            return self._generator(fn)
        if not _work.is_async(fn):
            raise _arguments.invalid("fn", fn, "must be an async function; use a lock of zkcoord for others")

        @functools.wraps(fn)
        async def call(*arguments: object, **keywords: object) -> object:
            guard = await self._acquire(**self._options)
            async with guard._start_function(can_stop=True), guard.cancel_on_loss():
                return await finished(fn, fn(*arguments, **keywords))

        return call

    def _generator(
        self, fn: Callable[..., AsyncGenerator[_T, Any]]
    ) -> Callable[..., AsyncGenerator[_T, Any]]:
        @functools.wraps(fn)
        async def generate(*arguments: object, **keywords: object) -> AsyncGenerator[_T, Any]:
            # A generator shares its consumer's context, so it counts as a block of that code.
            async with self._acquire(**self._options) as guard, aclosing(fn(*arguments, **keywords)) as items:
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
