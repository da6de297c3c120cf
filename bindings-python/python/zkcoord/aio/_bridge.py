"""The bridge between operations of the native module and the event loop.

1. An operation is started with the completion queue of the running loop and a number, under which a future is kept.
2. The native module works on a thread of its own. When the operation is done, it pushes the number to the queue, which
   makes a pipe readable that the loop watches. That takes no GIL, and all completions that arrive while the loop is
   busy are delivered by one wake-up. If the loop cannot watch a pipe, as by default on Windows, a thread does.
3. The loop resolves the futures, and the task that awaits one takes the result from its operation.
4. A result that no task takes is dropped, and a lock in it is released: if the task was cancelled at the moment of the
   grant, or if the loop was closed.
5. A result that is known at once, such as a limiter's refusal, skips the queue, so the task is not suspended. It does
   go through the queue if earlier results wait there, or if the loop has not had its turn for a millisecond.
"""

from __future__ import annotations

import asyncio
import contextvars
import itertools
import selectors
import threading
import weakref
from collections.abc import Callable
from functools import partial
from typing import ParamSpec, TypeVar

from zkcoord import _zkcoord
from zkcoord.errors import ClosedError, ZkcoordError

_T = TypeVar("_T")
_P = ParamSpec("_P")

# The number of completions delivered in one iteration of the loop, so that other callbacks get their turn.
_BATCH = 100
# Ends the thread that watches a queue.
_STOP = 2**64 - 1


async def result_of(operation: _zkcoord.Op[_T]) -> _T:
    """Runs the operation and returns its result.

    Cancelling returns at once, and the operation is cleaned up in the background.
    """
    loop = asyncio.get_running_loop()
    completions = _completions_of(loop)
    is_known = operation.begin()
    try:
        if not (is_known and completions.may_skip_queue()):
            done = loop.create_future()
            number = completions.start(operation, done)
            try:
                await done
            except BaseException:
                completions.forget(number)
                raise
        return operation.result()
    except ClosedError:
        await asyncio.sleep(_zkcoord.closed_error_delay())
        raise
    finally:
        operation.abandon()


class LossListener:
    """Calls ``fn()`` in the running loop when the lock is lost, unless the listener is stopped before.

    The node of the lost lock stays until then, as it does for a callback on a thread.
    """

    def __init__(self, guard: _zkcoord.Guard, fn: Callable[[], object]) -> None:
        self._completions = _loop_completions()
        self._handler: _zkcoord.LossHandler | None = guard.loss_handler()
        self._operation = guard.wait_lost(None)
        self._fn: Callable[[], object] | None = fn
        done = asyncio.get_running_loop().create_future()
        self._number = self._completions.start(self._operation, done)
        done.add_done_callback(self._on_done)

    def _on_done(self, _: asyncio.Future[None]) -> None:
        if (fn := self._fn) is None:
            return
        try:
            self._operation.result()
        except ZkcoordError:
            return
        else:
            fn()
        finally:
            self._handler = None

    def stop(self) -> None:
        """Makes no call from now on."""
        self._fn = self._handler = None
        self._completions.forget(self._number)
        self._operation.abandon()


def in_loop(fn: Callable[_P, object]) -> Callable[_P, None]:
    """Returns a function that schedules ``fn`` in the running loop, from any thread, until the loop is closed."""
    loop, context = asyncio.get_running_loop(), contextvars.copy_context()

    def call(*arguments: _P.args, **keywords: _P.kwargs) -> None:
        try:
            loop.call_soon_threadsafe(partial(fn, *arguments, **keywords), context=context)
        except RuntimeError:
            if not loop.is_closed():
                raise

    return call


class _Completions:
    """The completion queue of a loop. It lives as long as the loop watches it."""

    def __init__(self) -> None:
        self._native = _zkcoord.CompletionQueue()
        self._numbers = itertools.count()
        self._waiting: dict[int, asyncio.Future[None]] = {}
        self.may_skip_queue: Callable[[], bool] = self._native.may_skip

    def start(self, operation: _zkcoord.Op[_T], done: asyncio.Future[None]) -> int:
        number = next(self._numbers)
        operation.start(self._native, number)
        self._waiting[number] = done
        return number

    def forget(self, number: int) -> None:
        self._waiting.pop(number, None)

    def watch(self, loop: asyncio.AbstractEventLoop) -> None:
        try:
            loop.add_reader(self._native.fileno(), self._deliver)
        except NotImplementedError:
            # The thread empties the queue even while the loop is busy, so nothing shows that the loop has had its turn.
            self.may_skip_queue = lambda: False
            self._stay_until_closed(loop)
            weakref.finalize(self, self._native.push, _STOP).atexit = False
            arguments = (self._native, weakref.ref(loop))
            threading.Thread(target=_forward, args=arguments, name="zkcoord-aio", daemon=True).start()

    def _stay_until_closed(self, loop: asyncio.AbstractEventLoop) -> None:
        # A closed loop drops its timers, as it does its readers.
        loop.call_later(86_400, self._stay_until_closed, loop)

    def _deliver(self) -> None:
        self.resolve(self._native.drain(_BATCH))

    def resolve(self, numbers: list[int]) -> None:
        for number in numbers:
            done = self._waiting.pop(number, None)
            if done is not None and not done.done():
                done.set_result(None)


def _forward(queue: _zkcoord.CompletionQueue, weak_loop: weakref.ref[asyncio.AbstractEventLoop]) -> None:
    """Passes completions to a loop, without keeping the loop or its tasks alive."""
    with selectors.DefaultSelector() as selector:
        selector.register(queue, selectors.EVENT_READ)
        while True:
            selector.select()
            numbers = queue.drain(_BATCH)
            if _STOP in numbers or (loop := weak_loop()) is None:
                return
            try:
                loop.call_soon_threadsafe(lambda done: _loop_completions().resolve(done), numbers)
            except RuntimeError:  # the loop is closed
                return
            del loop


# Weak at both ends: a closed loop drops its reader, and then its queue, the futures in it and the tasks that await them
# can be collected.
_all_completions: weakref.WeakKeyDictionary[asyncio.AbstractEventLoop, weakref.ref[_Completions]]
_all_completions = weakref.WeakKeyDictionary()


def _loop_completions() -> _Completions:
    """Returns the completion queue of the running loop."""
    return _completions_of(asyncio.get_running_loop())


def _completions_of(loop: asyncio.AbstractEventLoop) -> _Completions:
    known = _all_completions.get(loop)
    completions = None if known is None else known()
    if completions is None:
        completions = _Completions()
        completions.watch(loop)
        _all_completions[loop] = weakref.ref(completions)
    return completions
