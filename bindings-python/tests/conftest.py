"""The fixtures and helpers of all tests: one real server, and a separate chroot for every test."""

import atexit
import contextlib
import gc
import itertools
import os
import socket
import subprocess
import sys
import textwrap
import threading
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any, AnyStr

import pytest

sys.path.insert(0, str(Path(__file__).parents[2] / "tests/kit/python"))

# isort: split
import zkcoord_environment  # noqa: F401 (builds zkcoord)

# isort: split
import zkcoord
from zkcoord_testkit import Kit, Observer, Proxy, ZooKeeper

# Whether tests take their long forms: all cases, more rounds, other seeds.
FULL = os.environ.get("ZKCOORD_FULL") == "1"
SEED = int(os.environ.get("ZKCOORD_TEST_LONG_SEED", "0")) if FULL else 0
# So long that no stall of a loaded machine loses a lock.
SESSION_TIMEOUT = 20.0
# For the tests that wait for the end of a lease or of a session.
SHORT_SESSION_TIMEOUT = 4.0
# Longer than any operation of the tests takes, and short enough to notice a hang.
TIMEOUT = 30.0
# The seconds by which a loaded machine may miss a deadline.
LATENESS = 5.0

_refusing = socket.socket()
_refusing.bind(("127.0.0.1", 0))
atexit.register(_refusing.close)
# An address that refuses connections. It is bound, so no other program can listen there.
REFUSING = f"127.0.0.1:{_refusing.getsockname()[1]}"

collect_ignore = [] if sys.platform == "win32" else ["test_windows.py"]

_numbers = itertools.count()


def pytest_collection_finish() -> None:
    """Keeps the many objects of pytest out of the garbage collections that tests ask for."""
    gc.freeze()


def pytest_runtest_setup(item: pytest.Item) -> None:
    if sys.platform == "win32" and (marker := item.get_closest_marker("unix")):
        pytest.skip(f"needs Unix: {marker.args[0]}")


def eventually(condition: Callable[[], bool], timeout: float = TIMEOUT) -> bool:
    """Returns whether the condition becomes true within the timeout in seconds."""
    deadline, pause = time.monotonic() + timeout, 0.005
    while not condition():
        if time.monotonic() > deadline:
            return False
        time.sleep(pause := min(1.3 * pause, 0.1))
    return True


class Sandbox:
    """The part of a server that one test uses: its chroot, its clients, and an observer."""

    def __init__(self, zookeeper: ZooKeeper) -> None:
        self.zookeeper = zookeeper
        self.root = f"/python-{os.getpid()}-{next(_numbers)}"
        self.hosts = zookeeper.hosts + self.root
        self.observer: Observer = zookeeper.observer
        self.observer.create_all(self.root)
        self._clients: list[zkcoord.Client] = []
        self._processes: list[subprocess.Popen[Any]] = []

    def client(self, session_timeout: float = SESSION_TIMEOUT) -> zkcoord.Client:
        client = zkcoord.connect(self.hosts, session_timeout=session_timeout)
        self._clients.append(client)
        return client

    def children(self, path: str) -> list[str]:
        return self.observer.children(self.root + path) or []

    def await_children(self, path: str, count: int) -> None:
        assert eventually(lambda: len(self.children(path)) == count), self.children(path)

    def expire_holder(self, path: str) -> None:
        """Ends the session that holds a lock, so that a test need not wait for its timeout."""
        nodes = [self.observer.exists(f"{self.root}{path}/{name}") for name in self.children(path)]
        self.zookeeper.expire(min(filter(None, nodes), key=lambda node: node.czxid).ephemeral_owner)

    def run_python(self, program: str) -> subprocess.Popen[str]:
        """Starts a Python program, in which ``hosts`` is the connect string."""
        prelude = f"import os, signal, sys, threading, time, zkcoord\nhosts = {self.hosts!r}\n"
        # Without the warning of a fork() beside threads, as in pyproject.toml.
        warnings = ["-W", "error", "-W", "ignore:This process:DeprecationWarning"]
        return self.reaped(
            subprocess.Popen(
                [sys.executable, *warnings, "-c", prelude + textwrap.dedent(program)],
                stdin=subprocess.PIPE,
                stdout=subprocess.PIPE,
                stderr=subprocess.PIPE,
                text=True,
            )
        )

    def reaped(self, process: subprocess.Popen[AnyStr]) -> subprocess.Popen[AnyStr]:
        """Returns the process, which is killed at the end of the test if it still runs, because the test has failed.

        Its object would otherwise be collected during another test, and warn there.
        """
        self._processes.append(process)
        return process

    def close(self) -> None:
        for process in self._processes:
            if process.poll() is None:
                process.kill()
            # Closes the pipes too, which a process that it has started may keep open.
            for pipe in (process.stdin, process.stdout, process.stderr):
                if pipe is not None:
                    with contextlib.suppress(BrokenPipeError):
                        pipe.close()
            process.wait()
        for client in self._clients:
            client.close()


class Proxied(Sandbox):
    """A sandbox whose clients reach the server through a proxy, with which the test makes outages."""

    def __init__(self, zookeeper: ZooKeeper, proxy: Proxy) -> None:
        super().__init__(zookeeper)
        self.proxy = proxy
        self.hosts = proxy.address + self.root

    def close(self) -> None:
        # A client without a server takes seconds to close.
        for fault in (self.proxy.refuse, self.proxy.stall, self.proxy.hold_replies):
            fault(False)
        super().close()


class Database:
    """A database in memory for miss guards, which records the keys that were looked up."""

    def __init__(self, **values: object) -> None:
        self.values: dict[Any, object] = dict(values)
        self.asked: list[object] = []

    def query(self, key: object) -> object | None:
        self.asked.append(key)
        return self.values.get(key)


class Background(threading.Thread):
    """A thread. ``finish`` waits for it, and returns its result or raises its error."""

    def __init__(self, work: Callable[[], object]) -> None:
        super().__init__(daemon=True)
        self._work = work
        self._result: object = None
        self._error: BaseException | None = None
        self.start()

    def run(self) -> None:
        try:
            self._result = self._work()
        except BaseException as error:
            self._error = error

    def await_waiting(self, client: zkcoord.Client) -> None:
        """Returns when the thread waits in a call of the client, also one that servers know nothing of."""
        stat = Path(f"/proc/self/task/{self.native_id}/stat")
        assert eventually(lambda: stat.read_text().rpartition(")")[2].split()[0] == "S")
        # The client begins its calls in order.
        client.counter("/later").get()

    def finish(self) -> object:
        self.join(TIMEOUT)
        assert not self.is_alive(), "the thread is still running"
        if self._error is not None:
            raise self._error
        return self._result


@pytest.fixture(scope="session")
def kit() -> Iterator[Kit]:
    with Kit() as kit:
        yield kit


@pytest.fixture(scope="session")
def zookeeper(kit: Kit) -> Iterator[ZooKeeper]:
    with kit.zookeeper() as zookeeper:
        yield zookeeper


@pytest.fixture(scope="session")
def secure(kit: Kit) -> Iterator[ZooKeeper]:
    """A server with a port for TLS."""
    with kit.zookeeper(tls=True) as zookeeper:
        yield zookeeper


@pytest.fixture
def sandbox(zookeeper: ZooKeeper) -> Iterator[Sandbox]:
    sandbox = Sandbox(zookeeper)
    yield sandbox
    sandbox.close()


@pytest.fixture
def client(sandbox: Sandbox) -> zkcoord.Client:
    return sandbox.client()


@pytest.fixture
def proxied(kit: Kit, zookeeper: ZooKeeper) -> Iterator[Proxied]:
    with kit.proxy(zookeeper.hosts) as proxy:
        sandbox = Proxied(zookeeper, proxy)
        yield sandbox
        sandbox.close()


@pytest.fixture
def print_result(capsys: pytest.CaptureFixture[str]) -> Callable[[str], None]:
    """Prints measurements even if the test passes."""

    def print_result(text: str) -> None:
        with capsys.disabled():
            print(f"\n    {text}", end="", flush=True)

    return print_result


def encrypted_key(secure: ZooKeeper) -> str:
    """Returns the file of the client's key, encrypted with the password ``secret``."""
    key = secure.tls["key"]
    arguments = ["-in", key, "-passout", "pass:secret", "-out", f"{key}.encrypted"]
    subprocess.run(["openssl", "pkcs8", "-topk8", *arguments], check=True)
    return f"{key}.encrypted"
