"""A group of live members, a member that this client has in it, and the iterator over its lists of members."""

from __future__ import annotations

from collections.abc import Callable
from datetime import timedelta
from typing import Self

from zkcoord._blocking.watch import Watch
from zkcoord._interpreter.signals import after_signals
from zkcoord._operations.block_exit import EXIT_TIMEOUT, exiting_block
from zkcoord._operations.group import GroupOperations, MembershipOperations
from zkcoord._runtime import cooperative
from zkcoord.errors import AcquireTimeout
from zkcoord.member import Member


class Group(GroupOperations):
    """The live members below a path. Made by ``client.group(path)``.

    It shares its path with Curator's ``GroupMember``, and also lists the members of kazoo's ``Party``.

    Members of kazoo's ``Party`` and ``ShallowParty`` have their identifier as name and data. Persistent children are
    not members. With ``acl="creator"``, another user gets :class:`~zkcoord.NotAuthorized` rather than a partial list.

    A ``Party`` does not list zkcoord's members. If they share a path, let kazoo create it first, because the servers
    delete a path that zkcoord has created when it is empty.

    Example::

        group = client.group("/workers")
        with group.join("web-1", b"10.0.0.7:8080"):
            print([member.name for member in group.members()])
    """

    def join(
        self, name: str, data: bytes | bytearray | memoryview = b"", timeout: float | timedelta | None = None
    ) -> Membership:
        """Joins the group. One round trip.

        If a live member has the name, this waits until it has left. So a process that was restarted waits for the end
        of its old session.

        Args:
            name: The name of the member's node: without ``/``, and not starting with ``_zkcoord``.
            data: Facts about the member for others, such as its address. At most 1,000,000 bytes.
            timeout: The seconds to wait. ``None``: no limit; 0: try once.

        Raises:
            AcquireTimeout: The name was not free in time. No node is left. Also a ``TimeoutError``.
            WouldDeadlock: There is no timeout, and this client is the member with that name.
            BadData: A persistent node has the name.
            ZkcoordError: Otherwise as :meth:`Mutex.acquire() <zkcoord.Mutex.acquire>`.
        """
        return Membership(self._join(name, data, timeout).wait(), self._client, self._name)

    def members(self, timeout: float | timedelta | None = None) -> list[Member]:
        """Returns the members, in the order in which they joined. Two round trips.

        The list reflects every join, update and leave that was confirmed before the call.

        Before ZooKeeper 3.6, it takes one request for each member.

        Args:
            timeout: The seconds that the servers may take. ``None``: no limit; 0: try once.

        Raises:
            ZkcoordError: As for :meth:`Mutex.inspect() <zkcoord.Mutex.inspect>`.
        """
        return self._members(timeout).wait()

    def watch(self) -> GroupWatch:
        """Returns an iterator over the current list of members, and then the list after each change. Makes no request.

        Example::

            with client.group("/workers").watch() as lists:
                for members in lists:
                    print(len(members), "workers are alive")
        """
        return GroupWatch(self._next_members(), self._client, self._name)


class Membership(MembershipOperations):
    """A member that this client has in a group. Made by ``group.join(name)``.

    The member stays until the end of its ``with`` block, :meth:`leave`, or the close of the client, even if this object
    is not kept. If the session expires, or somebody deletes its node, it joins again by itself: with its latest data,
    as the last in the order, and as soon as its name is free.

    A membership excludes nobody from any work. A process that was paused can be out before it learns of it, so work
    that only one may do needs a lock.

    Example::

        with client.group("/workers").join("web-1", b"starting") as membership:
            membership.update(b"ready")
    """

    def update(self, data: bytes | bytearray | memoryview, timeout: float | timedelta | None = None) -> None:
        """Replaces the member's data. The member keeps its place in the order. One round trip.

        While the member is out, this waits until it has joined again.

        Args:
            data: At most 1,000,000 bytes.
            timeout: The seconds that the servers may take. ``None``: no limit; 0: a quarter of a second.

        Raises:
            AcquireTimeout: The data was not stored in time. The update goes on in the background.
            ClosedError: The member has left, or the client is closed.
            ZkcoordError: The argument is invalid, or the server refuses it. The member keeps its data.
        """
        self._update(data, timeout).wait()

    def leave(self, timeout: float | timedelta | None = None) -> None:
        """Leaves the group, and waits until the server has confirmed it. May be called again. Two round trips.

        Args:
            timeout: The seconds that the servers may take. ``None``: no limit; 0: a quarter of a second.

        Raises:
            AcquireTimeout: The server did not confirm it in time. The member leaves in the background.
            NotAuthorized: The ACL forbids it.
            ForkedError: This process is a child of the one that joined.
        """
        self._leave(timeout).wait()

    def on_change(self, fn: Callable[[bool], object]) -> Callable[[], None]:
        """Calls ``fn(is_joined)`` with :attr:`is_joined` and then at each change of it, on a thread of zkcoord.

        No change is skipped. ``fn`` must not make blocking calls of zkcoord: they raise :class:`~zkcoord.WouldDeadlock`
        there.

        Returns:
            A function that ends the calls. They also end when the member has left.

        Raises:
            InvalidArgument: ``fn`` is not callable, or is a coroutine function (``async def``) or a generator function.
            ForkedError: This process is a child of the one that joined.

        Example::

            unsubscribe = membership.on_change(lambda is_joined: log.info("in the group: %s", is_joined))
        """
        return self._subscribe(fn, cooperative.callback)

    def __enter__(self) -> Self:
        return self

    @after_signals
    def __exit__(self, kind: object, *_: object) -> None:
        # After a timeout, leaving continues in the background.
        with exiting_block(kind, AcquireTimeout):
            self.leave(timeout=EXIT_TIMEOUT)


class GroupWatch(Watch[list[Member]]):
    """An iterator over the lists of members of a group. Made by ``group.watch()``.

    The first item is the current list. Changes that follow each other faster than they are requested are merged, but
    the latest is never missed. It has a watch on the server for the group and for each member, and a change costs at
    most two requests. It reads every member when it starts or reconnects.
    Otherwise as :class:`~zkcoord.CounterWatch`.
    """
