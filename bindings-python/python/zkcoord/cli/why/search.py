"""Asks the holders of a lock, then those of the locks that they wait for, and so on, all side by side."""

from __future__ import annotations

import time
from collections.abc import Callable, Generator, Iterable
from concurrent.futures import FIRST_COMPLETED, Future, ThreadPoolExecutor, wait
from contextlib import contextmanager
from dataclasses import dataclass, field
from functools import partial
from typing import Any, TypeVar

from zkcoord import diagnostics
from zkcoord.cli import kinds, queues
from zkcoord.cli.why.answer import Answer, BadAnswer, parse
from zkcoord.client import Client
from zkcoord.contender import Contender
from zkcoord.errors import AcquireTimeout, BadData, NotAuthorized, ZkcoordError

_T = TypeVar("_T")

# The seconds that each holder has to answer. A holder begins to listen once it has had its lock for a second.
PATIENCE = 2.0
# The time that a question gets besides, in round trips. It needs seven (core/src/locks/why/question.rs).
_ROUND_TRIPS = 10
_MAX_ASKED = 1000
_THREADS = 128
# The libraries whose waiters watch their predecessor again after it was written.
_TOLERANT = frozenset({"zkcoord", "curator", "kazoo", "go-zookeeper"})


@dataclass
class Holder:
    """A holder, with its answer or the reason why there is none."""

    contender: Contender
    answer: Answer | None = None
    problem: str | None = None
    # The seconds from the start of the search until its answer.
    answered_after: float = 0.0


@dataclass
class Lock:
    """The queue of one lock or semaphore, or the reason why it could not be read.

    For a directory in which nobody waits, ``held_below`` counts the locks that are held.
    """

    holders: list[Holder] = field(default_factory=list[Holder])
    waiters: list[Contender] = field(default_factory=list[Contender])
    is_semaphore: bool = False
    held_below: int = 0
    problem: str | None = None


def search(client: Client, path: str, timeout: float) -> dict[str, Lock]:
    """Returns the locks at or below ``path``, and those that their holders wait for.

    The client must have no chroot. Each read gets the ``timeout``.
    """
    first = _read_first(client, path, timeout)
    with _threads() as pool:
        return _Search(client, timeout, pool).run(first)


def _read_first(client: Client, path: str, timeout: float) -> dict[str, Lock]:
    """Returns the locks at a path, or else those below it that keep somebody waiting."""
    try:
        locks = {} if path == "/" else _read(client, path, timeout)
    except BadData:
        # A node with data may be a directory too.
        if locks := _read_below(client, path, timeout):
            return locks
        raise
    if any(lock.holders or lock.waiters for lock in locks.values()):
        return locks
    return _read_below(client, path, timeout) or {path: Lock()}


def _read_below(client: Client, path: str, timeout: float) -> dict[str, Lock]:
    """Returns the locks below a path that keep somebody waiting. The result is empty if none is even held."""
    found = client.inspect_all(path, recursive=True, timeout=timeout)
    # A lock that may not be read could be the stuck one, so show its error.
    suspects = dict.fromkeys(each.path for each in found if each.waiters or each.kind == "unreadable")
    parts = _map(lambda suspect: _read_or_explain(client, suspect, timeout), suspects)
    locks = {name: lock for part in parts for name, lock in part.items() if lock.waiters or lock.problem}
    held = sum(each.holder is not None for each in found)
    if held and not any(lock.waiters for lock in locks.values()):
        return {path: Lock(held_below=held), **locks}
    return locks


def _read_or_explain(client: Client, path: str, timeout: float) -> dict[str, Lock]:
    try:
        return _read(client, path, timeout)
    except ZkcoordError as error:
        return {path: Lock(problem=str(error))}


def _read(client: Client, path: str, timeout: float) -> dict[str, Lock]:
    """Returns the locks at a path: usually one, but one for each key of a job, and one for each shard."""
    try:
        queue = list(queues.read(client, path, timeout))
    except BadData:
        if not any(each.kind == "shards" for each in kinds.at(client, path, timeout)):
            raise
        shards = client.value(f"{path}/locks").children(timeout=timeout)
        parts = _map(lambda shard: client.mutex(f"{path}/locks/{shard}").inspect(timeout=timeout), shards)
        queue = [each for part in parts for each in part]
    locks: dict[str, Lock] = {}
    semaphore = next((each.node.rsplit("/", 2)[0] for each in queue if _is_permit(each)), None)
    for each in queue:
        lock = locks.setdefault(semaphore or each.node.rpartition("/")[0], Lock(is_semaphore=bool(semaphore)))
        if each.role == "holder":
            lock.holders.append(Holder(each))
        else:
            lock.waiters.append(each)
    # Ask first where somebody waits, because the number of questions is limited.
    return dict(sorted(locks.items(), key=lambda item: not item[1].waiters)) or {path: Lock()}


def _is_permit(contender: Contender) -> bool:
    return "-lease-" in contender.node.rpartition("/")[2]


@contextmanager
def _threads() -> Generator[ThreadPoolExecutor, None, None]:
    pool = ThreadPoolExecutor(_THREADS)
    try:
        yield pool
    finally:
        # After Ctrl-C, don't wait for the timeout of a read. Closing the client ends it.
        pool.shutdown(wait=False, cancel_futures=True)


def _map(read: Callable[[str], _T], names: Iterable[str]) -> list[_T]:
    with _threads() as pool:
        return list(pool.map(read, names))


class _Search:
    """Requests run in a pool. Their results are handled on the calling thread, so nothing else is shared."""

    def __init__(self, client: Client, timeout: float, pool: ThreadPoolExecutor) -> None:
        self._client, self._timeout, self._pool = client, timeout, pool
        self._began, self._asked = time.monotonic(), 0
        self._locks: dict[str, Lock] = {}
        self._visited: set[str] = set()
        self._pending: dict[Future[Any], Callable[[Future[Any]], None]] = {}

    def run(self, first: dict[str, Lock]) -> dict[str, Lock]:
        self._add(first)
        while self._pending:
            for done in wait(self._pending, return_when=FIRST_COMPLETED).done:
                self._pending.pop(done)(done)
        return self._locks

    def _submit(self, request: Callable[[], _T], handle: Callable[[Future[_T]], None]) -> None:
        self._pending[self._pool.submit(request)] = handle

    def _add(self, locks: dict[str, Lock]) -> None:
        for path, lock in locks.items():
            if self._locks.setdefault(path, lock) is not lock:
                continue
            for holder in lock.holders:
                holder.problem = self._reason_not_to_ask(holder, lock)
                if holder.problem is None:
                    self._asked += 1
                    self._submit(
                        partial(self._ask, holder.contender.node), partial(self._take_answer, holder)
                    )

    def _ask(self, node: str) -> bytes | None:
        # Measure a round trip first, so that a slow link does not use up the holder's time.
        began = time.monotonic()
        self._client.value(node).get(stale=True, timeout=self._timeout)
        round_trip = time.monotonic() - began
        try:
            return diagnostics.ask_holder(self._client, node, PATIENCE + _ROUND_TRIPS * round_trip)
        except AcquireTimeout:
            # Blame the holder only if the server still responds. Otherwise this read fails.
            self._client.value(node).get(stale=True, timeout=self._timeout)
            causes = "it is frozen or disconnected, or its zkcoord is too old"
            raise BadAnswer(f"no answer in {PATIENCE:g} s: {causes}") from None

    def _reason_not_to_ask(self, holder: Holder, lock: Lock) -> str | None:
        contenders = [*(each.contender for each in lock.holders), *lock.waiters]
        if holder.contender.library != "zkcoord":
            return f"not asked: it uses another library ({holder.contender.library})"
        if any(
            each.library not in _TOLERANT or "-latch-" in each.node.rpartition("/")[2] for each in contenders
        ):
            return "not asked: a waiter of another library might take the question for a release"
        return f"not asked: only {_MAX_ASKED} holders are" if self._asked >= _MAX_ASKED else None

    def _take_answer(self, holder: Holder, done: Future[bytes | None]) -> None:
        holder.answered_after = time.monotonic() - self._began
        try:
            if (data := done.result()) is None:
                holder.problem = "it has released the lock in the meantime"
                return
            holder.answer = parse(data)
        except NotAuthorized:
            holder.problem = "not asked: this login may not write to the lock; use that of the holder"
        except (BadAnswer, ZkcoordError) as error:
            holder.problem = str(error)
        else:
            for path in [each.path for hold in holder.answer.holds for each in hold.waits]:
                if path not in self._visited and path not in self._locks:
                    self._visited.add(path)
                    read = partial(_read_or_explain, self._client, path, self._timeout)
                    self._submit(read, lambda done: self._add(done.result()))
