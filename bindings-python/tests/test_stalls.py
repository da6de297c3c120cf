"""Holders outlast stalls of a server with the stock tick and limit of connections, and a lack of threads."""

import socket
import subprocess
import sys
import threading
import time
from contextlib import ExitStack

import pytest
import zkcoord
from conftest import TIMEOUT
from zkcoord_testkit import Kit

linux = pytest.mark.skipif(sys.platform != "linux", reason="needs LD_PRELOAD, or a limit that counts threads")

STALLING_DISK = """
#include <sys/syscall.h>
#include <unistd.h>
int fdatasync(int file) {
    while (access(STALLED, F_OK) == 0) usleep(20000);
    return syscall(SYS_fdatasync, file);
}
"""


def count_connections(server):
    host, port = server.hosts.split(":")
    with socket.create_connection((host, port), TIMEOUT) as connection, connection.makefile() as lines:
        connection.sendall(b"srvr")
        return next(int(line.split()[1]) for line in lines if line.startswith("Connections:")) - 1


@linux
@pytest.mark.slow
def test_clients_leave_room_for_others_while_the_disk_stalls(tmp_path, monkeypatch):
    stalled, library = tmp_path / "stalled", tmp_path / "disk.so"
    compiler = ["gcc", "-shared", "-fPIC", f'-DSTALLED="{stalled}"', "-xc", "-", "-o", library]
    subprocess.run(compiler, input=STALLING_DISK, text=True, check=True)
    monkeypatch.setenv("LD_PRELOAD", str(library))
    with Kit() as kit, ExitStack() as stack:
        server = stack.enter_context(kit.zookeeper(tick_ms=2000, java_options=["-Dzookeeper.forceSync=yes"]))
        clients = [
            stack.enter_context(zkcoord.connect(server.hosts, connect_timeout=TIMEOUT)) for _ in range(4)
        ]
        guards = [
            client.mutex(f"/{number}").acquire(timeout=TIMEOUT) for number, client in enumerate(clients)
        ]
        stack.callback(stalled.unlink, missing_ok=True)
        # In the second stall, the clients have moved recently, and so keep their connections for longer.
        for _ in range(2):
            stalled.touch()
            time.sleep(9)
            assert {client.state for client in clients} == {"suspended"}
            assert count_connections(server) <= 2 * len(clients)
            stalled.unlink()
            for client in clients:
                client.mutex("/renewal").acquire(timeout=TIMEOUT).release()
        for guard in guards:
            guard.check()
            guard.release()


@pytest.mark.timed
def test_pauses_in_a_row_do_not_add_up(kit):
    lost = threading.Event()
    with (
        kit.zookeeper(tick_ms=2000) as server,
        zkcoord.connect(server.hosts) as client,
        client.mutex("/lock") as guard,
    ):
        guard.on_lost(lost.set)
        for _ in range(4):
            server.pause(0)
            time.sleep(3.5)
            server.resume(0)
            assert not lost.wait(2)


@linux
@pytest.mark.slow
def test_a_holder_reconnects_while_it_cannot_start_a_thread(kit, sandbox):
    with kit.zookeeper(tls=True) as server:
        files = {name: server.tls[name] for name in ("ca", "cert", "key")}
        holder = sandbox.run_python(f"""
            import resource
            tls = zkcoord.Tls(**{files!r})
            client = zkcoord.connect({server.tls["hosts"]!r}, tls=tls, session_timeout=60, connect_timeout=60)
            with client.mutex("/lock") as guard:
                time.sleep(11)  # A pool would keep its idle threads for 10 s.
                if os.getuid() == 0:
                    os.setuid(65534)  # The limit does not apply to root.
                resource.setrlimit(resource.RLIMIT_NPROC, (1, 1))
                print("limited", flush=True)
                sys.stdin.readline()
                with client.mutex("/renewal").acquire(timeout={TIMEOUT}):
                    print(guard.is_held, flush=True)
                os._exit(0)
        """)
        assert holder.stdout.readline() == "limited\n"
        server.kill(0)
        # Keep the server down until the outage is logged. A restart alone takes that long only on a busy machine.
        warning = holder.stderr.readline()
        assert warning.startswith("could not reconnect")
        assert "cannot start a thread" in warning
        server.start_node(0)
        assert holder.communicate("\n", timeout=2 * TIMEOUT) == ("True\n", "")
