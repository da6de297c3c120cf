"""The client, from which locks and counters are made."""

from __future__ import annotations

import threading
from collections.abc import Callable, Sequence
from datetime import timedelta
from typing import Self

from zkcoord._interpreter.secrets import takes_secrets
from zkcoord._interpreter.success import is_in_signal_handler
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
from zkcoord._runtime import cooperative
from zkcoord._runtime.owner import current_thread, number_of, running_loop, running_task
from zkcoord.access import Access
from zkcoord.counter import Counter
from zkcoord.election import Election
from zkcoord.group import Group
from zkcoord.literals import Acl, State
from zkcoord.miss_guard import MissGuard
from zkcoord.multi_mutex import MultiMutex
from zkcoord.mutex import Mutex
from zkcoord.object_info import ObjectInfo
from zkcoord.once import Once
from zkcoord.rate_limiter import RateLimiter
from zkcoord.reentrant_mutex import ReentrantMutex
from zkcoord.rw_lock import RwLock
from zkcoord.sasl import Sasl
from zkcoord.semaphore import Semaphore
from zkcoord.shards import Shards
from zkcoord.striped_counter import StripedCounter
from zkcoord.sweep_report import SweepReport
from zkcoord.tls import Tls
from zkcoord.value import Value
from zkcoord.window_counter import WindowCounter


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
) -> Client:
    """Connects to a ZooKeeper ensemble and opens a session.

    With the default ``session_timeout``, the session survives a slow server whose responses take up to 7 s, or up to
    4 s with SASL or TLS 1.2. The client cannot hold locks while responses are that slow.

    If all servers lack changes that the client has seen, as after a restore from a backup, the client waits for up to
    30 session timeouts. It then logs ``the servers went back in time``, gives up its locks and cached state, and opens
    a new session.

    Args:
        hosts: The servers, like ``"zk1:2181,zk2:2181/app"``. The optional path is the chroot, which stands for ``/`` in
            all other calls; it is created if it is missing.
        session_timeout: The seconds after which the servers end the session, and release its locks, if they receive
            nothing from this client. From 0.1 to 86400; the servers may grant less or more.
        connect_timeout: The seconds that connecting may take.
        grace_period: The seconds for which ``close`` or the exit waits for code that runs under a lock. asyncio
            cancels such code two thirds into it, also after ``leave``, ``resign`` or the move of a shard. From 0 to
            86400; ``None``: 3/8 of the session timeout. It never extends a lease or a ``max_hold``.
        identity: The text by which others see this client in a queue. ``None``: ``host:pid``.
        auth: The scheme and the credentials, like ``("digest", "user:password")``, or a list of such pairs.
        sasl: The login by DIGEST-MD5 or Kerberos. Servers without SASL are not used then.
        tls: The options of encrypted connections. ``None``: connections are not encrypted, unless all servers in
            ``hosts`` begin with ``tcp+tls://``, which is equivalent to ``Tls()``.
        acl: The permissions of the nodes that this client creates. ``"open"``: everybody has all of them.
            ``"creator"``: only clients authenticated like this one. ``"read"``: as ``"creator"``, and everybody may
            read. It is required with ``auth`` or ``sasl``; otherwise ``None`` stands for ``"open"``.
        max_ephemeral_bytes: The bytes that the paths of this client's ephemeral nodes may have in all; a call that
            needs one more node raises :class:`QuotaExceeded`. The default is enough for 25,000 locks like
            ``/locks/orders/4711``. Servers do not start again after a session with more than twice their
            ``jute.maxbuffer``: raise that on all of them first, and give at most 1.9 times its value.
        wait: ``False`` returns at once, so that a program can start during an outage. The client is ``"suspended"``
            until a server answers. Its calls wait for that within their own timeouts, or follow their
            ``on_unreachable``. It tries for ever, also if servers refuse it, and logs why after ``connect_timeout``.

    Raises:
        InvalidArgument: An argument is invalid, or a file of ``tls`` cannot be used.
        ConnectionLost: No server answered within ``connect_timeout``, or TLS failed with all of them.
        NotAuthorized: The servers refused the authentication or the chroot.
        Unsupported: TLS was requested, and zkcoord was built without it; or Kerberos, and it is not installed.

    Example::

        with zkcoord.connect("zk1:2181,zk2:2181/app") as client:
            print(client.counter("/counters/runs").increment())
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
    return Client(operation.wait(), hosts)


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
    """A connection to a ZooKeeper ensemble. Made by ``connect(hosts)``.

    If the session expires, its locks are lost; the client opens a new session and continues to work. It may be used
    from several threads. It is closed at the end of its ``with`` block, by :meth:`close`, or when the interpreter
    exits. If it and everything made from it become unreachable before, it is closed with a :class:`ResourceWarning`,
    unless a guard that was dropped still holds a lock.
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
        """Calls ``fn(state)`` on every change of :attr:`state`, on a thread of zkcoord.

        If states change faster than ``fn`` returns, intermediate states are skipped, but never the latest. ``fn`` must
        not make blocking calls of zkcoord: they raise :class:`~zkcoord.WouldDeadlock` there.

        Returns:
            A function that ends the calls.

        Raises:
            InvalidArgument: ``fn`` is not callable.
            ForkedError: This process is a child of the one that connected.

        Example::

            unsubscribe = client.on_state(lambda state: log.warning("ZooKeeper: %s", state))
        """
        return self._subscriptions.add(
            fn, lambda listener: self._native.on_state(cooperative.callback(listener))
        )

    def request_revoke(self, node: str, timeout: float | timedelta | None = None) -> bool:
        """Asks the owner of a lock's node to release the lock, as Curator's ``Revoker`` does. The owner decides.

        It replaces the data of the node by ``__REVOKE__``. It refuses a node whose name is not that of a contender;
        take the node from :meth:`Mutex.inspect() <zkcoord.Mutex.inspect>`.

        Args:
            node: The path of the node, below the chroot.
            timeout: The seconds that the servers may take. ``None``: no limit; 0: try once.

        Returns:
            ``True`` if the node exists.

        Raises:
            InvalidArgument: An argument is invalid.
            ZkcoordError: Otherwise as :meth:`Mutex.inspect() <zkcoord.Mutex.inspect>`.

        Example::

            for contender in mutex.inspect():
                if contender.role == "holder":
                    client.request_revoke(contender.node)
        """
        return self._request_revoke(node, timeout).wait()

    def access(self, path: str, timeout: float | timedelta | None = None) -> Access:
        """Returns what this client may do at ``path``, tried by requests that change nothing.

        Args:
            path: The directory of a lock, or another node, below the chroot. It need not exist.
            timeout: The seconds that the servers may take. ``None``: no limit; 0: try once.

        Raises:
            ZkcoordError: As for :meth:`Mutex.inspect() <zkcoord.Mutex.inspect>`.

        Example::

            for action, reason in client.access("/locks/report").refusals.items():
                print("may not", action, "there:", reason)
        """
        return self._access(path, timeout).wait()

    def identify(self, path: str, *, timeout: float | timedelta | None = None) -> list[ObjectInfo]:
        """Returns the objects at ``path`` itself, as :meth:`inspect_all` lists them, without reading every child.

        There is usually one or none, but a lock can share its path with a job, a counter or a value.

        Example::

            print([found.kind for found in client.identify("/limits/gpus")])
        """
        return self._identify(path, timeout).wait()

    def inspect_all(
        self, path: str, *, recursive: bool = False, timeout: float | timedelta | None = None
    ) -> list[ObjectInfo]:
        """Lists the locks, counters and other objects at ``path`` and below it, whichever library made them, by path.

        It takes one round trip for each level of nodes, and is no snapshot. Locks that nobody holds are not listed,
        because the servers delete them.

        Args:
            path: Any path below the chroot, also ``"/"``.
            recursive: ``True``: lists everything below ``path``. ``False``: lists its children, and the directories
                among them.
            timeout: The seconds that the servers may take. ``None``: no limit; 0: try once.

        Raises:
            ZkcoordError: As for :meth:`Mutex.inspect() <zkcoord.Mutex.inspect>`.

        Example::

            for found in client.inspect_all("/locks", recursive=True):
                print(found.kind, found.path, found.holder, found.waiters)
        """
        return self._inspect_all(path, recursive, timeout).wait()

    def sweep(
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
        """Deletes what counts no more at ``path`` and below it, and never a value that does.

        These are idle rate limiters and window counters, expired keys of miss guards, and the records and stripes of
        clients that are gone. It is safe while clients use the path. The leader's clock decides what has expired.

        Args:
            path: Any path below the chroot, also ``"/"``.
            dry_run: ``True``: only counts what would be deleted.
            once_older_than: Also deletes the keys of jobs whose record has not been written for so many seconds. The
                job of such a key runs again if a client asks for it. ``None``: all keys are kept.
            empty_directories: ``True``: also deletes the nodes that have no data, and no children any more, such as the
                directories of free locks. The servers do not tell which program has created them.
            on_progress: Called with the counts so far, at most five times a second, on zkcoord's thread for callbacks.
            on_path: Called on that thread with the path of each object that is deleted, or would be in a dry run.
            timeout: The seconds that the whole sweep may take. ``None``: no limit; 0: try once.

        Raises:
            AcquireTimeout: The timeout has passed. The deletes until then are not undone.
            NotAuthorized: This client may not read ``path``, or may not create the child that tells the leader's time.

        Example::

            report = client.sweep("/limits")
            print("deleted", report.deleted, "of", report.examined)
        """
        return self._sweep(
            path, dry_run, once_older_than, empty_directories, on_progress, on_path, timeout
        ).wait()

    def close(self, timeout: float | timedelta | None = None) -> None:
        """Writes the pending additions of striped counters, and ends the session, which releases all its locks.

        Functions that run under its locks, and ``with`` blocks of other threads or tasks, first get the grace period
        to end. If they take longer, this method returns, but their locks stay until they end. If such a function calls
        this method, even from a signal handler, the session ends when the function does.

        Operations in progress raise :class:`~zkcoord.ClosedError`. If no server answers, it waits for a second, or for
        a session timeout if there is something to write; the servers then end the session by its timeout. May be called
        again. It spends at most a quarter of the session timeout on deleting the client's expired data.

        Code under a plain lock is told to stop when all leaders, shards and jobs have ended, or after two thirds of the
        grace period unless it runs inside one of them. The loader of a miss guard is not waited for. Afterwards, the
        ``run`` of an election or of shards raises ``ClosedError``, and ``serve`` returns.

        A ``with`` block or a ``locked`` generator that calls this method keeps its lock until it ends, and is not
        waited for. A function on the main thread that calls it waits for no other thread, and a job is then told to
        stop at once. In asyncio, a task that an ``async with`` block awaits waits here for the whole grace period.

        A guard outside ``with`` keeps its lock until its release if another live thread or task has acquired it, or if
        a signal handler has interrupted its code. After the grace period it warns, and is freed if it was dropped or
        this process asks for the lock again. Other such guards are lost at once.

        At the exit of the interpreter, the same wait applies to locks that are not lost yet, and a running callback
        gets two more seconds. Ctrl-C ends that wait, but a second SIGTERM does not. ``os.execv()`` closes nothing.

        Args:
            timeout: The seconds that it may take, of which running code gets three quarters at most. ``None``: no
                limit but those above.

        Raises:
            AcquireTimeout: The timeout has passed. The client is closed nevertheless.
            ZkcoordError: The pending additions could not be written within a session timeout, with the errors of
                :meth:`StripedCounter.flush() <zkcoord.StripedCounter.flush>`. The client is closed nevertheless.
            WouldDeadlock: It was called from a callback of zkcoord.
            ForkedError: This process is a child of the one that connected.
        """
        # Signal handlers run on the main thread, on top of whatever it was doing.
        is_main = threading.current_thread() is threading.main_thread()
        task = (running := running_task()) and number_of(running)
        # A handler of the event loop is a callback outside any task. Reading the stack is slow, and matters only for
        # bare guards.
        is_callback = task is None and running_loop() is not None
        is_handler = is_main and (is_callback or (self._native.has_bare_guards() and is_in_signal_handler()))
        self._close(
            timeout,
            [current_thread(), task] if task else [current_thread()],
            may_interrupt=is_main,
            follows_signal=is_handler,
            blocks_thread=is_handler or cooperative.dispatcher() is None,
        ).wait()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, kind: object, *_: object) -> None:
        with exiting_block(kind):
            if self._is_shared and not self._closed:
                # A child of multiprocessing or Celery may end without exit handlers.
                self._native.flush_counters().wait()
            else:
                self.close()
