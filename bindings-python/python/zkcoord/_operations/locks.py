"""The shared code of the mutexes, read/write locks and semaphores, and the methods by which a client makes them."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from datetime import timedelta
from typing import TYPE_CHECKING, Generic, Self, TypeVar, cast

from zkcoord import _arguments, _zkcoord
from zkcoord._operations.base import PublicObject, RecipeWithStats, public_name
from zkcoord._runtime.owner import enclosing_owner
from zkcoord._runtime.spans import Subject
from zkcoord.contender import Contender, Queue
from zkcoord.literals import Scheme

if TYPE_CHECKING:
    from zkcoord._operations.client import ClientOperations

_Mutex = TypeVar("_Mutex")
_ReentrantMutex = TypeVar("_ReentrantMutex")
_RwLock = TypeVar("_RwLock")
_Semaphore = TypeVar("_Semaphore", bound="SemaphoreOperations")
_MultiMutex = TypeVar("_MultiMutex")

_SIDES = ("read", "write")


class LockFactory(Generic[_Mutex, _ReentrantMutex, _RwLock, _Semaphore, _MultiMutex]):
    """The part of a client that makes locks."""

    _native: _zkcoord.Client
    _mutex_class: Callable[[_zkcoord.Mutex, object, str, Subject], _Mutex]
    _reentrant_mutex_class: Callable[[_zkcoord.ReentrantMutex, object, str, Subject], _ReentrantMutex]
    _rw_lock_class: Callable[[_Mutex, _Mutex, str], _RwLock]
    _semaphore_class: Callable[[_zkcoord.Semaphore, object, str, Subject], _Semaphore]
    _multi_mutex_class: Callable[[_zkcoord.MultiMutex, object, str, Subject], _MultiMutex]

    def mutex(
        self,
        path: str,
        *,
        scheme: Scheme | None = None,
        handoff: int = 0,
        linger: float | timedelta = 0.0,
        identity: str | None = None,
        name: str | None = None,
    ) -> _Mutex:
        """Returns a lock at ``path``. Makes no request.

        Args:
            path: The directory of the lock, below the chroot, like ``"/locks/report"``; created if it is missing.
            scheme: The node names to use, which decide the libraries that the lock excludes: ``"curator"`` (also
                go-zookeeper) or ``"kazoo"``. All clients of the path must use the same scheme. ``None``: Curator's
                names, but an acquire that meets a node of kazoo raises :class:`~zkcoord.InvalidArgument`.
            handoff: How many times in a row the threads or tasks of this client may hand the lock to each other without
                a request before other clients get their turn. Guards handed over share one token, so the token does not
                fence one of them off from the next. With 0 every acquisition queues on the server, in order of arrival.
            linger: For how many seconds a released lock may stay with this client while no other client wants it, up
                to a day. The next acquisition then takes no request, and its guard has the same token. When another
                client queues, the lock is released for it, but that client's first ``try_acquire`` still finds the lock
                taken. With 0 a release is a release.
            identity: The text in its nodes, such as an address or a reason, which ``inspect()`` shows. ``None``: that
                of the client. The lock is handed over and lingers only for mutexes with the same identity.
            name: Its label in metrics. Locks with the same name are counted together.

        Raises:
            InvalidArgument: An argument is invalid.

        Example::

            with client.mutex("/locks/report").acquire(timeout=5) as guard:
                write_report(fence=guard.token)
        """
        native = self._native.mutex(
            *_path_and_scheme(path, scheme),
            _arguments.count("handoff", handoff),
            _arguments.seconds("linger", linger),
            _arguments.labels(identity, name),
        )
        return self._mutex_class(native, self, path, ("mutex", name, path))

    def reentrant_mutex(
        self, path: str, *, scheme: Scheme | None = None, identity: str | None = None, name: str | None = None
    ) -> _ReentrantMutex:
        """Returns a lock at ``path`` that its owner, a thread or a task, may acquire again. Makes no request.

        Args:
            path: The directory of the lock, below the chroot; created if it is missing.
            scheme: As for :meth:`mutex`.
            identity: As for :meth:`mutex`.
            name: As for :meth:`mutex`.

        Raises:
            InvalidArgument: An argument is invalid.

        Example::

            with client.reentrant_mutex("/locks/report").acquire(timeout=5) as guard:
                write_report(fence=guard.token)
        """
        native = self._native.reentrant_mutex(
            *_path_and_scheme(path, scheme), _arguments.labels(identity, name)
        )
        return self._reentrant_mutex_class(native, self, path, ("reentrant_mutex", name, path))

    def rw_lock(
        self, path: str, *, scheme: Scheme | None = None, identity: str | None = None, name: str | None = None
    ) -> _RwLock:
        """Returns a read/write lock at ``path``. Makes no request.

        Args:
            path: The directory of the lock, below the chroot; created if it is missing.
            scheme: As for :meth:`mutex`.
            identity: As for :meth:`mutex`.
            name: As for :meth:`mutex`.

        Raises:
            InvalidArgument: An argument is invalid.

        Example::

            catalogue = client.rw_lock("/locks/catalogue")
            with catalogue.read.acquire(timeout=5):
                look_up()
        """
        sides = self._native.rw_lock(*_path_and_scheme(path, scheme), _arguments.labels(identity, name))
        read, write = (
            self._mutex_class(native, self, f"{path} ({side})", (f"{side}_lock", name, path))
            for native, side in zip(sides, _SIDES, strict=True)
        )
        return self._rw_lock_class(read, write, path)

    def semaphore(
        self, path: str, permits: int, *, identity: str | None = None, name: str | None = None
    ) -> _Semaphore:
        """Returns a semaphore at ``path``. Makes no request.

        Args:
            path: The directory of the semaphore, below the chroot; created if it is missing.
            permits: The number of permits. No caller takes permits beyond its own number.
            identity: As for :meth:`mutex`.
            name: As for :meth:`mutex`.

        Raises:
            InvalidArgument: An argument is invalid.

        Example::

            with client.semaphore("/limits/downloads", permits=10).acquire(timeout=5):
                download()
        """
        checked, capacity = _arguments.text("path", path), _arguments.count("semaphore.permits", permits)
        native = self._native.semaphore(checked, capacity, _arguments.labels(identity, name))
        made = self._semaphore_class(native, self, f"{path} permits={permits}", ("semaphore", name, path))
        made._capacity = capacity
        return made

    def multi_mutex(
        self,
        paths: Iterable[str],
        *,
        scheme: Scheme | None = None,
        identity: str | None = None,
        name: str | None = None,
    ) -> _MultiMutex:
        """Returns a lock of several mutexes, of which it holds all or none. Makes no request.

        Args:
            paths: The directories of the mutexes, below the chroot, in any order; created if they are missing.
            scheme: As for :meth:`mutex`.
            identity: As for :meth:`mutex`.
            name: As for :meth:`mutex`.

        Raises:
            InvalidArgument: An argument is invalid.

        Example::

            with client.multi_mutex(["/accounts/7", "/accounts/12"]).acquire(timeout=5) as guard:
                move_money(fences=[guard.token_of("/accounts/7"), guard.token_of("/accounts/12")])
        """
        checked = _arguments.texts("paths", paths)
        native = self._native.multi_mutex(
            checked, _arguments.scheme(scheme), _arguments.labels(identity, name)
        )
        return self._multi_mutex_class(
            native, self, " ".join(checked), ("multi_mutex", name, ", ".join(checked))
        )


class MutexOperations(RecipeWithStats[_zkcoord.Mutex | _zkcoord.ReentrantMutex]):
    """The operations of a mutex, except for acquiring it."""

    _subject: Subject

    def _for_call(self) -> _zkcoord.Mutex | _zkcoord.ReentrantMutex:
        """Returns the native lock. Inside a block of the same read/write lock, it has the owner of that block."""
        kind, _, path = self._subject
        if kind not in ("read_lock", "write_lock"):
            return self._native
        owner = enclosing_owner(cast("ClientOperations", self._client)._native, path)
        return self._native if owner is None else cast("_zkcoord.Mutex", self._native).owned_by(owner)

    def _inspect(self, timeout: float | timedelta | None) -> _zkcoord.Op[Queue]:
        return self._native.inspect(_arguments.timeout(timeout)).then(_queue)


class SemaphoreOperations(RecipeWithStats[_zkcoord.Semaphore]):
    """The operations of a semaphore, except for acquiring permits."""

    _capacity: int

    def _inspect(self, timeout: float | timedelta | None) -> _zkcoord.Op[Queue]:
        return self._native.inspect(_arguments.timeout(timeout)).then(_queue)


class RwLockSides(PublicObject, Generic[_Mutex]):
    """The two sides of a read/write lock."""

    def __init__(self, read: _Mutex, write: _Mutex, path: str) -> None:
        self.read = read
        self.write = write
        self._path = path

    def __copy__(self) -> Self:
        return self  # a shallow copy would share all its state

    def __repr__(self) -> str:
        return f"<{public_name(self)} {self._path}>"


def _queue(found: _zkcoord._Fields) -> Queue:
    return Queue((Contender(**contender) for contender in found["contenders"]), found["warnings"])


def _path_and_scheme(path: str, scheme: str | None) -> tuple[str, str | None]:
    return _arguments.text("path", path), _arguments.scheme(scheme)
