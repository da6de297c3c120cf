"""The base class of the locks for asyncio: acquiring, and the lock itself as a context manager."""

from __future__ import annotations

from abc import abstractmethod
from collections.abc import AsyncGenerator, AsyncIterator, Awaitable, Callable, Coroutine
from typing import Any, ParamSpec, TypeAlias, TypeVar, Unpack, overload

from zkcoord import _zkcoord
from zkcoord._arguments import lock_finder
from zkcoord._arguments.acquire_options import AcquireOptions
from zkcoord._interpreter import origin
from zkcoord._operations.advice import LockAdvice
from zkcoord._runtime.owner import ANYBODY, number_of, running_task
from zkcoord._runtime.spans import Subject
from zkcoord.aio._awaiting import Awaiting, is_own_task
from zkcoord.aio._block import Block
from zkcoord.aio._bridge import in_loop, result_of
from zkcoord.aio._locked import Locked
from zkcoord.aio._owner import current_task
from zkcoord.aio.guard import Guard

_P = ParamSpec("_P")
_T = TypeVar("_T")
# Starts an acquire with these options, for the task with this number.
_Begin: TypeAlias = "Callable[[_zkcoord._AcquireOptions, int], _zkcoord.Op[_zkcoord.Guard]]"


class Lock(LockAdvice, Block[Guard]):
    """A lock for which ``async with lock as guard:`` is short for ``async with lock.acquire() as guard:``."""

    _client: Any
    _subject: Subject

    @abstractmethod
    def acquire(self) -> Awaiting[Guard]:
        """Acquires the lock and waits until it is granted."""

    @abstractmethod
    async def try_acquire(self) -> Guard | None:
        """Acquires the lock if it is free."""

    @overload
    def locked(self, fn: Callable[_P, Awaitable[_T]], /) -> Callable[_P, Coroutine[Any, Any, _T]]: ...

    @overload
    def locked(self, fn: Callable[_P, AsyncIterator[_T]], /) -> Callable[_P, AsyncGenerator[_T, Any]]: ...

    @overload
    def locked(self, **options: Unpack[AcquireOptions]) -> Locked: ...

    def locked(self, *fn: Any, **options: Unpack[AcquireOptions]) -> Any:
        """Returns a decorator for async functions that hold the lock while they run. As :meth:`zkcoord.Mutex.locked`.

        If the lock is lost, the function is cancelled, and the call raises :class:`~zkcoord.LockLost`. An async
        generator function holds the lock until its generator is exhausted or closed.

        Example::

            @client.mutex("/locks/report").locked(timeout=5)
            async def write_report() -> None: ...
        """
        decorator = Locked(lock_finder.fixed(self, options), options)
        return decorator(*fn) if fn else decorator

    def _acquire_for_block(self) -> Awaiting[Guard]:
        return self.acquire()

    def _acquire(self, options: _zkcoord._AcquireOptions, begin: _Begin) -> Awaiting[Guard]:
        """Returns a coroutine in which the awaiting task calls ``begin``, because that task becomes the owner."""
        creator = number_of(task) if (task := running_task()) else ANYBODY
        # Take the site now, because `wait_for` may run the coroutine in a task that has no frame of the program.
        return Awaiting(self._wait_for_lock(options, begin, creator, origin.call_site()))

    async def _wait_for_lock(
        self, options: _zkcoord._AcquireOptions, begin: _Begin, creator: int, site: str
    ) -> Guard:
        if (on_queued := options.get("on_queued")) is not None:
            options["on_queued"] = in_loop(on_queued)
        task, start_span = current_task(), self._client._start_span
        owner, ends_now = origin.announce(site, False, task), is_own_task(task)
        del task  # it would form a cycle with the traceback of its error
        if start_span is None:
            native = await result_of(begin(options, owner))
        else:
            with start_span(self._subject) as span:
                origin.announce(site, False)  # again, because starting a span runs the program's code
                native = await result_of(begin(span.watch_queue(options), owner))
                span.set_result(native)
        if ends_now:  # as under asyncio.wait_for
            return Guard._of(native, self._client, creator)
        guard = Guard._of(native, self._client, owner)
        guard._is_bare = True
        return guard

    async def _try_acquire(self, operation: _zkcoord.Op[_zkcoord.Guard | None]) -> Guard | None:
        start_span = self._client._start_span
        if start_span is None:
            origin.announce(origin.call_site(), blocks_thread=False)
            native = await result_of(operation)
        else:
            with start_span(self._subject) as span:
                origin.announce(origin.call_site(), blocks_thread=False)
                native = await result_of(operation)
                span.set_result(native)
        if native is None:
            return None
        guard = Guard._of(native, self._client)
        if is_own_task(current_task(), self.try_acquire):
            native.name_acquirer(ANYBODY)
        else:
            guard._is_bare = True
        return guard
