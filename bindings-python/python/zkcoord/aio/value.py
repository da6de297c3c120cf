"""A small value, for asyncio."""

from __future__ import annotations

from datetime import timedelta

from zkcoord._operations.value import ValueOperations
from zkcoord.aio._bridge import result_of
from zkcoord.aio._watch import Watch
from zkcoord.stored import Stored


class Value(ValueOperations):
    """The bytes in the node at a path: :class:`zkcoord.Value` for asyncio. Made by ``client.value(path)``.

    A change that is cancelled after it was sent may or may not be applied.

    Example::

        await client.value("/config/primary").set(b"db-2:5432")
    """

    async def get(self, stale: bool = False, *, timeout: float | timedelta | None = None) -> Stored | None:
        """Returns the bytes and their version, or ``None`` if the node is missing. As :meth:`zkcoord.Value.get`."""
        return await result_of(self._get(stale, timeout))

    async def children(self, *, timeout: float | timedelta | None = None) -> list[str]:
        """Returns the sorted names of the node's children; none if the node is missing."""
        return await result_of(self._children(timeout))

    async def set(
        self, data: bytes | bytearray | memoryview, *, timeout: float | timedelta | None = None
    ) -> None:
        """Sets the bytes, at most 1,000,000. Creates the node, and those above it, if they are missing."""
        await result_of(self._set(data, timeout))

    async def compare_and_set(
        self,
        version: int | None,
        data: bytes | bytearray | memoryview,
        *,
        timeout: float | timedelta | None = None,
    ) -> bool:
        """Sets the bytes if the node is at ``version``. As :meth:`zkcoord.Value.compare_and_set`."""
        return await result_of(self._compare_and_set(version, data, timeout))

    async def delete(self, version: int | None = None, *, timeout: float | timedelta | None = None) -> bool:
        """Deletes the node, and returns whether it did. As :meth:`zkcoord.Value.delete`."""
        return await result_of(self._delete(version, timeout))

    def watch(self) -> ValueWatch:
        """Returns an iterator over the current content and then the latest one after each change. Makes no request."""
        return ValueWatch(self._watch(), self._client, self._name)


class ValueWatch(Watch[Stored | None]):
    """An asynchronous iterator over the contents of a value: :class:`zkcoord.ValueWatch` for asyncio.

    Example::

        async for stored in client.value("/config/primary").watch():
            print("the primary is", stored.data if stored else "unknown")
    """
