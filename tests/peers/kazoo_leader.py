"""A candidate of kazoo's Election. README.md describes it."""

import os
import sys
import threading
import time
from typing import ClassVar

from kazoo.client import KazooClient
from kazoo.exceptions import (
    BadVersionError,
    ConnectionClosedError,
    ConnectionLoss,
    KazooException,
    NoNodeError,
)
from kazoo.recipe.election import Election
from kazoo.recipe.lock import Lock


class CuratorNamedLock(Lock):
    """A lock whose nodes Curator and zkcoord see, as zkcoord's `inspect` advises."""

    _NODE_NAME = "-lock-"
    _EXCLUDE_NAMES: ClassVar = ["-lock-"]


class Leader:
    """Leads whenever elected, and writes the record."""

    def __init__(self, client: KazooClient, path: str, record: str) -> None:
        self.client = client
        self.path = path
        self.record = record
        self.resigned = threading.Event()

    def run(self) -> None:
        """Is a candidate until the process ends."""
        while True:
            election = Election(self.client, self.path)
            election.lock = CuratorNamedLock(self.client, self.path, f"kazoo-{os.getpid()}")
            try:
                election.run(self.lead, election.lock)
            except KazooException:  # the lock is lost
                time.sleep(0.005)

    def lead(self, lock: Lock) -> None:
        """Writes the record until this candidate resigns."""
        self.resigned.clear()
        while not self.resigned.is_set():
            try:
                self.write(f"{self.path}/{lock.node}")
            except (ConnectionClosedError, ConnectionLoss):  # the outcome of a write is unknown
                time.sleep(0.005)

    def write(self, node: str) -> None:
        """Writes the record again and again. Fails if the lock's node is gone."""
        last, stat = self.client.get(self.record)
        token = self.client.get(node)[1].czxid
        if int(last.split()[0]) > token:
            print(f"error two leaders: {last!r} and {token}", flush=True)
        version = stat.version
        while not self.resigned.is_set():
            transaction = self.client.transaction()
            transaction.check(node, -1)
            transaction.set_data(self.record, f"{token} {os.getpid()}".encode(), version)
            for result in transaction.commit():
                if isinstance(result, BadVersionError):
                    print(f"error two leaders: {node} and another", flush=True)
                if isinstance(result, (NoNodeError, BadVersionError)):
                    raise result
            version += 1
            time.sleep(0.005)


def main() -> None:
    """Answers commands until stdin closes."""
    hosts, path, record, session_ms = sys.argv[1:]
    client = KazooClient(hosts, timeout=int(session_ms) / 1000)
    client.start()
    leader = Leader(client, path, record)
    threading.Thread(target=leader.run, daemon=True).start()
    print("ok", flush=True)
    for line in sys.stdin:
        command, *arguments = line.split()
        if command == "resign":
            leader.resigned.set()
        contenders = Election(client, *arguments).contenders() if command == "contenders" else []
        print("ok", *contenders, flush=True)


if __name__ == "__main__":
    main()
