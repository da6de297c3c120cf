"""A mutex that its owner may acquire several times."""

from __future__ import annotations

from zkcoord.mutex import Mutex


class ReentrantMutex(Mutex):
    """A mutex that the thread that holds it may acquire again. Made by ``client.reentrant_mutex(path)``.

    Acquiring it again makes no request: the guards share one node and one token, including those of other objects that
    the same client made for the path. The lock is released when the last of the guards is released, by any thread.

    Re-entering a lost lock raises :class:`LockLost`. Outside its ``with`` block, an owner that knows of the loss
    queues again.

    The owner is the thread, or the greenlet where there are greenlets. Tasks of asyncio share a thread, and so can
    requests with FastAPI ``def`` dependencies. While one of them holds the lock, the others get
    :class:`~zkcoord.WouldDeadlock`: use :mod:`zkcoord.aio` there. Towards all other clients it is an ordinary mutex.

    A call counts as nested only in the :mod:`contextvars` context that acquired the lock, or in a later copy of it.

    Never hold it across calls of ``asyncio.to_thread``, or between the jobs of a ``ThreadPoolExecutor``. The next job
    on that thread would look like recursion, and share the lock. In asyncio, a child task is another owner;
    ``asyncio.gather`` creates such tasks, and so does ``asyncio.wait_for`` before Python 3.12.

    If you hand guards to other threads, use a plain mutex. A reentrant mutex would let the thread that acquired it in
    again while the other thread is still working. If it has, the other thread's release logs an error and raises
    :class:`~zkcoord.InvalidArgument`.

    Example::

        lock = client.reentrant_mutex("/locks/report")
        with lock.acquire(timeout=5) as outer:
            with lock.acquire() as inner:
                assert inner.token == outer.token
    """
