"""The objects that are stored below a path."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass
from datetime import datetime

from zkcoord import _zkcoord
from zkcoord.literals import ObjectKind


@dataclass(frozen=True, slots=True)
class ObjectInfo:
    """A lock, a counter or another object that is stored in ZooKeeper. Made by ``client.inspect_all(path)``.

    Attributes:
        path: The path to make the object with, below the client's chroot.
        kind: The name of the client's method that makes it, like ``"mutex"``. Curator's ``LeaderSelector`` and kazoo's
            ``Election`` are mutexes too. ``"directory"``: no object, but a node with children; only listed without
            ``recursive``. ``"unreadable"``: a node that this client may not read.
        holder: The identity of the client that holds it: of several, the first in the queue. For a job, the client that
            runs it. For shards, the oldest holder that keeps another worker waiting. ``None`` if there is none.
        since: The time at which the holder queued, or at which the last run of a job began, by the server's clock, in
            UTC. The holder may have been granted the lock much later.
        waiters: The number of callers that wait.
        detail: More for people: the value of a counter, the limit of a rate limiter, the permits that are held. May be
            empty.
    """

    path: str
    kind: ObjectKind
    holder: str | None
    since: datetime | None
    waiters: int
    detail: str


def objects(found: list[_zkcoord._Fields]) -> list[ObjectInfo]:
    """Converts the result of the native module."""
    return [each for each, _ in _with_numbers_used(found)]


def _with_numbers_used(found: list[_zkcoord._Fields]) -> Iterator[tuple[ObjectInfo, int]]:
    """Yields each object with the count of its used sequence numbers, which only the exporter needs."""
    for fields in found:
        numbers_used = fields.pop("numbers_used")
        yield ObjectInfo(**fields), numbers_used
