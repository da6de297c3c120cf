import socket
import struct
import subprocess
import sys

import pytest
import zkcoord
from conftest import TIMEOUT
from kazoo.client import KazooClient
from zkcoord.testing import MemoryServer, StartError


@pytest.fixture
def memory():
    with MemoryServer() as server:
        yield server


def address(server):
    host, port = server.hosts.split(":")
    return host, int(port)


def test_an_expired_session_loses_its_lock(memory):
    with zkcoord.connect(memory.hosts) as client, zkcoord.connect(memory.hosts) as other:
        guard = client.mutex("/lock").acquire()
        memory.expire(client.session_id)
        assert guard.lost.wait(TIMEOUT)
        with other.mutex("/lock").acquire(timeout=TIMEOUT) as successor:
            assert successor.token > guard.token


def test_a_session_can_be_expired_during_a_pause(memory):
    with zkcoord.connect(memory.hosts) as client, client.mutex("/lock") as guard:
        memory.pause()
        memory.expire(client.session_id)
        memory.resume()
        assert guard.lost.wait(TIMEOUT)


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


@pytest.mark.unix("fork")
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
        (StartError, "in use|os error 10048", lambda: MemoryServer(port=address(memory)[1])),
        (zkcoord.InvalidArgument, "port", lambda: MemoryServer(port=2**16)),
        (zkcoord.InvalidArgument, "tick_time", lambda: MemoryServer(tick_time=0)),
        (zkcoord.InvalidArgument, "tick_time", lambda: MemoryServer(tick_time=float("inf"))),
        (zkcoord.InvalidArgument, "only one server", lambda: memory.stop(1)),
    ):
        with pytest.raises(error, match=message):
            call()
