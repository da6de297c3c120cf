"""Asks the holders of a lock, then those of the locks that they wait for, and so on, all side by side."""

from __future__ import annotations

import time
from collections.abc import Callable
from concurrent.futures import FIRST_COMPLETED, Future, ThreadPoolExecutor, wait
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

# The seconds that all holders have to answer. A holder begins to listen once it has had its lock for a second.
PATIENCE = 2.0
_MAX_ASKED = 64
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
    """The queue of one lock or semaphore, or the reason why it could not be read."""

    holders: list[Holder] = field(default_factory=list[Holder])
    waiters: list[Contender] = field(default_factory=list[Contender])
    is_semaphore: bool = False
    problem: str | None = None


def search(client: Client, path: str, timeout: float) -> dict[str, Lock]:
    """Returns the locks at ``path``, and those that their holders wait for. The client must have no chroot."""
    return _Search(client).run(path, _read(client, path, timeout))


def _read(client: Client, path: str, timeout: float) -> dict[str, Lock]:
    """Returns the locks at a path: usually one, but one for each key of a job, and one for each shard."""
    try:
        queue = list(queues.read(client, path, timeout))
    except BadData:
        if not any(each.kind == "shards" for each in kinds.at(client, path, timeout)):
            raise
        shards = client.value(f"{path}/locks").children(timeout=timeout)
        reads = [client.mutex(f"{path}/locks/{shard}").inspect for shard in shards]
        with ThreadPoolExecutor(_MAX_ASKED) as pool:
            queue = [each for part in pool.map(lambda read: read(timeout=timeout), reads) for each in part]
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


class _Search:
    """Requests run in a pool. Their results are handled on the calling thread, so nothing else is shared."""

    def __init__(self, client: Client) -> None:
        self._client, self._began, self._asked = client, time.monotonic(), 0
        self._locks: dict[str, Lock] = {}
        self._visited: set[str] = set()
        self._pool = ThreadPoolExecutor(2 * _MAX_ASKED)
        self._pending: dict[Future[Any], Callable[[Future[Any]], None]] = {}

    def run(self, path: str, first: dict[str, Lock]) -> dict[str, Lock]:
        with self._pool:
            self._visited.add(path)
            self._add(first)
            while self._pending:
                for done in wait(self._pending, return_when=FIRST_COMPLETED).done:
                    self._pending.pop(done)(done)
        return self._locks

    def _submit(self, request: Callable[[float], _T], handle: Callable[[Future[_T]], None]) -> None:
        # A timeout of 0 would try once, however long the server takes.
        future = self._pool.submit(lambda: request(max(0.001, self._began + PATIENCE - time.monotonic())))
        self._pending[future] = handle

    def _add(self, locks: dict[str, Lock]) -> None:
        for path, lock in locks.items():
            if self._locks.setdefault(path, lock) is not lock:
                continue
            for holder in lock.holders:
                holder.problem = self._reason_not_to_ask(holder, lock)
                if holder.problem is None:
                    self._asked += 1
                    ask = partial(diagnostics.ask_holder, self._client, holder.contender.node)
                    self._submit(ask, partial(self._take_answer, holder))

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
        except AcquireTimeout:
            causes = "it is frozen, disconnected or closed, or its zkcoord is older than 0.3.0"
            holder.problem = f"no answer in {PATIENCE:g} s: {causes}"
        except NotAuthorized:
            holder.problem = "not asked: this login may not write to the lock; use that of the holder"
        except (BadAnswer, ZkcoordError) as error:
            holder.problem = str(error)
        else:
            for path in [wait.path for hold in holder.answer.holds for wait in hold.waits]:
                if path not in self._visited and path not in self._locks:
                    self._visited.add(path)
                    self._submit(partial(_read, self._client, path), partial(self._take_queue, path))

    def _take_queue(self, path: str, done: Future[dict[str, Lock]]) -> None:
        try:
            self._add(done.result())
        except ZkcoordError as error:
            self._locks.setdefault(path, Lock(problem=str(error)))
