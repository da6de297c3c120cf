"""A group of live members, a member that this client has in it, and the iterator over its lists, for asyncio."""

from __future__ import annotations

from collections.abc import Callable
from datetime import timedelta
from typing import Self

from zkcoord._operations.block_exit import EXIT_TIMEOUT, exiting_block
from zkcoord._operations.group import GroupOperations, MembershipOperations
from zkcoord.aio._awaiting import Awaiting
from zkcoord.aio._bridge import in_loop, result_of
from zkcoord.aio._watch import Watch
from zkcoord.errors import AcquireTimeout
from zkcoord.member import Member


class Group(GroupOperations):
    """The live members below a path: :class:`zkcoord.Group` for asyncio. Made by ``client.group(path)``.

    Example::

        group = client.group("/workers")
        async with group.join("web-1", b"10.0.0.7:8080"):
            print([member.name for member in await group.members()])
    """

    def join(
        self, name: str, data: bytes | bytearray | memoryview = b"", timeout: float | timedelta | None = None
    ) -> Awaiting[Membership]:
        """Joins the group: await it, or use it in ``async with``. As :meth:`zkcoord.Group.join`.

        Cancelling it leaves no node.
        """
        joining = self._join(name, data, timeout)

        async def join() -> Membership:
            return Membership(await result_of(joining), self._client, self._name)

        return Awaiting(join())

    async def members(self, timeout: float | timedelta | None = None) -> list[Member]:
        """Returns the members, in the order in which they joined. As :meth:`zkcoord.Group.members`."""
        return await result_of(self._members(timeout))

    def watch(self) -> GroupWatch:
        """Returns an iterator over the current list of members, and then the list after each change. Makes no request.

        Example::

            async for members in client.group("/workers").watch():
                print(len(members), "workers are alive")
        """
        return GroupWatch(self._next_members(), self._client, self._name)


class Membership(MembershipOperations):
    """A member that this client has in a group: :class:`zkcoord.Membership` for asyncio.

    Made by ``group.join(name)``.
    """

    async def update(
        self, data: bytes | bytearray | memoryview, timeout: float | timedelta | None = None
    ) -> None:
        """Replaces the member's data, even if the task is cancelled. As :meth:`zkcoord.Membership.update`."""
        await result_of(self._update(data, timeout))

    async def leave(self, timeout: float | timedelta | None = None) -> None:
        """Leaves the group, even if the task is cancelled. As :meth:`zkcoord.Membership.leave`."""
        await result_of(self._leave(timeout))

    def on_change(self, fn: Callable[[bool], object]) -> Callable[[], None]:
        """Calls ``fn(is_joined)`` with :attr:`is_joined` and then at each change of it, in the running event loop.

        ``fn`` is a plain function, which may create tasks. Otherwise as :meth:`zkcoord.Membership.on_change`.
        """
        return self._subscribe(fn, in_loop)

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, kind: object = None, *_: object) -> None:
        # After a timeout, leaving continues in the background.
        with exiting_block(kind, AcquireTimeout):
            await self.leave(timeout=EXIT_TIMEOUT)


class GroupWatch(Watch[list[Member]]):
    """An asynchronous iterator over the lists of members of a group: :class:`zkcoord.GroupWatch` for asyncio.

    Made by ``group.watch()``.
    """
