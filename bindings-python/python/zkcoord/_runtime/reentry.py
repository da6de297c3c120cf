"""Keeps a thread from re-entering a lock that it holds for another request.

A reentrant mutex belongs to a thread. A pool or an event loop may leave one request inside its block and start the
next, which would then be granted the same lock.

1. A call is nested only if its :mod:`contextvars` context is the one that acquired the lock, or a later copy of it.
   Each request has its own. Any other call is refused.
2. A dispatcher has one context for all its requests, so it passes that test. It shows only when another thread
   releases one of the guards that have shared the lock. That release is carried out, and then fails.
"""

from __future__ import annotations

import weakref
from contextvars import ContextVar

from zkcoord._runtime import log
from zkcoord._runtime.owner import current_thread
from zkcoord._runtime.spans import Subject
from zkcoord.errors import InvalidArgument, WouldDeadlock


class Grant:
    """One node of a reentrant mutex. Its guards keep this object alive."""

    def __init__(self, thread: int, path: str) -> None:
        self._thread, self._path = thread, path
        self._is_reentered = False

    def admit(self) -> bool:
        """Returns whether the current call may re-enter the lock (step 1)."""
        is_nested = weakref.ref(self) in _acquired.get()
        self._is_reentered |= is_nested
        return is_nested

    def check_release(self) -> None:
        """Raises if the current thread has released a guard that may have been in use beside another (step 2)."""
        if self._is_reentered and current_thread() != self._thread:
            message = (
                f"lock {self._path}: the guard is released, but another thread acquired this reentrant mutex and "
                "re-entered it, so two threads may have worked under it at once; use a plain mutex for guards that "
                "move between threads"
            )
            log.failure(message, None, is_handled=True)  # a pool may discard the error
            raise InvalidArgument(message)


# By the thread, client, path and token.
_grants: weakref.WeakValueDictionary[tuple[int, int, str, int], Grant] = weakref.WeakValueDictionary()
_acquired: ContextVar[tuple[weakref.ref[Grant], ...]] = ContextVar("zkcoord grants", default=())


def grant_of(client: object, subject: Subject, token: int) -> Grant | None:
    """Returns the grant of a new guard of a reentrant mutex, or ``None`` if it is that of another request."""
    thread, path = current_thread(), subject[2]
    key = thread, id(client), path, token
    if (grant := _grants.get(key)) is not None:
        return grant if grant.admit() else None
    grant = _grants[key] = Grant(thread, path)
    acquired = _acquired.get()
    # Pruned only at powers of two, because a thread may hold thousands of locks.
    if len(acquired).bit_count() == 1:
        acquired = tuple(reference for reference in acquired if reference())
    _acquired.set((*acquired, weakref.ref(grant)))
    return grant


def held_for_another_request(subject: Subject) -> WouldDeadlock:
    """Returns the error for a guard that :func:`grant_of` has refused."""
    return WouldDeadlock(
        f"lock {subject[2]}: this thread already holds it for another request or task, and a reentrant mutex "
        "belongs to its thread; acquire and release it within one plain function, such as the route, or use a plain "
        "mutex, or zkcoord.aio in an `async def` dependency or task"
    )
