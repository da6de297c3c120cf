"""Reads the figures of the objects below some paths, within one deadline.

1. List the objects below each path, as ``zkcoord ls -r`` does.
2. Keep the most important ones, so that the series and the requests of step 3 are bounded.
3. Read what the list does not tell: the queue of each lock, the status of each job, the sum of each striped counter.

An object that cannot be read is counted, and does not hide the others. Only an outage or the deadline ends a scan.
"""

from __future__ import annotations

import re
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from datetime import datetime
from typing import NamedTuple

from zkcoord.cli.kinds import JOB_KEY
from zkcoord.cli.metrics.gauges import Gauge, Sample
from zkcoord.client import Client
from zkcoord.contender import Contender
from zkcoord.errors import AcquireTimeout, ClosedError, ConnectionLost, SessionExpired, ZkcoordError
from zkcoord.object_info import ObjectInfo, _with_numbers_used

_LOCKS = ("mutex", "rw_lock", "semaphore", "election")
# The kinds that have figures. The absence of the first ones would hide an alert, or raise one.
_RANKS = {
    "election": 0,
    "once": 0,
    "group": 0,
    "shards": 0,
    "mutex": 1,
    "rw_lock": 1,
    "semaphore": 1,
    "striped_counter": 2,
    "counter": 2,
}
# A job may have a key for each day or each order, so keys come last.
_KEY_RANK = 3
_LAST_NUMBER = 2**31 - 1
# The objects that are read at a time, so that their round trips overlap.
_IN_FLIGHT = 128

_Figures = Iterator[tuple[Gauge, float]]


class Scan(NamedTuple):
    """The figures of one scan, and a message for each object that could not be read."""

    samples: list[Sample]
    problems: list[str]


class Scanner:
    """Reads up to ``max_objects`` objects at and below the paths, in ``timeout`` seconds. One scan at a time.

    Raises:
        InvalidArgument: A path is invalid.
    """

    def __init__(self, client: Client, paths: list[str], max_objects: int, timeout: float) -> None:
        for path in paths:
            if path != "/":
                client.mutex(path)  # checks the path without a request
        self._client = client
        self._paths = dict.fromkeys(paths)
        self._max_objects = max_objects
        self._timeout = timeout
        self._started = 0.0
        self._numbers_used: dict[ObjectInfo, int] = {}

    def scan(self) -> Scan:
        """Reads all figures.

        Raises:
            ZkcoordError: The servers could not be read in time.
        """
        self._started = time.monotonic()
        samples, problems = [Sample(Gauge.UP, {}, 1)], []
        # Paths may overlap, and Prometheus refuses a series that is there twice.
        found: dict[tuple[str, str], ObjectInfo] = {}
        self._numbers_used = {}
        for path in self._paths:
            listing = self._client._native.inspect_all(path, True, self._time_left())
            below = dict(_with_numbers_used(listing.wait()))
            self._numbers_used |= below
            samples.append(Sample(Gauge.OBJECTS, {"path": path}, len(below)))
            found.update(((each.path, each.kind), each) for each in below)
        for each in found.values():
            if each.kind == "unreadable":
                problems.append(f"{each.path}: this client may not read it, or it has too many children")
        ranked = sorted((each for each in found.values() if each.kind in _RANKS), key=self._rank)
        kept = ranked[: self._max_objects]
        pool = ThreadPoolExecutor(_IN_FLIGHT)
        try:
            for read in pool.map(self._read, kept):
                samples += read.samples
                problems += read.problems
        finally:
            pool.shutdown(wait=False, cancel_futures=True)
        samples += [
            Sample(Gauge.OMITTED, {}, len(ranked) - len(kept)),
            Sample(Gauge.UNREADABLE, {}, len(problems)),
            Sample(Gauge.DURATION, {}, round(time.monotonic() - self._started, 3)),
        ]
        return Scan(samples, problems)

    def _rank(self, found: ObjectInfo) -> tuple[bool, int, int, float, str]:
        """Step 2: the given paths come first, and among locks the long queues and the old holders."""
        rank = _KEY_RANK if found.kind == "once" and JOB_KEY.search(found.path) else _RANKS[found.kind]
        since = found.since.timestamp() if found.since and found.kind in _LOCKS else 0.0
        return found.path not in self._paths, rank, -found.waiters, since, found.path

    def _read(self, found: ObjectInfo) -> Scan:
        """Step 3."""
        labels = {"kind": found.kind, "path": found.path}
        read = Scan([], [])
        try:
            for gauge, value in self._figures(found):
                read.samples.append(Sample(gauge, labels, value))
        except (AcquireTimeout, ClosedError, ConnectionLost, SessionExpired):
            raise
        except ZkcoordError as error:
            read.problems.append(f"{found.path}: {error}")
        return read

    def _figures(self, found: ObjectInfo) -> _Figures:
        match found.kind:
            case "counter":
                yield Gauge.VALUE, _leading_number(found)
            case "group":
                yield Gauge.MEMBERS, _leading_number(found)
            case "shards":
                yield Gauge.MEMBERS, int(found.detail.split()[-2])  # as in "64 shards, 3 workers"
                yield Gauge.WAITERS, found.waiters
                yield from _of_first_holder(found.since)
            case "striped_counter":
                yield (
                    Gauge.VALUE,
                    self._client.striped_counter(found.path).sum(timeout=self._time_left()),
                )
            case "once":
                yield from self._of_job(found)
            case "semaphore":
                yield from self._of_semaphore(found)
            case _:
                yield from self._of_lock(found)

    def _of_lock(self, found: ObjectInfo) -> _Figures:
        queue = self._queue(found.path)
        holders = [each for each in queue if each.role == "holder"]
        yield from _of_holders(
            len(holders), len(queue) - len(holders), holders[0].waiting_since if holders else None
        )
        yield from self._of_numbers(found, queue)

    def _of_semaphore(self, found: ObjectInfo) -> _Figures:
        # The held permits of kazoo are in no queue.
        yield from _of_holders(_leading_number(found), found.waiters, found.since)
        queue = self._queue(f"{found.path}/leases") + self._queue(f"{found.path}/locks")
        yield from self._of_numbers(found, queue)

    def _of_numbers(self, found: ObjectInfo, queue: list[Contender]) -> _Figures:
        """The directory's count includes callers that have left, but only the names show an overflow."""
        # Without its sign, a number that has overflowed is near the last one too.
        numbers = [int(digits[0]) + 1 for each in queue if (digits := re.search(r"[0-9]{10}$", each.node))]
        if used := max([self._numbers_used.get(found, 0), *numbers]):
            yield Gauge.NUMBERS_USED, min(used, _LAST_NUMBER)

    def _of_job(self, found: ObjectInfo) -> _Figures:
        is_running = found.holder is not None
        yield from _of_holders(int(is_running), found.waiters, found.since if is_running else None)
        status = self._client.once(found.path).status(self._time_left())
        yield Gauge.OVERDUE, int(status.overdue)
        yield Gauge.PAUSED, int(status.paused)
        yield Gauge.GIVEN_UP, int(status.given_up)
        if status.last_success:
            yield Gauge.LAST_SUCCESS, status.last_success.timestamp()

    def _queue(self, path: str) -> list[Contender]:
        return self._client.mutex(path).inspect(timeout=self._time_left())

    def _time_left(self) -> float:
        left = self._started + self._timeout - time.monotonic()
        if left <= 0:
            raise AcquireTimeout(
                f"reading the objects took more than {self._timeout:g} s; raise --timeout, or lower --max-objects"
            )
        return left


def _leading_number(found: ObjectInfo) -> int:
    """Returns the number with which the detail begins, as in ``3 members``."""
    return int(found.detail.split()[0])


def _of_holders(holders: int, waiters: int, since: datetime | None) -> _Figures:
    yield Gauge.HOLDERS, holders
    yield Gauge.WAITERS, waiters
    yield from _of_first_holder(since)


def _of_first_holder(since: datetime | None) -> _Figures:
    if since:
        yield Gauge.HOLDER_TIME, since.timestamp()
        # The clock of this machine may be behind that of the servers.
        yield Gauge.HOLDER_AGE, max(0.0, round(time.time() - since.timestamp(), 3))
