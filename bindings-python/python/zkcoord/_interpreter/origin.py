"""Tells the core where an acquire or a block comes from, for ``zkcoord why``. It reads no variable of the program."""

from __future__ import annotations

import inspect
import sys
import threading
from contextvars import ContextVar
from functools import partial
from types import GetSetDescriptorType, MethodType
from typing import TYPE_CHECKING, Any

from zkcoord import _zkcoord
from zkcoord._runtime.owner import current_thread, enclosing_functions, number_of, running_task

if TYPE_CHECKING:
    from asyncio import Task

# Wrappers may form a loop.
_MAX_WRAPPERS = 20

_fixed_site = ""

# The definition of the function for which `locked` is acquiring a lock. It has no frame yet.
decorated: ContextVar[str] = ContextVar("decorated", default="")


def fix_site(site: str) -> None:
    """Makes ``site`` stand for every place in this process, whose own lines would tell its user nothing."""
    global _fixed_site
    _fixed_site = site


def call_site(function: str = "") -> str:
    """Returns the nearest frames of the program, such as ``shop/pay.py:12 in transfer < shop/api.py:80 in post``.

    ``function`` is the :func:`definition` of what will run under the lock. Under a pool, an event loop or a framework,
    no frame tells that.
    """
    return _zkcoord.call_site(sys._getframe(1), function or decorated.get())


def definition(fn: Any) -> str:  # noqa: ANN401 - checkers take every callable for a function
    """Returns where a function is defined, for one that no frame of the program calls."""
    # Go by exact types, and run no code of a mock or a proxy. Ignoring its errors would hide a signal handler's too.
    code = None
    for _ in range(_MAX_WRAPPERS):
        kind = type(fn)
        if kind is partial:
            fn = fn.func
        elif kind is MethodType:
            fn = fn.__func__
        elif type(vars(kind).get("__code__")) is GetSetDescriptorType:  # Python's function, or Cython's
            code, fn = fn.__code__, getattr(fn, "__wrapped__", None)
        elif fn is None or (fn := inspect.getattr_static(fn, "__wrapped__", None)) is None:
            break
    return _zkcoord.describe_line(code, code.co_firstlineno) if code else ""


def announce(site: str, blocks_thread: bool, task: Task[Any] | None = None, may_move: bool = False) -> int:
    """Makes the caller the origin of the next acquire or block, which must start at once.

    Returns the number of the running ``task``, or else of the thread. Pass the task if it is at hand. ``may_move`` says
    that another thread or task may go on with the call.
    """
    runner = thread = current_thread()
    if task := task or running_task():
        name, runner = f"task {task.get_name()}", number_of(task)
    else:
        name = f"thread {threading.current_thread().name}"
    _zkcoord.set_origin(
        _fixed_site or site, name, None if may_move else runner, thread, blocks_thread, enclosing_functions()
    )
    return runner


def announce_block(task: Task[Any] | None = None) -> int:
    """Announces a ``with`` block. If an exit stack or a pool enters it, other code may end it."""
    return announce("", False, task, _zkcoord.may_move(sys._getframe(1)))
