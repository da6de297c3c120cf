"""The groups of tooz, as one member sees them. The calls block, and the driver makes them one after another."""
# pyright: reportMissingImports=false

from __future__ import annotations

from dataclasses import dataclass

import tooz
from tooz import coordination

import zkcoord
from zkcoord._tooz.settings import Settings, text

# The directories of locks: one beside the groups, and one in each group.
LOCKS, LEADER = "locks", "leader"


@dataclass
class _Joined:
    membership: zkcoord.Membership
    # The member as it was listed last.
    listed: zkcoord.Member | None = None


class Groups:
    """The groups below one namespace."""

    def __init__(self, client: zkcoord.Client, settings: Settings, member_id: bytes) -> None:
        self._client = client
        self._settings = settings
        self._timeout = settings.timeout
        self._member_id = member_id
        self._joined: dict[str, _Joined] = {}

    def names(self) -> list[bytes]:
        """Returns the names of all groups."""
        return [name.encode() for name in self._value().children(timeout=self._timeout) if name != LOCKS]

    def create(self, group_id: bytes) -> None:
        """Creates the node of a group."""
        if text(group_id) == LOCKS:
            raise tooz.ToozError(f"group {LOCKS!r}: this name belongs to the directory of the locks")
        if not self._value(group_id).compare_and_set(None, b"", timeout=self._timeout):
            raise coordination.GroupAlreadyExist(group_id)

    def delete(self, group_id: bytes) -> None:
        """Deletes a group that has neither a member nor a leader."""
        if self.members(group_id):
            raise coordination.GroupNotEmpty(group_id)
        try:
            self._value(group_id, LEADER).delete(timeout=self._timeout)
            is_deleted = self._value(group_id).delete(timeout=self._timeout)
        except zkcoord.InvalidArgument as has_children:
            raise coordination.GroupNotEmpty(group_id) from has_children
        if not is_deleted:
            raise coordination.GroupNotCreated(group_id)

    def join(self, group_id: bytes, data: bytes) -> None:
        """Joins a group, unless a live member has this member's name."""
        self._check_created(group_id)
        path = self._settings.path(group_id)
        try:
            membership = self._client.group(path).join(text(self._member_id), data, timeout=0)
        except zkcoord.AcquireTimeout:
            if self._value(group_id, self._member_id).get(timeout=self._timeout) is None:
                raise
            raise coordination.MemberAlreadyExist(group_id, self._member_id) from None
        self._joined[path] = _Joined(membership)
        self.members(group_id)

    def leave(self, group_id: bytes) -> None:
        """Leaves a group, or removes the member of another driver with the same name, such as that before a restart."""
        if joined := self._joined.pop(self._settings.path(group_id), None):
            joined.membership.leave(timeout=self._timeout)
        elif not self._value(group_id, self._member_id).delete(timeout=self._timeout):
            raise coordination.MemberNotJoined(group_id, self._member_id)

    def update(self, group_id: bytes, data: bytes) -> None:
        """Replaces the data of this member."""
        if not (joined := self._joined.get(self._settings.path(group_id))):
            raise coordination.MemberNotJoined(group_id, self._member_id)
        joined.membership.update(data, timeout=self._timeout)

    def data(self, group_id: bytes, member_id: bytes) -> bytes:
        """Returns the data of one member."""
        if (stored := self._value(group_id, member_id).get(timeout=self._timeout)) is None:
            raise coordination.MemberNotJoined(group_id, member_id)
        return stored.data

    def members(self, group_id: bytes) -> dict[bytes, zkcoord.Member]:
        """Returns the members by their names."""
        path, own = self._settings.path(group_id), text(self._member_id).encode()
        members = {
            member.name.encode(): member for member in self._client.group(path).members(timeout=self._timeout)
        }
        if (joined := self._joined.get(path)) and (now := members.get(own)):
            before, joined.listed = joined.listed, now
            # A member of zkcoord joins again whenever its node is gone. In tooz, one that was removed stays out.
            if before and before.session_id == now.session_id and before.since != now.since:
                self.leave(group_id)
                del members[own]
        if not members:
            self._check_created(group_id)
        return members

    def _check_created(self, group_id: bytes) -> None:
        if self._value(group_id).get(timeout=self._timeout) is None:
            raise coordination.GroupNotCreated(group_id)

    def _value(self, *names: str | bytes) -> zkcoord.Value:
        return self._client.value(self._settings.path(*names))
