"""The pytest fixtures of zkcoord: a server for tests. pytest finds them automatically.

::

    def test_counts_runs(zookeeper_hosts: str) -> None:
        with zkcoord.connect(zookeeper_hosts) as client:
            assert client.counter("/runs").increment() == 1

This is a separate package that imports nothing of zkcoord before a fixture is used, because pytest also loads it for
test suites that need no ZooKeeper.

To turn it off, pass ``-p no:zkcoord``.
"""

from __future__ import annotations

import uuid
from collections.abc import Iterator
from typing import TYPE_CHECKING

import pytest

if TYPE_CHECKING:
    from zkcoord.testing import MemoryServer, ZooKeeper

_fallback_reasons: list[str] = []


@pytest.fixture(scope="session")
def zookeeper() -> Iterator[ZooKeeper | MemoryServer]:
    """A server for all tests of the session, started when it is first used.

    It is a real ZooKeeper if one is installed, and otherwise the in-memory server. To choose for yourself, define a
    fixture of this name in ``conftest.py``. It can return any object with a ``hosts`` attribute.
    """
    from zkcoord.testing import MemoryServer, NotInstalled, ZooKeeper

    server: ZooKeeper | MemoryServer
    try:
        server = ZooKeeper()
    except NotInstalled as error:
        server = MemoryServer()
        _fallback_reasons.append(str(error))
    with server:
        yield server


@pytest.fixture
def zookeeper_hosts(zookeeper: ZooKeeper | MemoryServer) -> str:
    """The connect string for one test: the servers, and an existing chroot for this test alone."""
    import zkcoord

    hosts = f"{zookeeper.hosts}/test-{uuid.uuid4().hex}"
    zkcoord.connect(hosts).close()  # creates the chroot, for clients that do not
    return hosts


def pytest_terminal_summary(terminalreporter: pytest.TerminalReporter) -> None:
    """Reports a fallback to the in-memory server. A warning would fail suites that run with ``-W error``."""
    while _fallback_reasons:
        terminalreporter.write_line(f"zkcoord: used the in-memory server ({_fallback_reasons.pop()})")
