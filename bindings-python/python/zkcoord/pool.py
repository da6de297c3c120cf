"""Acquires whichever of several mutexes is free first, as ``zkcoord lock --any`` does.

1. Try the mutexes one after the other. Queueing for all would hold every free one for a moment, and so make the tries
   of other callers fail. A try overtakes nobody, because it fails if there is a waiter.
2. If none is free, or the tries have taken half of the timeout, queue for all of them. Each queue is in order of
   arrival, so the pool is too.
3. Keep the first grant. Leave the other queues, and release any other grant.

If a waiting process is killed, it stays in every queue until its session expires, which can stall the whole pool.
"""

from __future__ import annotations

import time
from collections.abc import Sequence
from datetime import timedelta

from zkcoord import _arguments
from zkcoord._arguments.acquire_options import checked
from zkcoord._blocking.side_by_side import side_by_side
from zkcoord._interpreter import origin
from zkcoord._runtime.owner import current_greenlet
from zkcoord.errors import AcquireTimeout, ConnectionLost, InvalidArgument
from zkcoord.guard import Guard
from zkcoord.mutex import Mutex

__all__ = ["acquire_any"]

# The timeout of a step that starts at the deadline. With 0, it would try once, and wait for the server much longer.
_LAST_MOMENT = 1e-6


def acquire_any(mutexes: Sequence[Mutex], timeout: float | timedelta | None = None) -> tuple[int, Guard]:
    """Waits for the first of the mutexes that is free. Returns its index, and a guard that must be released.

    ``timeout`` and the errors are those of :meth:`zkcoord.Mutex.acquire`.

    Example::

        gpu, guard = acquire_any([client.mutex("/gpus/0"), client.mutex("/gpus/1")], timeout=60)
        with guard:
            train(gpu)
    """
    if not mutexes or not all(isinstance(mutex, Mutex) and not mutex._is_reentrant() for mutex in mutexes):
        raise InvalidArgument(f"mutexes {mutexes!r}: must be one or more results of client.mutex()")
    limit, started = _arguments.timeout(timeout), time.monotonic()

    def time_left() -> float | None:
        return limit and max(_LAST_MOMENT, started + limit - time.monotonic())

    try:
        for index, mutex in enumerate(mutexes):
            if (guard := mutex.try_acquire(time_left())) is not None:
                return index, guard
            if limit and time.monotonic() - started > limit / 2:
                break
    except (AcquireTimeout, ConnectionLost):
        # A caller that may still wait outlasts an outage.
        if time_left() in (0, _LAST_MOMENT):
            raise
    taken = f"others hold all of {', '.join(mutex._name for mutex in mutexes)}"
    if limit == 0:
        raise AcquireTimeout(taken)
    try:
        return _first_granted(mutexes, time_left())
    except AcquireTimeout as error:
        if error.unreachable:
            raise
        raise AcquireTimeout(f"{taken}; {error}") from None


def _first_granted(mutexes: Sequence[Mutex], timeout: float | None) -> tuple[int, Guard]:
    """Performs steps 2 and 3, with native operations, because a blocking acquire cannot be cancelled."""
    waits = [
        mutex._native.acquire(timeout, checked(None, None, None), current_greenlet()) for mutex in mutexes
    ]
    site = origin.call_site()
    # No one of the waits blocks the thread, because any other can end the call.
    with side_by_side(waits, lambda: origin.announce(site, blocks_thread=False, may_move=True)) as done:
        index = next(done)
        guard = Guard._of(waits[index].result(), mutexes[index]._client)
    guard._is_bare = True
    return index, guard
