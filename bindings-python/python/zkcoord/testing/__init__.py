"""Servers for your own tests.

::

    from zkcoord.testing import MemoryServer

    with MemoryServer() as server, zkcoord.connect(server.hosts) as client:
        assert client.counter("/runs").increment() == 1

:class:`MemoryServer` is built in. :class:`ZooKeeper` starts real servers, and needs Java and ZooKeeper's jars. pytest
finds the fixtures ``zookeeper`` and ``zookeeper_hosts`` automatically (see :mod:`pytest_zkcoord`).

Mocks from ``create_autospec`` support ``async with``. To await ``acquire()``, ``begin()`` or ``join()`` instead, assign
it an ``AsyncMock``. Returned objects, including guards, need their own specs: ``client.counter.return_value =
create_autospec(aio.Counter, instance=True)``.
"""

from zkcoord.testing.installation import NotInstalled
from zkcoord.testing.memory_server import MemoryServer
from zkcoord.testing.zookeeper import StartError, ZooKeeper

__all__ = ["MemoryServer", "NotInstalled", "StartError", "ZooKeeper"]
