"""Distributed locks and counters over the ZooKeeper ensemble that you already run.

::

    import zkcoord

    with zkcoord.connect("zk1:2181,zk2:2181/app") as client:
        with client.mutex("/locks/report").acquire(timeout=5) as guard:  # raises AcquireTimeout
            for row in rows:
                guard.check()  # raises LockLost
                write(row, fence=guard.token)
        runs = client.counter("/counters/runs").increment()

Times are in seconds; ``timeout=None`` waits forever, ``timeout=0`` tries once. All errors are subclasses of
:class:`ZkcoordError`. Clients, and all objects made from them, may be used from several threads. A child of ``fork()``
must connect again: objects made by its parent raise :class:`ForkedError` there. Clients are closed when the interpreter
exits.

:mod:`zkcoord.aio` provides the same API for asyncio.

``with mutex:`` is short for ``with mutex.acquire():``. A reentrant mutex belongs to the thread that acquired it. In a
thread pool, release the mutex before your function returns. Otherwise the next function that runs on that thread
could reenter the lock.

zkcoord cannot be imported in a subinterpreter. For ``mod_wsgi``, set ``WSGIApplicationGroup %{GLOBAL}``.

Results such as those of ``inspect()`` are dataclasses, which ``json.dumps(asdict(result), default=str)`` serializes.
Any object with ``__index__`` is accepted as an integer, including those of numpy.

Callbacks run one at a time on a zkcoord thread, except those of ``on_lost``, which run concurrently. A callback that
returns a coroutine or a generator is reported as if it had raised :class:`InvalidArgument`. Under gevent and eventlet,
callbacks and log handlers run in greenlets of the main thread. They may use green locks, but do not keep the hub alive.
If the hub stays blocked after a loss (for 1.25 s by default), ``on_lost`` runs on a real thread, where green objects
are unsafe.
"""

from zkcoord._runtime import exit as _exit
from zkcoord._zkcoord import __version__
from zkcoord.access import Access
from zkcoord.client import Client, connect
from zkcoord.contender import Contender, Queue
from zkcoord.counter import Counter
from zkcoord.counter_watch import CounterWatch
from zkcoord.decision import Decision
from zkcoord.decorator import locked
from zkcoord.election import Election, LeaderWatch
from zkcoord.errors import (
    AcquireTimeout,
    BadData,
    Cancelled,
    ClosedError,
    ConnectionLost,
    CounterOverflow,
    ForkedError,
    Indeterminate,
    InternalError,
    InvalidArgument,
    JobNotDone,
    LockLost,
    NotAuthorized,
    QuotaExceeded,
    SequenceExhausted,
    SessionExpired,
    Unsupported,
    WouldDeadlock,
    ZkcoordError,
)
from zkcoord.group import Group, GroupWatch, Membership
from zkcoord.guard import Guard, Lost
from zkcoord.job_status import JobStatus
from zkcoord.literals import Acl, CounterFormat, Library, ObjectKind, Scheme, State
from zkcoord.member import Member
from zkcoord.metrics import Metric, Metrics, Series
from zkcoord.miss_guard import MissGuard
from zkcoord.multi_mutex import MultiMutex
from zkcoord.mutex import Mutex
from zkcoord.no_turn import NoTurn
from zkcoord.object_info import ObjectInfo
from zkcoord.once import Once, Turn
from zkcoord.paths import key_path
from zkcoord.permit_reservation import PermitReservation
from zkcoord.rate_limiter import RateLimiter
from zkcoord.reentrant_mutex import ReentrantMutex
from zkcoord.rw_lock import RwLock
from zkcoord.sasl import Sasl
from zkcoord.semaphore import Semaphore
from zkcoord.shards import Shards
from zkcoord.shared import shared_client
from zkcoord.stats import HoldStats, WaitStats
from zkcoord.stored import Stored
from zkcoord.striped_counter import StripedCounter
from zkcoord.sweep_report import SweepReport
from zkcoord.tls import Tls
from zkcoord.unique_numbers import UniqueNumbers
from zkcoord.value import Value, ValueWatch
from zkcoord.versioned import Versioned
from zkcoord.window_counter import WindowCounter

__all__ = [
    "Access",
    "Acl",
    "AcquireTimeout",
    "BadData",
    "Cancelled",
    "Client",
    "ClosedError",
    "ConnectionLost",
    "Contender",
    "Counter",
    "CounterFormat",
    "CounterOverflow",
    "CounterWatch",
    "Decision",
    "Election",
    "ForkedError",
    "Group",
    "GroupWatch",
    "Guard",
    "HoldStats",
    "Indeterminate",
    "InternalError",
    "InvalidArgument",
    "JobNotDone",
    "JobStatus",
    "LeaderWatch",
    "Library",
    "LockLost",
    "Lost",
    "Member",
    "Membership",
    "Metric",
    "Metrics",
    "MissGuard",
    "MultiMutex",
    "Mutex",
    "NoTurn",
    "NotAuthorized",
    "ObjectInfo",
    "ObjectKind",
    "Once",
    "PermitReservation",
    "Queue",
    "QuotaExceeded",
    "RateLimiter",
    "ReentrantMutex",
    "RwLock",
    "Sasl",
    "Scheme",
    "Semaphore",
    "SequenceExhausted",
    "Series",
    "SessionExpired",
    "Shards",
    "State",
    "Stored",
    "StripedCounter",
    "SweepReport",
    "Tls",
    "Turn",
    "UniqueNumbers",
    "Unsupported",
    "Value",
    "ValueWatch",
    "Versioned",
    "WaitStats",
    "WindowCounter",
    "WouldDeadlock",
    "ZkcoordError",
    "__version__",
    "connect",
    "key_path",
    "locked",
    "shared_client",
]

_exit.install()
