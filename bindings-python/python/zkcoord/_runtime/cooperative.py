"""Waits and callbacks in programs whose threads are greenlets, because gevent or eventlet has patched them.

1. Each hub watches the pipe of one completion queue, like a socket.
2. A greenlet starts its operation with that queue, and sleeps until the hub finds the operation's number there. An
   exception that ends the sleep, such as ``gevent.Timeout`` or ``GreenletExit``, cancels the operation.
3. The threads of zkcoord are real ones. If one of them contends for a green lock, such as that of a log handler, the
   other waiters may never wake. So they hand callbacks and log lines to the main thread's hub, through the same queue.
"""

from __future__ import annotations

import itertools
import os
import sys
from _queue import Empty, SimpleQueue  # neither library patches this module
from collections import deque
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from typing import ParamSpec, TypeVar

from zkcoord import _zkcoord
from zkcoord._runtime import hubs

_T = TypeVar("_T")
_P = ParamSpec("_P")

# The seconds between two looks at whether a wait is cancelled, as for a thread.
_CANCEL_INTERVAL = 0.05


class Dispatcher:
    """The completion queue of a hub."""

    main: Dispatcher | None = None

    def __init__(self, hub: hubs.Hub) -> None:
        self.process = os.getpid()
        self._hub = hub
        self._queue = _zkcoord.CompletionQueue()
        self._numbers = itertools.count()
        self._waiters: dict[int, Callable[[], object]] = {}
        self._spawns: dict[int, Callable[[], None]] = {}
        self._callbacks: deque[Callable[[], object]] = deque()
        self._is_calling = False
        self._watch()

    def wait(
        self,
        operation: _zkcoord.Op[_T],
        is_cancelled: Callable[[], bool] | None,
        *ignored: type[BaseException],
    ) -> _T:
        """Runs the operation and returns its result, while other greenlets run.

        It is cancelled once ``is_cancelled`` returns ``True``. The ``ignored`` exceptions do not end the wait.
        """
        number, done = next(self._numbers), self._hub.semaphore(0)
        operation.start(self._queue, number)
        try:
            self._waiters[number] = done.release
            while True:
                with suppress(*ignored):
                    self._watch()
                    while not done.acquire(timeout=is_cancelled and _CANCEL_INTERVAL):
                        if is_cancelled and is_cancelled():
                            operation.cancel()
                    break
            return operation.result()
        finally:
            operation.abandon()
            self._waiters.pop(number, None)
            self._watch()

    def spawn(self, fn: Callable[[], None]) -> None:
        """Runs ``fn`` in a new greenlet. Any thread may call this."""
        number = next(self._numbers)
        self._spawns[number] = fn
        self._queue.push(number)

    def call_in_order(self, fn: Callable[[], object]) -> None:
        """Runs ``fn`` in a greenlet when those before it have returned. Any thread may call this."""
        self._callbacks.append(fn)
        self.spawn(self._call_all)

    def flush(self) -> None:
        """Runs the functions that the hub has not started yet."""
        while self._spawns:
            self._spawns.popitem()[1]()
        self._call_all()

    def _call_all(self) -> None:
        if self._is_calling:
            return
        self._is_calling = True
        try:
            while self._callbacks:
                _call(self._callbacks.popleft())
        finally:
            self._is_calling = False

    def _watch(self) -> None:
        # Repeated for each wait, because a hub drops a watcher in which a signal handler has raised.
        self._hub.watch(self._queue.fileno(), self._deliver, keep_alive=bool(self._waiters))

    def _deliver(self) -> None:
        if self.process != os.getpid():
            self._hub.unwatch()  # the pipe is the parent's
            return
        while numbers := self._queue.drain(1):
            if wake := self._waiters.get(numbers[0]):
                wake()
            elif fn := self._spawns.pop(numbers[0], None):
                self._hub.spawn(fn)


def dispatcher() -> Dispatcher | None:
    """Returns the dispatcher through which the caller can wait, if it is a greenlet. The native module calls this."""
    hub = hubs.current()
    # Signal handlers may run in the hub itself, which cannot sleep.
    if hub is None or sys.modules["greenlet"].getcurrent() is hub.greenlet:
        return None
    found: Dispatcher | None = getattr(hub.native, "zkcoord_dispatcher", None)
    if found is None or found.process != os.getpid():
        found = hub.native.zkcoord_dispatcher = Dispatcher(hub)
        if hub.is_main():
            Dispatcher.main = found
    return found


def callback(fn: Callable[_P, object]) -> Callable[_P, None]:
    """Returns what a thread of zkcoord calls in place of ``fn``."""

    def call(*arguments: _P.args, **keywords: _P.kwargs) -> None:
        if main := _main():
            main.call_in_order(partial(fn, *arguments, **keywords))
        else:
            fn(*arguments, **keywords)

    return call


def loss_callback(fn: Callable[[], object], patience: float) -> Callable[[], None]:
    """Like :func:`callback`, but the thread waits for ``fn``, because the lost lock's node stays for that long.

    If the hub is blocked for ``patience`` seconds, the thread calls ``fn`` itself: nothing else can stop the work.
    """

    def call() -> None:
        if (main := _main()) is None:
            fn()
            return
        unclaimed = [fn]
        returned: SimpleQueue[None] = SimpleQueue()

        def call_once() -> None:
            with suppress(IndexError):
                _call(unclaimed.pop())
                returned.put(None)

        main.spawn(call_once)
        try:
            returned.get(timeout=patience)
        except Empty:
            call_once()
            returned.get()

    return call


def flush() -> None:
    """Makes the pending calls, because the interpreter exits and the hub will not run again."""
    if main := _main():
        main.flush()


def _main() -> Dispatcher | None:
    main = Dispatcher.main
    return main if main is not None and main.process == os.getpid() else None


def _call(fn: Callable[[], object]) -> None:
    try:
        fn()
    except BaseException as error:  # as on a thread, it ends neither the program nor other callbacks
        sys.excepthook(type(error), error, error.__traceback__)
