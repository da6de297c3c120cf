"""The holders of outages.py, with zkcoord or kazoo. CuratorHolders.java is the twin, and README.md describes both."""

from __future__ import annotations

import os
import random
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress

import zkcoord
from kazoo.client import KazooClient
from kazoo.exceptions import KazooException
from kazoo.retry import KazooRetry

SESSION_S = 10


class Zkcoord:
    def __init__(self, hosts: str) -> None:
        self._client = zkcoord.connect(hosts, session_timeout=SESSION_S, connect_timeout=60)

    def try_lock(self, path: str) -> bool:
        self._guard = self._client.mutex(path).try_acquire()
        return self._guard is not None

    def write(self, path: str) -> None:
        self._client.value(path).set(b"")


class Kazoo:
    def __init__(self, hosts: str) -> None:
        retry = KazooRetry(max_tries=-1, max_delay=1)
        self._client = KazooClient(hosts, timeout=SESSION_S, connection_retry=retry)
        self._client.start(timeout=60)

    def try_lock(self, path: str) -> bool:
        return self._client.Lock(path).acquire(blocking=False)

    def write(self, path: str) -> None:
        self._client.set(path, b"")


def main(name: str, hosts: str, root: str, count: str) -> None:
    library = {"zkcoord": Zkcoord, "kazoo": Kazoo}[name]
    paths = [f"{root}/{number}" for number in range(int(count))]

    def hold(path: str) -> Zkcoord | Kazoo:
        # The pings of a real fleet are not in step.
        time.sleep(random.uniform(0, SESSION_S / 3))
        holder = library(hosts)
        if not holder.try_lock(path):
            raise RuntimeError(f"{path} is not free")
        return holder

    def write(holder: Zkcoord | Kazoo) -> None:
        while True:
            with suppress(zkcoord.Indeterminate, KazooException):
                return holder.write("/written")
            time.sleep(0.1)

    pool = ThreadPoolExecutor(len(paths))
    holders = list(pool.map(hold, paths))
    input("holding\n")
    list(pool.map(write, holders))
    rival = library(input("written\n"))
    print(sum(map(rival.try_lock, paths)), flush=True)
    os._exit(0)


if __name__ == "__main__":
    main(*sys.argv[1:])
