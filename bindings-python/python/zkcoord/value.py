"""A small value: a node with plain bytes."""

from __future__ import annotations

from datetime import timedelta

from zkcoord._blocking.watch import Watch
from zkcoord._operations.value import ValueOperations
from zkcoord.stored import Stored


class Value(ValueOperations):
    """The bytes in the node at a path. Made by ``client.value(path)``.

    The node holds nothing else, so kazoo, Curator and other clients can share it.

    All methods that wait take a ``timeout`` in seconds (``None``: no limit; 0: try once) and raise:

    - :class:`~zkcoord.Indeterminate`: a change was sent, and its outcome could not be learned in time; it may have been
      applied, or may still be. After any other error, and after ``False``, it was not applied and will not be;
    - :class:`~zkcoord.AcquireTimeout`: it timed out;
    - :class:`~zkcoord.ConnectionLost`: the timeout is 0 and there is no connection;
    - :class:`~zkcoord.InvalidArgument`, :class:`~zkcoord.NotAuthorized`, :class:`~zkcoord.QuotaExceeded`,
      :class:`~zkcoord.WouldDeadlock`, :class:`~zkcoord.ClosedError`, :class:`~zkcoord.ForkedError`.

    Versions restart at 0 after a delete, so an old version can match a new node. The directory of an idle lock also
    reads as an empty value at version 0, so two first updates there can both succeed. In a directory of another
    library, zkcoord may add a child that a kazoo queue would deliver as an empty job.

    Example::

        primary = client.value("/config/primary")
        primary.set(b"db-2:5432")
        print(primary.get())
    """

    def get(self, stale: bool = False, *, timeout: float | timedelta | None = None) -> Stored | None:
        """Returns the bytes and their version, or ``None`` if the node is missing. One round trip.

        The result includes every change that was acknowledged before the call.

        Args:
            stale: ``True`` returns what the connected server has, which may lag. This spares the leader a write.
            timeout: See the class.
        """
        return self._get(stale, timeout).wait()

    def children(self, *, timeout: float | timedelta | None = None) -> list[str]:
        """Returns the sorted names of the node's children; none if the node is missing.

        They include idle directories, for which :meth:`get` may return ``None``.
        """
        return self._children(timeout).wait()

    def set(self, data: bytes | bytearray | memoryview, *, timeout: float | timedelta | None = None) -> None:
        """Sets the bytes, at most 1,000,000. Creates the node, and those above it, if they are missing."""
        self._set(data, timeout).wait()

    def compare_and_set(
        self,
        version: int | None,
        data: bytes | bytearray | memoryview,
        *,
        timeout: float | timedelta | None = None,
    ) -> bool:
        """Sets the bytes if the node is at ``version``. Returns ``True`` if it did.

        If the node is deleted and created again, its version restarts at 0, so this method can mistake the new node for
        the one that you read.

        Args:
            version: The version that :meth:`get` returned. ``None`` or -1: the node must be missing, and is created.
            data: The bytes, as for :meth:`set`.
            timeout: See the class.

        Example::

            if client.value("/config/cluster-id").compare_and_set(None, uuid.uuid4().bytes):
                print("this process has founded the cluster")
        """
        return self._compare_and_set(version, data, timeout).wait()

    def delete(self, version: int | None = None, *, timeout: float | timedelta | None = None) -> bool:
        """Deletes the node. Returns ``True`` if it did, and ``False`` if the node is missing or at another version.

        Args:
            version: The version that :meth:`get` returned. ``None`` or -1: any version.
            timeout: See the class.

        Raises:
            InvalidArgument: The node has children.
        """
        return self._delete(version, timeout).wait()

    def watch(self) -> ValueWatch:
        """Returns an iterator over the current content and then the latest one after each change. Makes no request."""
        return ValueWatch(self._watch(), self._client, self._name)


class ValueWatch(Watch[Stored | None]):
    """An iterator over the contents of a value. Made by ``value.watch()``.

    It yields ``None`` while the node is missing. Otherwise as :class:`~zkcoord.CounterWatch`: it begins with the
    current content, may skip some but never the latest, and survives lost connections and expired sessions.

    Example::

        with client.value("/config/primary").watch() as contents:
            for stored in contents:
                print("the primary is", stored.data if stored else "unknown")
    """
