"""The policy for the end of the interpreter: release everything that clients hold, and run no callback afterwards.

1. Give the functions on other threads or greenlets their grace period, and close all clients. The core
   does this in the same way for all languages (core/src/client/shutdown.rs). From then on, daemon threads do not
   print ``ClosedError`` or ``LockLost``. Only ``KeyboardInterrupt`` ends the grace period early.
2. Refuse further callbacks, and wait for one that is running.

A child of ``fork()`` does none of this to the clients of its parent. A child that ``multiprocessing`` has forked
skips exit handlers, so it takes these steps at its end if it has closed a client, whose session may outlast the close.
"""

import atexit
import functools
import os
import sys
import threading

from zkcoord import _zkcoord
from zkcoord._runtime import cooperative
from zkcoord._runtime.owner import enclosing_functions
from zkcoord.errors import ClosedError, LockLost


def _silence_stopped_threads() -> None:
    report = threading.excepthook

    def report_others(uncaught: threading.ExceptHookArgs) -> None:
        if not isinstance(uncaught.exc_value, ClosedError | LockLost):
            report(uncaught)

    threading.excepthook = report_others


def _at_exit() -> None:
    _silence_stopped_threads()
    try:
        # Greenlets run only while this one waits through the hub, which shut_down() does not.
        dispatcher = cooperative.Dispatcher.main and cooperative.dispatcher()
        if dispatcher and (draining := _zkcoord.drain(enclosing_functions())):
            dispatcher.wait(draining, None, SystemExit)  # the hub itself reports a signal handler's errors
        _zkcoord.shut_down()
    finally:
        cooperative.flush()  # a thread may be waiting for its callback of a loss
        _zkcoord.stop_callbacks()
        cooperative.flush()


def _at_end_of_child() -> None:
    # Before Python 3.13, multiprocessing waits for the other threads only after its finalizers.
    if all(thread.daemon or thread is threading.main_thread() for thread in threading.enumerate()):
        _at_exit()


@functools.cache
def _register_in_child(_pid: int) -> None:
    """Registers the finalizer once in each process. It runs last, because the program's own may still use a client."""
    sys.modules["multiprocessing.util"].Finalize(None, _at_end_of_child, exitpriority=-sys.maxsize)


def note_close() -> None:
    """Notes that a client is being closed."""
    if "multiprocessing.util" not in sys.modules:
        return
    processes = sys.modules["multiprocessing"]
    # A spawned child runs its exit handlers, which may still use a client.
    if processes.parent_process() and processes.get_start_method(allow_none=True) != "spawn":
        _register_in_child(os.getpid())


def install() -> None:
    """Registers the handlers for the end of the interpreter and for ``fork()``."""
    atexit.register(_at_exit)
    if hasattr(os, "register_at_fork"):
        os.register_at_fork(after_in_child=_zkcoord.forget_running_callbacks)
