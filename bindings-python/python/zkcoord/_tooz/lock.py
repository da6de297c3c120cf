"""The locks of tooz."""
# pyright: reportMissingImports=false

from __future__ import annotations

import sys
import threading
import time
from collections.abc import Callable
from contextlib import suppress
from typing import NamedTuple

from tooz import coordination, locking, utils

import zkcoord
from zkcoord._tooz.errors import translated


class _Hold(NamedTuple):
    thread: int
    guard: zkcoord.Guard


class Lock(locking.Lock):
    """A lock that is exclusive and not reentrant, or shared. Several threads may use one object."""

    def __init__(
        self, name: bytes, path: str, client: Callable[[], zkcoord.Client], held: set[Lock], patience: float
    ) -> None:
        super().__init__(name)
        self._path = path
        self._client = client
        # The seconds for which a call that does not block waits for a server.
        self._patience = patience
        self._has_directory = False
        # tooz keeps a lock until it is released, even if the program drops it.
        self._held = held
        self._holds: list[_Hold] = []
        self._changing = threading.Lock()

    def acquire(
        self, blocking: bool | float = True, shared: bool = False, timeout: float | None = None
    ) -> bool:
        """Acquires the lock, and returns whether it did so in time."""
        blocking, timeout = utils.convert_blocking(blocking, timeout)
        with translated():
            guard = self._acquire(shared, timeout if blocking else 0)
        if guard is not None:
            with self._changing:
                self._holds.append(_Hold(threading.get_ident(), guard))
                self._held.add(self)
        return guard is not None

    def _acquire(self, shared: bool, timeout: float | None) -> zkcoord.Guard | None:
        client = self._client()
        lock = (
            client.rw_lock(self._path, scheme="kazoo").read
            if shared
            else client.mutex(self._path, scheme="kazoo")
        )
        is_try = timeout is not None and timeout <= 0
        time_left = _countdown(self._patience if is_try else timeout)
        try:
            self._make_directory(time_left)
            return lock.try_acquire(timeout=time_left()) if is_try else lock.acquire(time_left())
        except zkcoord.AcquireTimeout as error:
            if is_try:
                raise coordination.ToozConnectionError(str(error), error) from error
            return None
        except zkcoord.WouldDeadlock:
            if timeout is None:
                raise
            return None

    def _make_directory(self, time_left: Callable[[], float | None]) -> None:
        """Creates a persistent directory: the kazoo driver breaks when the servers delete a container."""
        while not self._has_directory:
            with suppress(zkcoord.Indeterminate):
                self._client().value(self._path).compare_and_set(None, b"", timeout=time_left())
                self._has_directory = True

    def release(self) -> bool:
        """Undoes one acquire. Returns ``False`` if the lock was not acquired, or has been lost."""
        with self._changing:
            if (hold := self._hold()) is None:
                return False
            self._holds.remove(hold)
            if not self._holds:
                self._held.discard(self)
        with translated():
            # Not `is_held`, after which the release would not report a loss.
            was_held = hold.guard._native.peek_held()
            try:
                # If no server answers, the lock is lost before the session timeout has passed, and this returns.
                hold.guard.release()
            except zkcoord.LockLost as lost:
                # tooz allows no exception here, and `with lock` discards the result.
                with suppress(OSError, ValueError):  # a closed stream
                    print(f"zkcoord: {lost}", file=sys.stderr)
                return False
        return was_held

    def _hold(self) -> _Hold | None:
        """Returns the last hold of this thread, or else the oldest: after a loss, another thread may have one too."""
        own = [hold for hold in self._holds if hold.thread == threading.get_ident()]
        return next(iter(own[::-1] + self._holds), None)

    def is_still_owner(self) -> bool:
        """Returns whether the lock is certainly held. Makes no request."""
        return (hold := self._hold()) is not None and hold.guard.is_held

    @property
    def acquired(self) -> bool:
        """``True`` from an acquire until its release, as with the other drivers. The lock may have been lost."""
        return bool(self._holds)

    @property
    def token(self) -> int | None:
        """The fencing token, or ``None`` if the lock is not acquired."""
        return None if (hold := self._hold()) is None else hold.guard.token


def _countdown(timeout: float | None) -> Callable[[], float | None]:
    """Returns a function that tells the time left. That is never 0, which would mean "try once"."""
    started = time.monotonic()
    return lambda: None if timeout is None else max(started + timeout - time.monotonic(), 0.001)
