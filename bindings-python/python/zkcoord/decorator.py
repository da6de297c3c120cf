"""The decorator that finds its lock at each call."""

from __future__ import annotations

from collections.abc import Callable
from typing import Unpack

from zkcoord._arguments import lock_finder
from zkcoord._arguments.acquire_options import AcquireOptions
from zkcoord._blocking.lock import Lock
from zkcoord._blocking.locked import Locked


def locked(find_lock: Callable[..., Lock], /, **options: Unpack[AcquireOptions]) -> Locked:
    """Returns a decorator like :meth:`Mutex.locked`, which finds its lock anew at each call.

    Use it for a lock per order or user, and with :func:`shared_client` in the forked workers of Celery or gunicorn.

    A coroutine or generator does its work later, possibly after the release. So ``locked``, ``run`` and a miss guard's
    ``load`` examine what the function returns, even through a lambda or a wrapper:

    - A coroutine or another awaitable is refused, unless it is a future that is done. A refused task is cancelled. In
      asyncio, it is awaited under the lock, and so is a coroutine that it returns.
    - A generator expression is computed under the lock, and the caller gets a generator of its items.
    - Another generator is refused, unless ``locked`` decorates the generator function itself. The lock is then held
      from the first item until the generator is exhausted or closed, and the next item after a loss raises
      :class:`LockLost`. The blocking API allows this only for locks that are neither reentrant nor read/write locks,
      and asyncio only for async generators. Put ``@contextmanager`` above the decorator.
    - Other lazy objects, such as the result of ``map()``, are treated as plain values.

    A refusal raises :class:`InvalidArgument` and releases the lock. A job then counts as failed, and a lookup as
    neither a hit nor a miss.

    Args:
        find_lock: Gets the arguments of each call as they were passed, and returns any kind of mutex, a semaphore, or
            a side of a read/write lock.
        **options: The arguments of that lock's ``acquire()``.

    Raises:
        InvalidArgument: ``find_lock`` is not a plain function. A call raises it if ``find_lock`` returns no lock.

    Example::

        @zkcoord.locked(lambda order: zkcoord.shared_client(hosts).mutex(f"/locks/orders/{order}"), timeout=5)
        def ship(order: int) -> None: ...
    """
    return Locked(lock_finder.checked(find_lock, Lock, "zkcoord", options), options)
