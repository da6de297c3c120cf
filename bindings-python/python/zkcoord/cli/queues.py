"""Reads the holders and waiters at a path, wherever its kind of object keeps them (ZNODES.md)."""

from __future__ import annotations

import re
from dataclasses import replace

from zkcoord.cli import kinds
from zkcoord.client import Client
from zkcoord.contender import Contender, Queue
from zkcoord.errors import BadData
from zkcoord.object_info import ObjectInfo


def read(client: Client, path: str, timeout: float) -> Queue:
    """Returns the queue of the lock, election, semaphore or job at the path, including those of a job's keys.

    Raises:
        BadData: The path holds another kind of object, and no queue.
    """
    own = client.mutex(path).inspect(timeout=timeout)
    found = kinds.at(client, path, timeout)
    nested = [_of_semaphore(client, each, timeout) for each in found if each.kind == "semaphore"]
    jobs = [each for each in found if each.kind == "once"]
    # An empty queue has a warning if the path has other children.
    names = client.value(path).children(timeout=timeout) if own.warnings else []
    if any(kinds.JOB_KEY.match(f"/{name}") for name in names):
        below = client.inspect_all(path, timeout=timeout)
        keys = [each for each in below if each.kind == "once" and kinds.JOB_KEY.search(each.path)]
        jobs += [each for each in keys if each.path != path and each.holder is not None]
    nested += [client.mutex(f"{job.path}/lock").inspect(timeout=timeout) for job in jobs]
    if nested:
        parts = [own, *nested] if own else nested
        return Queue(
            (each for part in parts for each in part), (text for part in parts for text in part.warnings)
        )
    if own:
        return _as_part_of_semaphore(client, path, timeout) or own
    if any(each.kind == "shards" for each in found):
        raise BadData(f"{path} is not a lock: its kind is shards; the lock of shard N is {path}/locks/N")
    kinds.expect(found, "a lock", kinds.LOCKS)
    return own


def as_json(contender: Contender) -> dict[str, object]:
    """Returns a contender for ``--json``."""
    return {
        "node": contender.node,
        "identity": contender.identity,
        # A string, because many JSON readers lack 64-bit integers. In the form of ZooKeeper's own tools.
        "session_id": f"{contender.session_id & (2**64 - 1):#x}",
        "role": contender.role,
        "mode": contender.mode,
        "library": contender.library,
        "waiting_since": contender.waiting_since.isoformat(),
    }


def _of_semaphore(client: Client, found: ObjectInfo, timeout: float) -> Queue:
    if kinds.counter_format(client, found, timeout) == "text":
        return _of_kazoo_semaphore(client, found.path, timeout)
    # With any other number than the stored one, as in "2 of 5 permits held", the queue would have a warning.
    stored = re.search(r" of ([1-9][0-9]*)", found.detail)
    return client.semaphore(found.path, int(stored[1]) if stored else 1).inspect(timeout=timeout)


def _of_kazoo_semaphore(client: Client, path: str, timeout: float) -> Queue:
    """Its leases are unnumbered children, and its waiters queue at a sibling."""
    queue = Queue()
    for lease in client.group(path).members(timeout=timeout):
        node, identity = f"{path}/{lease.name}", lease.data.decode(errors="replace")
        queue.append(Contender(node, identity, lease.session_id, "holder", "write", "kazoo", lease.since))
    queue.extend(
        replace(each, role="waiter") for each in client.mutex(f"{path}-__lock__").inspect(timeout=timeout)
    )
    return queue


def _as_part_of_semaphore(client: Client, path: str, timeout: float) -> Queue:
    """Unlike in a mutex, everyone in a semaphore's ``leases`` is a holder, and everyone in its ``locks`` a waiter."""
    parent, _, name = path.rpartition("/")
    for found in kinds.at(client, parent, timeout) if parent and name in ("leases", "locks") else ():
        if found.kind == "semaphore":
            whole = _of_semaphore(client, found, timeout)
            return Queue((each for each in whole if each.node.startswith(f"{path}/")), whole.warnings)
    return Queue()
