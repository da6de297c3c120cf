"""The client for asyncio, from which locks and counters are made."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from datetime import timedelta
from typing import Self

from zkcoord import _zkcoord
from zkcoord._interpreter.secrets import takes_secrets
from zkcoord._operations.block_exit import exiting_block
from zkcoord._operations.client import ClientOperations
from zkcoord._operations.connect import connect_operation
from zkcoord._operations.counters import CounterFactory
from zkcoord._operations.election import ElectionFactory
from zkcoord._operations.group import GroupFactory
from zkcoord._operations.limits import LimitFactory
from zkcoord._operations.locks import LockFactory
from zkcoord._operations.once import OnceFactory
from zkcoord._operations.shards import ShardsFactory
from zkcoord._operations.value import ValueFactory
from zkcoord.access import Access
from zkcoord.aio._awaiting import Awaiting
from zkcoord.aio._bridge import in_loop, result_of
from zkcoord.aio._owner import owner
from zkcoord.aio.counter import Counter
from zkcoord.aio.election import Election
from zkcoord.aio.group import Group
from zkcoord.aio.miss_guard import MissGuard
from zkcoord.aio.multi_mutex import MultiMutex
from zkcoord.aio.mutex import Mutex
from zkcoord.aio.once import Once
from zkcoord.aio.rate_limiter import RateLimiter
from zkcoord.aio.reentrant_mutex import ReentrantMutex
from zkcoord.aio.rw_lock import RwLock
from zkcoord.aio.semaphore import Semaphore
from zkcoord.aio.shards import Shards
from zkcoord.aio.striped_counter import StripedCounter
from zkcoord.aio.value import Value
from zkcoord.aio.window_counter import WindowCounter
from zkcoord.literals import Acl, State
from zkcoord.object_info import ObjectInfo
from zkcoord.sasl import Sasl
from zkcoord.sweep_report import SweepReport
from zkcoord.tls import Tls


@takes_secrets
def connect(
    hosts: str,
    *,
    session_timeout: float | timedelta = 10.0,
    connect_timeout: float | timedelta = 10.0,
    grace_period: float | timedelta | None = None,
    identity: str | None = None,
    auth: tuple[str, str | bytes] | Sequence[tuple[str, str | bytes]] | None = None,
    sasl: Sasl | None = None,
    tls: Tls | None = None,
    acl: Acl | None = None,
    max_ephemeral_bytes: int = 2_000_000,
    wait: bool = True,
) -> Awaiting[Client]:
    """Connects to a ZooKeeper ensemble and opens a session. Await it, or use it in ``async with``.

    Arguments and errors are those of :func:`zkcoord.connect`.

    Example::

        async with aio.connect("zk1:2181,zk2:2181/app") as client:
            print(await client.counter("/counters/runs").increment())
    """
    operation = connect_operation(
        hosts,
        session_timeout,
        connect_timeout,
        identity,
        auth,
        sasl,
        tls,
        acl,
        max_ephemeral_bytes,
        wait,
        grace_period=grace_period,
    )

    # Apart from the coroutine, whose variables a traceback would show: invalid hosts may contain a password.
    def client_of(native: _zkcoord.Client) -> Client:
        return Client(native, hosts)

    async def connect() -> Client:
        return client_of(await result_of(operation))

    return Awaiting(connect())


class Client(
    ClientOperations,
    LockFactory[Mutex, ReentrantMutex, RwLock, Semaphore, MultiMutex],
    GroupFactory[Group],
    CounterFactory[Counter, StripedCounter, WindowCounter],
    LimitFactory[RateLimiter, MissGuard],
    OnceFactory[Once],
    ElectionFactory[Election],
    ShardsFactory[Shards],
    ValueFactory[Value],
):
    """A connection to a ZooKeeper ensemble: :class:`zkcoord.Client` for asyncio. Made by ``connect(hosts)``.

    It is not bound to an event loop: it and everything made from it may be used in several loops, one after another or
    at the same time in several threads. It is closed at the end of its ``async with`` block, by :meth:`close`, or when
    the interpreter exits. If it and everything made from it become unreachable before, it is closed with a
    :class:`ResourceWarning`, unless a guard that was dropped still holds a lock.
    """

    _mutex_class = Mutex
    _reentrant_mutex_class = ReentrantMutex
    _rw_lock_class = RwLock
    _semaphore_class = Semaphore
    _multi_mutex_class = MultiMutex
    _group_class = Group
    _counter_class = Counter
    _striped_counter_class = StripedCounter
    _window_counter_class = WindowCounter
    _rate_limiter_class = RateLimiter
    _miss_guard_class = MissGuard
    _once_class = Once
    _election_class = Election
    _shards_class = Shards
    _value_class = Value

    def on_state(self, fn: Callable[[State], object]) -> Callable[[], None]:
        """Calls ``fn(state)`` on every change of :attr:`state`, in the running event loop.

        ``fn`` is a plain function, which may create tasks. Otherwise as :meth:`zkcoord.Client.on_state`.

        Example::

            unsubscribe = client.on_state(lambda state: log.warning("ZooKeeper: %s", state))
        """
        return self._subscriptions.add(fn, lambda listener: self._native.on_state(in_loop(listener)))

    async def request_revoke(self, node: str, timeout: float | timedelta | None = None) -> bool:
        """Asks the owner of a lock's node to release the lock. As :meth:`zkcoord.Client.request_revoke`."""
        return await result_of(self._request_revoke(node, timeout))

    async def access(self, path: str, timeout: float | timedelta | None = None) -> Access:
        """Returns what this client may do at ``path``. As :meth:`zkcoord.Client.access`."""
        return await result_of(self._access(path, timeout))

    async def identify(self, path: str, *, timeout: float | timedelta | None = None) -> list[ObjectInfo]:
        """Returns the objects at ``path`` itself. As :meth:`zkcoord.Client.identify`."""
        return await result_of(self._identify(path, timeout))

    async def inspect_all(
        self, path: str, *, recursive: bool = False, timeout: float | timedelta | None = None
    ) -> list[ObjectInfo]:
        """Lists the objects at ``path`` and below it. As :meth:`zkcoord.Client.inspect_all`."""
        return await result_of(self._inspect_all(path, recursive, timeout))

    async def sweep(
        self,
        path: str,
        *,
        dry_run: bool = False,
        once_older_than: float | timedelta | None = None,
        empty_directories: bool = False,
        on_progress: Callable[[SweepReport], object] | None = None,
        on_path: Callable[[str], object] | None = None,
        timeout: float | timedelta | None = None,
    ) -> SweepReport:
        """Deletes expired nodes. As :meth:`zkcoord.Client.sweep`, but the event loop runs the callbacks."""
        sweep = self._sweep(
            path, dry_run, once_older_than, empty_directories, on_progress, on_path, timeout, in_loop
        )
        return await result_of(sweep)

    async def close(self, timeout: float | timedelta | None = None) -> None:
        """Writes the pending additions of striped counters, and ends the session, which releases all its locks.

        As :meth:`zkcoord.Client.close`. If it is cancelled, the client is closed nevertheless, and additions that were
        not written until then are lost.
        """
        await result_of(self._close(timeout, [owner()]))

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, kind: object = None, *_: object) -> None:
        with exiting_block(kind):
            if self._is_shared and not self._closed:
                # uvicorn may end without exit handlers.
                await result_of(self._native.flush_counters())
            else:
                await self.close()
