"""The base class of the locks: acquiring, and the lock itself as a context manager."""

from __future__ import annotations

from abc import abstractmethod
from collections.abc import Callable
from typing import TYPE_CHECKING, Any, ParamSpec, TypeVar, Unpack, cast, overload

from zkcoord import _zkcoord
from zkcoord._arguments import lock_finder
from zkcoord._arguments.acquire_options import AcquireOptions
from zkcoord._arguments.cancel import Event, wait
from zkcoord._blocking.block import Block
from zkcoord._blocking.event_loop import LoopAcquire
from zkcoord._blocking.locked import Locked
from zkcoord._interpreter import origin
from zkcoord._interpreter.bare_guards import returns_bare_guard
from zkcoord._operations.advice import LockAdvice
from zkcoord._operations.client import ClientOperations
from zkcoord._runtime import cooperative
from zkcoord._runtime.owner import running_loop
from zkcoord._runtime.spans import Subject
from zkcoord.guard import Guard

if TYPE_CHECKING:
    from asyncio import AbstractEventLoop

_P = ParamSpec("_P")
_T = TypeVar("_T")


class Lock(LockAdvice, Block[Guard]):
    """A lock for which ``with lock as guard:`` is short for ``with lock.acquire() as guard:``."""

    _client: Any
    _subject: Subject
    _capacity = 1

    def __init_subclass__(cls) -> None:
        super().__init_subclass__()
        for name in ("acquire", "try_acquire"):
            if name in vars(cls):
                setattr(cls, name, returns_bare_guard(vars(cls)[name]))

    @abstractmethod
    def acquire(self) -> Guard:
        """Acquires the lock and waits until it is granted."""

    @overload
    def locked(self, fn: Callable[_P, _T], /) -> Callable[_P, _T]: ...

    @overload
    def locked(self, **options: Unpack[AcquireOptions]) -> Locked: ...

    def locked(self, *fn: Any, **options: Unpack[AcquireOptions]) -> Any:
        """Returns a decorator for functions that hold the lock while they run.

        ``@lock.locked`` is short for ``@lock.locked()``.

        Each call acquires the lock with the ``options``, which are the arguments of :meth:`acquire`, and raises its
        errors. If the lock was lost while the function ran, the call raises :class:`~zkcoord.LockLost`.

        A generator function holds a lock that is not reentrant until it is exhausted or closed, and is not resumed
        after a loss. Any other result that is a generator or awaitable raises :class:`~zkcoord.InvalidArgument`: its
        work would run without the lock.

        A function that calls itself, or another one with the same lock, needs a :class:`~zkcoord.ReentrantMutex`. With
        a plain mutex it would wait for itself.

        In forked workers, or for a lock that depends on the arguments, use :func:`zkcoord.locked`.

        Example::

            @client.mutex("/locks/report").locked(timeout=5)
            def write_report() -> None: ...
        """
        decorator = Locked(lock_finder.fixed(self, options), options, is_reentrant=self._is_reentrant())
        return decorator(*fn) if fn else decorator

    def _is_reentrant(self) -> bool:
        return False

    def _acquire_for_block(self) -> Guard:
        return self.acquire()

    def _acquire(
        self,
        options: _zkcoord._AcquireOptions,
        timeout: float | None,
        cancel: Event | None,
        begin: Callable[[_zkcoord._AcquireOptions], _zkcoord.Op[_zkcoord.Guard]],
        permits: int = 1,
    ) -> Guard:
        in_loop = (loop := running_loop()) and self._in_loop(loop, permits)
        if in_loop and timeout != 0:
            in_loop.warn_if_blocked(self._capacity)
        if (on_queued := options.get("on_queued")) is not None:
            options["on_queued"] = cooperative.callback(on_queued)
        site, start_span = origin.call_site(), self._client._start_span
        if start_span is None:
            runner = origin.announce(site, blocks_thread=True)
            native = wait(begin(options), cancel)
        else:
            with start_span(self._subject) as span:
                runner = origin.announce(site, blocks_thread=True)
                native = wait(begin(span.watch_queue(options)), cancel)
                span.set_result(native)
        guard = Guard._of(native, self._client, runner)
        if in_loop:
            in_loop.record(guard)
        return guard

    def _try_acquire(self, operation: _zkcoord.Op[_zkcoord.Guard | None], permits: int = 1) -> Guard | None:
        start_span = self._client._start_span
        if start_span is None:
            origin.announce(origin.call_site(), blocks_thread=True)
            native = operation.wait()
        else:
            with start_span(self._subject) as span:
                origin.announce(origin.call_site(), blocks_thread=True)
                native = operation.wait()
                span.set_result(native)
        if native is None:
            return None
        guard = Guard._of(native, self._client)
        if in_loop := (loop := running_loop()) and self._in_loop(loop, permits):
            in_loop.record(guard)
        return guard

    def _in_loop(self, loop: AbstractEventLoop, permits: int) -> LoopAcquire | None:
        if self._subject[0] in ("reentrant_mutex", "read_lock"):
            return None  # neither waits for another guard of the same thread
        return LoopAcquire(loop, cast("ClientOperations", self._client)._hosts, self._subject, permits)
