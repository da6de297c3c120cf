"""A client of the campaign with zkcoord or kazoo. CuratorClient.java is its twin, and README.md describes both."""

from __future__ import annotations

import logging
import os
import random
import sys
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from functools import lru_cache

import zkcoord
from kazoo.client import KazooClient
from kazoo.exceptions import KazooException
from kazoo.retry import KazooRetry

SESSION_S = 10
CHECK_S = 0.1
# Each client adds once and reads once in each tick, and all move to a new counter after so many ticks.
TICK_NS = 500_000_000
TICKS_PER_COUNTER = 7

# A lock that was granted: its token, and a function that returns whether the client still believes that it holds it.
Grant = tuple[int, Callable[[], bool]]


class NotApplied(Exception):
    """The library says that the call changed nothing."""


class Unknown(Exception):
    """The library does not say whether the call changed anything."""


class Zkcoord:
    def __init__(self, hosts: str) -> None:
        client = zkcoord.connect(hosts, session_timeout=SESSION_S, connect_timeout=600)
        self._mutex, self._counter = client.mutex, lru_cache(2)(client.counter)

    @contextmanager
    def hold(self, path: str) -> Iterator[Grant]:
        guard = self._mutex(path).acquire()
        yield guard.token, lambda: guard.is_held
        guard.release()

    def add(self, path: str, amount: int) -> int:
        try:
            return self._counter(path).add(amount, timeout=SESSION_S)
        except zkcoord.AcquireTimeout as error:
            raise NotApplied from error
        except zkcoord.Indeterminate as error:
            raise Unknown from error

    def read(self, path: str) -> int:
        try:
            return self._counter(path).get(timeout=SESSION_S)
        except zkcoord.AcquireTimeout as error:
            raise NotApplied from error


class Kazoo:
    def __init__(self, hosts: str) -> None:
        self._client = KazooClient(
            hosts,
            timeout=SESSION_S,
            connection_retry=KazooRetry(max_tries=-1, max_delay=1),
            command_retry=KazooRetry(max_tries=10, delay=0.01, max_delay=1),
        )
        self._changes = 0
        self._client.add_listener(self._count_change)
        self._client.start(timeout=600)
        # A lock finds the node of an attempt that failed only if the same object tries again.
        self._lock = lru_cache(self._client.Lock)
        self._counter = lru_cache(2)(self._client.Counter)

    def _count_change(self, _state: str) -> None:
        self._changes += 1

    @contextmanager
    def hold(self, path: str) -> Iterator[Grant]:
        lock = self._lock(path)
        while not lock.is_acquired:
            changes = self._changes
            with self._retrying():
                lock.acquire()
        yield int(lock.node[-10:]), lambda: self._changes == changes and self._client.state == "CONNECTED"
        while lock.is_acquired:
            with self._retrying():
                lock.release()

    @contextmanager
    def _retrying(self) -> Iterator[None]:
        try:
            yield
        except KazooException:
            time.sleep(CHECK_S)

    def add(self, path: str, amount: int) -> int:
        try:
            return (self._counter(path) + amount).post_value
        except KazooException as error:
            raise Unknown from error

    def read(self, path: str) -> int:
        try:
            self._client.sync(path)
            return self._counter(path).value
        except KazooException as error:
            raise NotApplied from error


def record(*words: object) -> None:
    # One write for each line, so that neither threads nor a kill tear it apart.
    os.write(1, f"{' '.join(map(str, words))}\n".encode())


def keep_locking(library: Zkcoord | Kazoo, root: str, lock: str, most_checks: int, seed: str) -> None:
    choices = random.Random(f"{seed} {lock}")
    while True:
        with library.hold(f"{root}/{lock}") as (token, believes):
            # Times are taken before the checks, so a pause in between never makes a belief look longer than it was.
            start = now = time.monotonic_ns()
            for _ in range(choices.randint(1, most_checks)):
                if not believes():
                    break
                record("held", lock, token, start, now)
                time.sleep(CHECK_S)
                now = time.monotonic_ns()


def next_tick(offset_ns: int = 0) -> tuple[int, int]:
    """Waits until the offset into the next tick, and returns the counter of that tick and its place there."""
    tick, passed = divmod(time.monotonic_ns(), TICK_NS)
    time.sleep((TICK_NS - passed + offset_ns) / 1e9)
    return divmod(tick + 1, TICKS_PER_COUNTER)


def keep_adding(library: Zkcoord | Kazoo, root: str, client: int) -> None:
    while True:
        counter, place = next_tick()
        digit = client * TICKS_PER_COUNTER + place
        record("adding", counter, digit, time.monotonic_ns())
        try:
            value = library.add(f"{root}/{counter}", 8**digit)
            record("added", counter, digit, value, time.monotonic_ns())
        except NotApplied:
            record("failed", counter, digit)
        except Unknown:
            pass


def keep_reading(library: Zkcoord | Kazoo, root: str, seed: str) -> None:
    choices = random.Random(seed)
    while True:
        counter, _ = next_tick(choices.randrange(TICK_NS // 2))
        start = time.monotonic_ns()
        with suppress(NotApplied):
            record("read", counter, library.read(f"{root}/{counter}"), start, time.monotonic_ns())


def end_process(failure: threading.ExceptHookArgs) -> None:
    """Ends the process at an unexpected error in any thread, which fails the campaign."""
    threading.__excepthook__(failure)
    if "xids do not match" in str(failure.exc_value):
        # kazoo's connection ends for good at an unexpected response. A supervisor would restart the program.
        os.execv(sys.executable, [sys.executable, *sys.argv])
    os._exit(1)


def main(name: str, hosts: str, client: str, seed: str, *locks: str) -> None:
    logging.basicConfig(level=logging.INFO, format="%(asctime)s %(name)s %(message)s")
    library, root = {"zkcoord": Zkcoord, "kazoo": Kazoo}[name](hosts), f"/{name}"
    threading.excepthook = end_process
    for lock, most_checks in (lock.split("=") for lock in locks):
        threading.Thread(target=keep_locking, args=(library, root, lock, int(most_checks), seed)).start()
    threading.Thread(target=keep_reading, args=(library, root, seed)).start()
    adder = threading.Thread(target=keep_adding, args=(library, root, int(client)))
    adder.start()
    adder.join()


if __name__ == "__main__":
    main(*sys.argv[1:])
