"""Finds out what is at a path, so that no command misreads or damages another kind of object."""

from __future__ import annotations

import re
import shlex
from collections.abc import Collection, Sequence
from typing import Literal

from zkcoord import diagnostics
from zkcoord.client import Client
from zkcoord.errors import BadData
from zkcoord.object_info import ObjectInfo

# The kinds whose queue is at the path itself.
LOCKS = ("mutex", "rw_lock", "election")
# The kinds that live in a node's data, which a lock or a job at the same path leaves alone.
DATA = ("value", "counter", "striped_counter", "window_counter", "rate_limiter")
# The directory of a job's key (ZNODES.md).
JOB_KEY: re.Pattern[str] = re.compile(r"/key[=%#][^/]*$")

_COMMANDS = {
    **dict.fromkeys((*LOCKS, "semaphore"), "inspect"),
    "once": "once --status",
    "counter": "counter",
    "striped_counter": "counter",
    "rate_limiter": "limit",
    "group": "members",
    "shards": "members",
    "value": "value",
}


def at(client: Client, path: str, timeout: float | None) -> list[ObjectInfo]:
    """Returns the objects that occupy the path.

    An empty node can still become anything. An unreadable one is left to the command, whose own error says why.
    """
    return _occupying(client.identify(path, timeout=timeout))


def at_each(client: Client, paths: Sequence[str], timeout: float | None) -> list[list[ObjectInfo]]:
    """Returns what :func:`at` does for each path, and takes about as long as for one."""
    return list(map(_occupying, diagnostics.identify_each(client, paths, timeout)))


def _occupying(objects: list[ObjectInfo]) -> list[ObjectInfo]:
    return [
        each
        for each in objects
        if each.kind != "unreadable" and (each.kind, each.detail) != ("value", "0 bytes")
    ]


def is_missing(client: Client, path: str, timeout: float | None) -> bool:
    """Returns whether there is no node at the path."""
    node = client.value(path)
    # A deleted value reads as missing, even while its node is the directory of something else.
    return node.get(timeout=timeout) is None and not node.children(timeout=timeout)


def expect(found: list[ObjectInfo], noun: str, kinds: Collection[str]) -> ObjectInfo | None:
    """Returns the object that has one of these kinds, or ``None`` if the path is vacant.

    Raises:
        BadData: The path holds only other kinds.
    """
    match = next((each for each in found if each.kind in kinds), None)
    if found and match is None:
        raise refusal(found[0], noun)
    return match


def expect_lock(client: Client, found: list[ObjectInfo], noun: str, timeout: float | None) -> None:
    """Checks the objects at a path where a mutex, a read/write lock or an election is about to queue.

    Raises:
        BadData: A lock there would not exclude the path's users, or would appear among them.
    """
    for each in found:
        if each.kind == "group":
            # The queue of an unknown library looks like a group, but all its names are numbered.
            members = client.group(each.path).members(timeout=timeout)
            if all(re.search(r"-[0-9]{10}$", member.name) for member in members):
                continue
        if each.kind not in (*LOCKS, *DATA, "once"):
            raise refusal(each, noun)


def counter_format(
    client: Client, counter: ObjectInfo, timeout: float | None
) -> Literal["i64", "i32", "text"]:
    """Returns the format of an object that was identified as a counter."""
    stored = client.value(counter.path).get(stale=True, timeout=timeout)
    data = stored.data if stored else b""
    if data.strip().lstrip(b"+-").isdigit():
        return "text"
    return "i32" if len(data) == 4 else "i64"


def refusal(found: ObjectInfo, noun: str) -> BadData:
    """Returns the error that names the actual kind, and the command for it."""
    detail = f" ({found.detail})" if found.detail else ""
    instead = f"zkcoord {_COMMANDS.get(found.kind, 'ls')} {shlex.quote(found.path)}"
    return BadData(f"{found.path} is not {noun}: its kind is {found.kind}{detail}; see `{instead}`")
