"""Connections that go silent without ending. The simulator's grid of outages has many more combinations."""

import contextlib
import signal
import socket
import threading
import time

import pytest
import zkcoord
from conftest import FULL, SESSION_TIMEOUT, SHORT_SESSION_TIMEOUT, TIMEOUT, eventually

pytestmark = pytest.mark.slow


class Nat:
    """Passes bytes on to a server, also those of TLS. A connection that it has forgotten stays open."""

    def __init__(self, upstream):
        self._upstream = ("127.0.0.1", int(upstream.rpartition(":")[2]))
        self._listener = socket.create_server(("127.0.0.1", 0))
        self.address = f"localhost:{self._listener.getsockname()[1]}"
        self._sockets, self._known = [], set()
        self.is_dead = False
        # If set, the next connection gets its first response this late, and is then forgotten.
        self.only_response_after = None
        threading.Thread(target=self._accept, daemon=True).start()

    def forget(self):
        self._known.clear()

    def cut(self):
        for end in list(self._sockets):
            with contextlib.suppress(OSError):
                end.shutdown(socket.SHUT_RDWR)

    def close(self):
        with contextlib.suppress(OSError):
            self._listener.shutdown(socket.SHUT_RDWR)
        self.cut()
        for end in [self._listener, *self._sockets]:
            end.close()

    def _accept(self):
        with contextlib.suppress(OSError):
            while True:
                client, server = self._listener.accept()[0], socket.create_connection(self._upstream)
                self._sockets += [client, server]
                if not self.is_dead:
                    self._known.add(client)
                delay, self.only_response_after = self.only_response_after, None
                for arguments in [(client, client, server, None), (client, server, client, delay)]:
                    threading.Thread(target=self._copy, args=arguments, daemon=True).start()

    def _copy(self, connection, source, sink, delay):
        with contextlib.suppress(OSError):
            while (data := source.recv(65536)) and connection in self._known:
                if delay is not None:
                    time.sleep(delay)
                    self._known.discard(connection)
                sink.sendall(data)
            if connection in self._known:
                sink.shutdown(socket.SHUT_RDWR)


@pytest.fixture
def nat():
    with contextlib.ExitStack() as stack:
        yield lambda upstream: stack.enter_context(contextlib.closing(Nat(upstream)))


def test_a_client_without_locks_does_not_wait_for_the_end_of_a_dead_connection(sandbox, nat):
    path = nat(sandbox.zookeeper.hosts)
    with zkcoord.connect(path.address + sandbox.root, session_timeout=SESSION_TIMEOUT) as client:
        # It has not written, so it has no lease to save.
        path.forget()
        # The client looks for another connection after 1/4 of the session timeout, and ends this one after 5/8.
        assert client.counter("/visits").add(1, timeout=SESSION_TIMEOUT * 9 / 16) == 1


def test_a_lock_outlasts_a_dead_server_and_then_a_dead_connection(sandbox, nat):
    first, second = nat(sandbox.zookeeper.hosts), nat(sandbox.zookeeper.hosts)
    second.is_dead = True
    hosts = f"{first.address},{second.address}{sandbox.root}"
    with zkcoord.connect(hosts, session_timeout=SESSION_TIMEOUT) as client:
        counter, guard = client.counter("/steps"), client.mutex("/lock").acquire(timeout=TIMEOUT)
        guard.on_lost(lambda *_: None)
        first.is_dead, second.is_dead = True, False
        first.cut()
        counter.add(1, timeout=TIMEOUT)
        second.forget()
        counter.add(1, timeout=TIMEOUT)
        assert guard.is_held


@pytest.mark.parametrize("security", ["none", "tls", "sasl"] if FULL else ["none", "tls"])
def test_a_connection_that_goes_silent_during_its_handshake_is_replaced(request, kit, nat, security):
    with contextlib.ExitStack() as stack:
        if security == "tls":
            files = request.getfixturevalue("secure").tls
            hosts = files["hosts"]
            options = {"tls": zkcoord.Tls(ca=files["ca"], cert=files["cert"], key=files["key"])}
        elif security == "sasl":
            hosts = stack.enter_context(kit.zookeeper(sasl="digest")).hosts
            options = {"sasl": zkcoord.Sasl.digest("alice", "alice-secret"), "acl": "open"}
        else:
            hosts, options = request.getfixturevalue("zookeeper").hosts, {}
        path = nat(hosts)
        client = zkcoord.connect(
            path.address, session_timeout=SHORT_SESSION_TIMEOUT, connect_timeout=TIMEOUT, **options
        )
        stack.enter_context(client)
        # The delay makes the server look busy.
        path.only_response_after = SHORT_SESSION_TIMEOUT / 10
        path.cut()
        # The handshake itself times out only after six session timeouts.
        assert client.counter("/absent").get(timeout=4 * SHORT_SESSION_TIMEOUT) == 0
        assert path.only_response_after is None


@pytest.mark.unix("signals")
def test_a_busy_writer_reconnects_after_its_own_pause_and_knows_every_outcome(proxied):
    child = proxied.run_python(
        f"""
        client = zkcoord.connect(hosts, session_timeout={SESSION_TIMEOUT})
        guard, done = client.mutex("/lock").acquire(), threading.Event()

        def write(path):
            while not done.is_set():
                guard.set_data(path, b"")

        paths = [f"/value-{{number}}" for number in range(4)]
        for path in paths:
            guard.create(path, b"")
        writers = [threading.Thread(target=write, args=[path]) for path in paths]
        print("ready", flush=True)
        [writer.start() for writer in writers]
        input()
        done.set()
        [writer.join() for writer in writers]
        print(guard.is_held)
        """
    )
    assert child.stdout.readline() == "ready\n"
    # With this delay, a write is always in flight.
    proxied.proxy.delay(0.02)
    child.send_signal(signal.SIGSTOP)
    # Long enough to cap the lease, which only a new connection cures, and too short to end the lease or the connection.
    time.sleep(SESSION_TIMEOUT / 3)
    before = max(frame.connection for frame in proxied.proxy.frames())
    child.send_signal(signal.SIGCONT)
    assert eventually(lambda: any(frame.connection > before for frame in proxied.proxy.frames()))
    assert child.communicate("\n", timeout=TIMEOUT) == ("True\n", "")
