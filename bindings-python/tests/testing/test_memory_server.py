import socket
import struct
import subprocess
import sys

import pytest
import zkcoord
from conftest import TIMEOUT
from kazoo.client import KazooClient
from zkcoord.testing import MemoryServer, StartError, ZooKeeper


@pytest.fixture
def memory():
    with MemoryServer() as server:
        yield server


def address(server):
    host, port = server.hosts.split(":")
    return host, int(port)


def test_it_has_the_members_of_zookeeper():
    assert {name for name in dir(ZooKeeper) if not name.startswith("_")} <= set(dir(MemoryServer))


def test_an_expired_session_loses_its_lock(memory):
    with zkcoord.connect(memory.hosts) as client, zkcoord.connect(memory.hosts) as other:
        guard = client.mutex("/lock").acquire()
        memory.expire(client.session_id)
        assert guard.lost.wait(TIMEOUT)
        with other.mutex("/lock").acquire(timeout=TIMEOUT) as successor:
            assert successor.token > guard.token


def test_a_lock_is_lost_during_a_long_pause(memory):
    with zkcoord.connect(memory.hosts, session_timeout=4) as client:
        guard = client.mutex("/lock").acquire()
        memory.pause(0)
        assert guard.lost.wait(TIMEOUT)
        memory.resume(0)
        with zkcoord.connect(memory.hosts) as other:
            other.mutex("/lock").acquire(timeout=TIMEOUT).release()


def test_a_restart_keeps_data_sessions_and_locks(memory):
    with zkcoord.connect(memory.hosts, session_timeout=60) as client, client.mutex("/lock") as guard:
        session = client.session_id
        client.counter("/runs").increment()
        memory.stop(0)
        assert not memory.is_running(0)
        with pytest.raises(ConnectionRefusedError):
            socket.create_connection(address(memory))
        memory.start(0)
        assert client.counter("/runs").increment() == 2
        assert (client.session_id, guard.lost.is_set()) == (session, False)
        with client.mutex("/other") as later:
            assert later.token > guard.token


@pytest.mark.parametrize("frame", [struct.pack(">i", 2**20), struct.pack(">i", -1), b"\0\0\0\1x", b"GET "])
def test_a_bad_frame_ends_only_its_connection(memory, frame):
    with zkcoord.connect(memory.hosts) as client, socket.create_connection(address(memory), TIMEOUT) as bad:
        bad.sendall(frame)
        assert bad.recv(1) == b""
        assert client.counter("/runs").increment() == 1


def test_responses_that_pile_up_all_arrive(memory):
    kazoo = KazooClient(memory.hosts, timeout=60)
    kazoo.start(TIMEOUT)
    try:
        kazoo.create("/large", bytes(10**6))
        memory.pause()
        reads = [kazoo.get_async("/large") for _ in range(50)]
        memory.resume()
        assert all(len(read.get(timeout=TIMEOUT)[0]) == 10**6 for read in reads)
    finally:
        kazoo.stop()
        kazoo.close()


def test_a_forked_child_can_use_the_server_but_does_not_hold_it_up():
    program = """
import os, zkcoord
from zkcoord.testing import MemoryServer

server, done, leave = MemoryServer(), os.pipe(), os.pipe()
if os.fork() == 0:
    os.close(leave[1])
    server.close()
    with zkcoord.connect(server.hosts) as client:
        client.counter("/runs").increment()
    os.close(done[1])
    os.read(leave[0], 1)
    os._exit(0)
os.close(done[1])
os.read(done[0], 1)
server.stop()
server.start()
with zkcoord.connect(server.hosts) as client:
    print(client.counter("/runs").increment())
"""
    assert subprocess.check_output([sys.executable, "-c", program], timeout=TIMEOUT) == b"2\n"


def test_errors_name_their_cause(memory):
    for error, message, call in (
        (StartError, "in use", lambda: MemoryServer(port=address(memory)[1])),
        (zkcoord.InvalidArgument, "port", lambda: MemoryServer(port=2**16)),
        (zkcoord.InvalidArgument, "tick_time", lambda: MemoryServer(tick_time=0)),
        (zkcoord.InvalidArgument, "tick_time", lambda: MemoryServer(tick_time=float("inf"))),
        (zkcoord.InvalidArgument, "only one server", lambda: memory.stop(1)),
        (ValueError, "does not know it", lambda: memory.expire(1)),
        (ValueError, "password is wrong", lambda: memory.expire(1, b"wrong")),
        (ValueError, "already running", memory.start),
        (ValueError, "not running", lambda: (memory.stop(), memory.pause())),
        (ValueError, "closed", lambda: (memory.close(), memory.start())),
    ):
        with pytest.raises(error, match=message):
            call()
