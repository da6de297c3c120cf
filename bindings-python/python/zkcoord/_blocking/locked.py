"""The decorator for functions that hold a lock while they run."""

from __future__ import annotations

import functools
import inspect
from collections.abc import Callable, Generator
from contextlib import AbstractContextManager, ExitStack, closing
from typing import Any, ParamSpec, TypeGuard, TypeVar, cast

from zkcoord import _arguments
from zkcoord._arguments import functions, lock_finder
from zkcoord._arguments.acquire_options import AcquireOptions
from zkcoord._interpreter import origin
from zkcoord._interpreter.bare_guards import acquire_for_block
from zkcoord._operations.advice import DecoratorAdvice
from zkcoord.errors import ForkedError
from zkcoord.guard import Guard

_P = ParamSpec("_P")
_T = TypeVar("_T")

_NOT_REENTRANT = (
    "must not be a generator function with a reentrant or read/write lock, which its thread could acquire again for "
    "other work between two items; use a mutex"
)
_CONTEXT_MANAGER = "returned a context manager that has not run yet: write @contextmanager above the lock"
_AFTER_FORK = "@zkcoord.locked(lambda *args, **kwargs: zkcoord.shared_client(hosts).mutex(path))"


class Locked(DecoratorAdvice):
    """A decorator, which acquires a lock for each call of the function."""

    def __init__(
        self, find_lock: Callable[..., Any], options: AcquireOptions, *, is_reentrant: bool = False
    ) -> None:
        self._find_lock, self._options = find_lock, options
        # If the lock is known already, a generator function is refused before its first call.
        self._is_reentrant = is_reentrant

    def __call__(self, fn: Callable[_P, _T]) -> Callable[_P, _T]:
        functions.blocking_function(fn)
        # Any other function may have done its work, and its caller would not expect to keep the lock.
        generates = functions.is_generator(fn) or functions.is_generator(inspect.unwrap(fn))
        if self._is_reentrant and functions.is_generator(fn):
            raise _arguments.invalid("fn", fn, _NOT_REENTRANT)
        definition = origin.definition(fn)

        def call(*arguments: _P.args, **keywords: _P.kwargs) -> Any:  # noqa: ANN401 - the result of fn
            lock = self._find_lock(*arguments, **keywords)
            if generates and lock._is_reentrant() and functions.is_generator(fn):
                raise _arguments.invalid("fn", fn, _NOT_REENTRANT)
            with ExitStack() as held:
                outer = origin.decorated.set(definition)
                try:
                    guard: Guard = acquire_for_block(lock.acquire, self._options)
                except ForkedError as error:
                    raise lock_finder.with_advice(error, _AFTER_FORK) from None
                finally:
                    origin.decorated.reset(outer)
                # A generator shares its consumer's context, so it counts as a block of that code.
                held.enter_context(guard if generates else guard._start_function(can_stop=False))
                result = fn(*arguments, **keywords)
                if generates and not lock._is_reentrant() and _is_iterated_later(result):
                    items = _iterate(result, guard, held.pop_all())
                    next(items)  # from here on, closing or dropping it releases the lock
                    return items
                if generates and isinstance(result, AbstractContextManager):
                    raise _arguments.invalid("fn", fn, _CONTEXT_MANAGER)
                result = functions.finished(fn, result)
                guard.check()  # the function cannot find out by itself
                return result

        def generate(*arguments: _P.args, **keywords: _P.kwargs) -> Any:  # noqa: ANN401 - that of fn too
            return (yield from call(*arguments, **keywords))

        # Frameworks look at the kind of a function, so a generator function must remain one.
        return functools.wraps(fn)(generate if functions.is_generator(fn) else call)


def _is_iterated_later(result: object) -> TypeGuard[Generator[Any, Any, Any]]:
    return (
        isinstance(result, Generator)
        and not functions.is_expression(result)
        and not inspect.isawaitable(result)
    )


def _iterate(items: Generator[Any, Any, _T], guard: Guard, held: ExitStack) -> Generator[Any, Any, _T]:
    """Yields ``None``, and then does what ``yield from items`` does, but only while the lock is held."""
    with held, closing(items):
        item = None
        while True:
            try:
                resume = functools.partial(items.send, (yield item))
            except GeneratorExit:
                raise
            except BaseException as error:
                resume = functools.partial(items.throw, error)
            else:
                guard.check()
            try:
                item = resume()
            except StopIteration as end:
                guard.check()
                return cast("_T", end.value)
