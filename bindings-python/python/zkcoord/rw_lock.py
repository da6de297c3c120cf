"""A read/write lock."""

from __future__ import annotations

from zkcoord._operations.locks import RwLockSides
from zkcoord.mutex import Mutex


class RwLock(RwLockSides[Mutex]):
    """A lock that several readers or one writer hold. Made by ``client.rw_lock(path)``.

    Readers and writers share one queue, in order of arrival: readers that arrive after a writer wait for it.

    Inside a ``with`` block of the write side, the same thread or task acquires either side at once. It may keep the
    read guard beyond the block; nobody writes in between. Inside a block of the read side, acquiring the write side
    raises :class:`~zkcoord.WouldDeadlock`, because two such threads would wait for each other.

    Any other call waits like that of another program, because an earlier guard may have gone to a worker. Only a reader
    joins a read lock that its own thread has acquired: inside its block, or until the first of those guards is
    released. After that it waits behind a writer, so that overlapping reads cannot starve one. If the thread still has
    a read guard after a session timeout, the reader joins it with a warning, and waits twice as long the next time.

    Readers have different fencing tokens at the same time. If they write too, let the receiver keep two numbers: a
    reader needs at least the last writer's token, and a writer at least the largest of all. docs/lost-locks.md has
    the SQL.

    On the same path it works with Curator's ``InterProcessReadWriteLock`` or, with ``scheme="kazoo"``, with kazoo's
    ``ReadLock`` and ``WriteLock``.

    Avoid downgrades in Curator 5.4 on a shared path, because they can admit a waiting writer (CURATOR-621).

    Attributes:
        read: The side that several owners may hold at once.
        write: The side that one owner holds alone.

    Example::

        catalogue = client.rw_lock("/locks/catalogue")
        with catalogue.read.acquire(timeout=5):
            look_up()
        with catalogue.write.acquire(timeout=5) as guard:
            change(fence=guard.token)
    """
