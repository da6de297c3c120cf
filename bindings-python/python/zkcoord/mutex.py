"""A mutual exclusion lock."""

from __future__ import annotations

from collections.abc import Callable
from datetime import timedelta

from zkcoord import _arguments
from zkcoord._arguments.acquire_options import checked
from zkcoord._arguments.cancel import Event
from zkcoord._blocking.lock import Lock
from zkcoord._operations.locks import MutexOperations
from zkcoord._runtime.owner import current_greenlet
from zkcoord._runtime.reentry import grant_of, held_for_another_request
from zkcoord.contender import Queue
from zkcoord.guard import Guard


class Mutex(MutexOperations, Lock):
    """A lock that one client at a time holds, granted in order of arrival. Made by ``client.mutex(path)``.

    Not reentrant: a second :meth:`acquire` waits for the first guard, even in the same thread. A thread that holds the
    lock through a :class:`~zkcoord.ReentrantMutex` gets :class:`~zkcoord.WouldDeadlock` instead of deadlocking.

    On the same path it excludes Curator's ``InterProcessMutex`` or, with ``scheme="kazoo"``, kazoo's ``Lock``. The two
    sides of a :class:`~zkcoord.RwLock` are also of this class.

    ``with mutex as guard:`` is short for ``with mutex.acquire() as guard:``.
    """

    def acquire(
        self,
        timeout: float | timedelta | None = None,
        *,
        max_hold: float | timedelta | None = None,
        max_waiters: int | None = None,
        on_queued: Callable[[int], object] | None = None,
        cancel: Event | None = None,
    ) -> Guard:
        """Acquires the lock and waits until it is granted. One round trip if it is free.

        A waiter whose session expires queues again with the next session. Ctrl-C ends the wait and leaves the queue.

        With ``max_waiters`` or ``on_queued``, each call lists the queue itself, which costs more requests under
        contention.

        Args:
            timeout: The seconds to wait, including the time while no server can be reached. ``None``: no limit; 0: try
                once.
            max_hold: The seconds after which the lock is given up although it was not released, as by
                :meth:`Guard.max_hold() <zkcoord.Guard.max_hold>`. ``None``: no limit.
            max_waiters: The number of callers that may wait for the lock already; with more of them, the call fails at
                once. 0: wait only as the next in line. ``None``: no limit.
            on_queued: A function that is called with the position in the queue if the call has to wait, and again when
                another position is known. 1 is the next in line. It runs on a thread of zkcoord, and must not make
                blocking calls of zkcoord. With more than 100 waiters ahead, the reported position may be too high.
            cancel: An event, such as ``guard.lost`` or a :class:`threading.Event`. Within 50 ms after it is set, the
                call leaves the queue and raises :class:`~zkcoord.Cancelled`.

        Returns:
            A guard that must be released: use it in a ``with`` statement.

        Raises:
            AcquireTimeout: It timed out, or too many callers wait already. Also a ``TimeoutError``.
            InvalidArgument: It has met a node of kazoo, and no ``scheme`` was named.
            NotAuthorized: An ACL refused.
            QuotaExceeded: The servers refused because of a quota.
            SequenceExhausted: The sequence numbers of the lock's directory are used up.
            ConnectionLost: There is no connection, and the timeout is 0.
            WouldDeadlock: This thread already holds the lock and would wait for itself, or it runs a callback of
                zkcoord.
            ClosedError: The client is closed.
            ForkedError: This process is a child of the one that connected.

        Example::

            with mutex.acquire(timeout=5) as guard:
                write_report(fence=guard.token)
        """
        given, limit = checked(max_hold, max_waiters, on_queued), _arguments.timeout(timeout)
        guard = self._acquire(
            given, limit, cancel, lambda options: self._for_call().acquire(limit, options, current_greenlet())
        )
        if not self._admit(guard):
            raise held_for_another_request(self._subject)
        return guard

    def try_acquire(self, timeout: float | timedelta | None = None) -> Guard | None:
        """Acquires the lock if it is free. Returns ``None`` if it is not.

        Args:
            timeout: The seconds to wait for the server's answer. ``None`` or 0: a quarter of the session timeout.

        Raises:
            ConnectionLost: The client could not reconnect within the timeout.
            AcquireTimeout: The server did not answer within the timeout.
            ZkcoordError: Otherwise as :meth:`acquire`.

        Example::

            if guard := mutex.try_acquire():
                with guard:
                    write_report(fence=guard.token)
        """
        guard = self._try_acquire(
            self._for_call().try_acquire(_arguments.timeout(timeout), current_greenlet())
        )
        return guard if guard is not None and self._admit(guard) else None

    def inspect(self, timeout: float | timedelta | None = None) -> Queue:
        """Returns the holders and waiters of the lock, in order. Two round trips.

        Args:
            timeout: The seconds that the servers may take. ``None``: no limit.

        Returns:
            A list of :class:`~zkcoord.Contender`. Its ``warnings`` name libraries in it that do not see each other.

        Raises:
            AcquireTimeout: The servers have not answered within the timeout.
            NotAuthorized: An ACL refused.
            ConnectionLost: There is no connection, and the timeout is 0.
            WouldDeadlock: It was called from a callback of zkcoord.
            ClosedError: The client is closed.
            ForkedError: This process is a child of the one that connected.

        Example::

            for contender in mutex.inspect():
                print(contender.role, contender.identity, contender.waiting_since)
        """
        return self._inspect(timeout).wait()

    def _admit(self, guard: Guard) -> bool:
        """Releases a new guard and returns ``False`` if this thread holds its reentrant mutex for another request."""
        if self._subject[0] != "reentrant_mutex":
            return True
        guard._grant = grant_of(self._client, self._subject, guard.token)
        if guard._grant is None:
            guard.release()
            return False
        return True

    def _is_reentrant(self) -> bool:
        return self._subject[0] != "mutex"
