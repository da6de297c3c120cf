"""The members of a group."""

from __future__ import annotations

from dataclasses import dataclass
from datetime import datetime


@dataclass(frozen=True, slots=True)
class Member:
    """A live member of a group. Made by ``group.members()``.

    Attributes:
        name: The name with which it joined. For a member of kazoo's parties it is the identifier.
        data: The data with which it joined, or that of its last update.
        since: The time at which it joined, or joined again, by the server's clock, in UTC.
        session_id: The session of its client.
    """

    name: str
    data: bytes
    since: datetime
    session_id: int
