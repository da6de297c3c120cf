"""The interface that MemoryServer and ZooKeeper share."""

import inspect
import socket
from collections.abc import Iterator

import pytest
import zkcoord
from conftest import TIMEOUT
from zkcoord.testing import MemoryServer, ZooKeeper

Server = MemoryServer | ZooKeeper


@pytest.fixture(params=[MemoryServer, pytest.param(ZooKeeper, marks=pytest.mark.unix("a shell"))])
def server(request: pytest.FixtureRequest) -> Iterator[Server]:
    with request.param() as server:
        yield server


def test_they_have_the_same_members_and_signatures() -> None:
    def members(kind: type) -> dict[str, inspect.Signature]:
        public = {name: member for name, member in vars(kind).items() if not name.startswith("_")}
        return {name: inspect.signature(getattr(member, "fget", member)) for name, member in public.items()}

    assert members(MemoryServer) == members(ZooKeeper)


def test_the_client_knows_when_expire_returns(server: Server) -> None:
    with zkcoord.connect(server.hosts) as client:
        client.value("/report").set(b"")
        for _ in range(5):
            session = client.session_id
            with client.mutex("/lock").acquire(timeout=TIMEOUT) as guard:
                server.expire(session)
                assert guard.lost.is_set()
                assert client.session_id not in (0, session)
                with pytest.raises(zkcoord.LockLost):
                    guard.set_data("/report", b"late")


def test_a_lock_is_lost_during_a_long_pause(server: Server) -> None:
    with zkcoord.connect(server.hosts, session_timeout=4) as client:
        with client.mutex("/lock") as guard:
            server.pause()
            with pytest.raises(zkcoord.AcquireTimeout):
                client.counter("/n").get(timeout=0.2)
            assert guard.lost.wait(TIMEOUT)
            server.resume()
        with zkcoord.connect(server.hosts) as other:
            other.mutex("/lock").acquire(timeout=TIMEOUT).release()


def test_a_restart_keeps_data_sessions_and_locks(server: Server) -> None:
    with zkcoord.connect(server.hosts, session_timeout=60) as client, client.mutex("/lock") as guard:
        session = client.session_id
        client.counter("/runs").increment()
        server.stop()
        server.stop()
        assert not server.is_running()
        with pytest.raises(ConnectionRefusedError):
            socket.create_connection(("127.0.0.1", int(server.host().split(":")[1])))
        server.start()
        assert client.counter("/runs").increment() == 2
        assert (client.session_id, guard.lost.is_set()) == (session, False)
        with client.mutex("/other") as later:
            assert later.token > guard.token


def test_misuse_raises_the_same_errors(server: Server) -> None:
    for error, message, call in (
        (zkcoord.InvalidArgument, "node 1", lambda: server.stop(1)),
        (zkcoord.InvalidArgument, "session_id", lambda: server.expire(2**63)),
        (ValueError, "not know it", lambda: server.expire(1)),
        (ValueError, "password is wrong", lambda: server.expire(1, b"wrong")),
        (ValueError, "already running", server.start),
        (ValueError, "not running", lambda: (server.stop(), server.pause())),
        (ValueError, "running", lambda: server.expire(1)),
        (OSError, "running", lambda: server.expire(1)),
        (ValueError, "closed", lambda: (server.close(), server.close(), server.start())),
    ):
        with pytest.raises(error, match=message):
            call()
