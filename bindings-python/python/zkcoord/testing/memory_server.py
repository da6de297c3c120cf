"""A server for tests that needs no Java."""

from __future__ import annotations

from datetime import timedelta
from typing import Self

from zkcoord import _arguments, _zkcoord
from zkcoord.testing.sessions import NotRunning, checked_id, password_of
from zkcoord.testing.zookeeper import StartError


class MemoryServer:
    """An in-memory stand-in for ZooKeeper, for development and tests.

    It runs on a thread of this process, listens on 127.0.0.1, and is ready when the constructor returns. It has the
    members of :class:`ZooKeeper`, so a test can use either. Its only node has the number 0.

    It has sessions, watches, transactions, containers and ACLs (``world``, ``auth``, ``digest`` and ``ip``), so the
    locks of kazoo and Curator work with it too. It has no replication, persistence, TLS, quotas or superuser. SASL,
    reconfiguration, TTL nodes, persistent watches, ``getEphemerals``, ``getAllChildrenNumber`` and ``whoAmI`` get
    ZooKeeper's "unimplemented" error.

    Args:
        port: The port to listen on. ``None``: a free one.
        tick_time: The tick in seconds. The shortest session timeout is two ticks.

    Raises:
        InvalidArgument: An argument is invalid.
        StartError: The port is not available.

    Example::

        with MemoryServer() as server, zkcoord.connect(server.hosts) as client:
            guard = client.mutex("/lock").acquire()
            server.expire(client.session_id)
            assert guard.lost.is_set()
    """

    def __init__(self, *, port: int | None = None, tick_time: float | timedelta = 0.25) -> None:
        if port is not None:
            port = _arguments.integer_in(range(1, 2**16), "port", port, "must be from 1 to 65535")
        tick = _arguments.seconds("tick_time", tick_time)
        try:
            self._native = _zkcoord.MemoryServer(port or 0, tick)
        except ValueError as error:
            raise _arguments.invalid("tick_time", tick_time, str(error), "range") from None
        except OSError as error:
            raise StartError(str(error)) from None

    @property
    def hosts(self) -> str:
        """The address for a client, like ``"127.0.0.1:40123"``."""
        return self._native.hosts()

    def host(self, node: int = 0) -> str:
        """Returns the same address as :attr:`hosts`."""
        return self._node(node).hosts()

    def stop(self, node: int = 0) -> None:
        """Closes all connections and refuses new ones. Data and sessions are kept."""
        self._node(node).stop()

    def start(self, node: int = 0) -> None:
        """Restarts a stopped server on the same port. Each session has its whole timeout to reconnect."""
        try:
            self._node(node).start()
        except OSError as error:
            raise StartError(str(error)) from None

    def is_running(self, node: int = 0) -> bool:
        """Returns ``True`` unless the server is stopped or closed."""
        return self._node(node).is_running()

    def pause(self, node: int = 0) -> None:
        """Stops responding, but keeps connections open."""
        self._node(node).pause()

    def resume(self, node: int = 0) -> None:
        """Responds again. Sessions whose timeout passed during the pause expire."""
        self._node(node).resume()

    def expire(self, session_id: int, password: bytes | None = None) -> None:
        """Expires a session, which deletes its ephemeral nodes and closes its connection.

        When this returns, a zkcoord client in this process has lost its locks and has a new session, unless the
        server is paused.

        Args:
            session_id: The id of the session, like :attr:`Client.session_id <zkcoord.Client.session_id>`.
            password: The password of the session, which is checked if it is given.

        Raises:
            ValueError: The session is unknown, the password is wrong, or the server is not running.
        """
        session_id = checked_id(session_id)
        if not self.is_running():
            raise NotRunning("the server is not running: it is stopped or closed")
        if password not in (None, password_of(session_id)):
            raise ValueError(f"session {session_id:#x}: the password is wrong")
        self._native.expire(session_id)

    def log(self, node: int = 0) -> str:
        """Returns a line that identifies the server. Unlike ZooKeeper, it does not log requests or sessions."""
        return f"in-memory server at {self.host(node)}, for development and tests only\n"

    def close(self) -> None:
        """Frees the port and discards the data. May be called again."""
        self._native.close()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def __repr__(self) -> str:
        return f"<zkcoord.testing.MemoryServer {self.hosts}>"

    def _node(self, node: int) -> _zkcoord.MemoryServer:
        _arguments.integer_in(range(1), "node", node, "must be 0: there is only one server")
        return self._native
