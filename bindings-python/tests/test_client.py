import gc
import time
from typing import Any

import pytest
import zkcoord
from conftest import LATENESS, REFUSING, TIMEOUT, Background, Proxied, Sandbox, eventually
from zkcoord import Client
from zkcoord_testkit import Kit


def test_a_client_has_a_session_and_a_state(sandbox: Sandbox) -> None:
    with zkcoord.connect(sandbox.hosts, session_timeout=12) as client:
        assert client.session_id != 0
        assert client.session_timeout == 12
        assert str(client.state) == "connected"
        assert repr(client) == f"<zkcoord.Client {sandbox.hosts} session={client.session_id:#x} connected>"
    assert client.state == "closed"


def test_ephemeral_paths_are_limited(sandbox: Sandbox) -> None:
    with zkcoord.connect(sandbox.hosts, max_ephemeral_bytes=1024) as client:
        mutex = client.mutex("/" + "x" * 1024)
        with pytest.raises(zkcoord.QuotaExceeded, match="1024 bytes"):
            mutex.acquire(timeout=TIMEOUT)


def test_a_closed_client_raises_closed_error(client: Client) -> None:
    mutex, counter = client.mutex("/lock"), client.counter("/n")
    lock, semaphore = client.rw_lock("/rw"), client.semaphore("/s", permits=3)
    both = client.multi_mutex(["/a", "/b"])
    client.close()
    client.close()
    for operate in (
        mutex.acquire,
        mutex.try_acquire,
        mutex.inspect,
        lock.read.acquire,
        lock.write.try_acquire,
        semaphore.acquire,
        semaphore.try_acquire,
        both.acquire,
        both.try_acquire,
        lambda: client.request_revoke("/lock/lock-0000000001"),
        counter.get,
        counter.increment,
    ):
        with pytest.raises(zkcoord.ClosedError) as caught:
            operate()
        assert isinstance(caught.value, RuntimeError)


def test_closing_releases_locks_and_ends_waits(sandbox: Sandbox, client: Client) -> None:
    guard = client.mutex("/lock").acquire()
    permits = client.semaphore("/s", permits=3).acquire(permits=3)
    sandbox.await_children("/s/locks", 0)
    waiters = [Background(client.mutex("/lock").acquire), Background(client.semaphore("/s", 3).acquire)]
    sandbox.await_children("/lock", 2)
    sandbox.await_children("/s/locks", 1)
    client.close()
    for waiter in waiters:
        with pytest.raises(zkcoord.ClosedError):
            waiter.finish()
    assert sandbox.children("/lock") == sandbox.children("/s/leases") == sandbox.children("/s/locks") == []
    permits.release()
    assert not guard.is_held
    guard.release()


def test_an_unreachable_client_is_closed_with_a_warning(sandbox: Sandbox) -> None:
    mutex: Any = zkcoord.connect(sandbox.hosts, session_timeout=30).mutex("/lock", linger=60)
    mutex.acquire().release()
    sandbox.await_children("/lock", 1)
    with pytest.warns(ResourceWarning, match=f"never closed: client of {sandbox.hosts}"):
        del mutex
        gc.collect()
    sandbox.await_children("/lock", 0)


def test_a_client_stays_open_while_an_object_made_from_it_is_in_use(sandbox: Sandbox) -> None:
    counter: Any = zkcoord.connect(sandbox.hosts, session_timeout=30).counter("/n")
    gc.collect()
    values = counter.watch()
    del counter
    gc.collect()
    assert values.next() == 0
    values._client.close()


def test_a_client_may_be_closed_again_after_a_failed_close(kit: Kit, sandbox: Sandbox) -> None:
    with kit.proxy(sandbox.zookeeper.host(0)) as proxy:
        hosts = sandbox.hosts.replace(sandbox.zookeeper.host(0), proxy.address)
        client = zkcoord.connect(hosts, session_timeout=0.5)
        proxy.refuse()
        client.striped_counter("/n").add(1)
        with pytest.raises(zkcoord.AcquireTimeout, match="flushing the striped counters"):
            client.close()
        client.close()
        with client:
            assert client.state == "closed"


def test_on_state_is_called_until_unsubscribed(proxied: Proxied) -> None:
    client = proxied.client()
    states: list[str] = []
    ended: list[str] = []
    client.on_state(states.append)
    unsubscribe = client.on_state(ended.append)
    unsubscribe()
    unsubscribe()
    proxied.proxy.refuse()
    assert eventually(lambda: states == ["suspended"]), states
    proxied.proxy.refuse(False)
    assert eventually(lambda: states[-1] == "connected"), states
    client.close()
    assert eventually(lambda: states[-1] == "closed"), states
    assert ended == []


def test_access_names_what_is_refused(sandbox: Sandbox, client: Client) -> None:
    assert client.access("/a/b") == zkcoord.Access("/", {}, 0)
    with zkcoord.connect(sandbox.hosts, auth=("digest", "a:b"), acl="read") as owner:
        owner.mutex("/a/b").acquire().release()
    found = client.access("/a/b", timeout=20)
    assert found.nearest == "/a/b"
    assert found.next_number == 1
    assert set(found.refusals) == {"create", "delete", "container"}


def test_a_client_can_have_several_identities(sandbox: Sandbox) -> None:
    first, second = ("digest", "one:S3CRET"), ("digest", b"two:S3CRET")
    with zkcoord.connect(sandbox.hosts, auth=second, acl="creator") as owner:
        owner.counter("/n").add(1)
    with zkcoord.connect(sandbox.hosts, auth=first, acl="open") as other:
        assert other.access("/n").refusals
    with zkcoord.connect(sandbox.hosts, auth=[first, second], acl="open") as both:
        assert both.access("/n").refusals == {}


def test_connecting_without_a_server_raises_connection_lost() -> None:
    started = time.monotonic()
    with pytest.raises(zkcoord.ConnectionLost) as caught:
        zkcoord.connect(REFUSING, connect_timeout=0.3)
    assert 0.3 <= time.monotonic() - started < 0.3 + LATENESS
    assert isinstance(caught.value, ConnectionError)


def test_try_acquire_fails_at_once_without_a_connection(proxied: Proxied) -> None:
    client = proxied.client()
    proxied.proxy.refuse()
    assert eventually(lambda: client.state == "suspended")
    for operate in (
        client.mutex("/lock").try_acquire,
        lambda: client.mutex("/lock").acquire(timeout=0),
        lambda: client.counter("/n").add(1, timeout=0),
    ):
        with pytest.raises(zkcoord.ConnectionLost):
            operate()


@pytest.mark.unix("resource limits")
def test_a_client_that_may_open_no_more_files_says_so_and_tries_again(sandbox: Sandbox) -> None:
    program = sandbox.run_python("""
        import asyncio, resource
        from zkcoord import aio
        resource.setrlimit(resource.RLIMIT_NOFILE, (100, 100))
        files = []

        def take_all():
            try:
                while True:
                    files.append(os.dup(0))
            except OSError:
                pass

        def check_refused(**options):
            try:
                zkcoord.connect(hosts, connect_timeout=0.2, **options)
            except zkcoord.ConnectionLost as error:
                assert "Too many open files" in str(error), error
            else:
                raise AssertionError("connected")

        async def connect():
            take_all()
            try:
                await aio.connect(hosts, connect_timeout=0.2)
            except zkcoord.ConnectionLost as error:
                assert "Too many open files" in str(error), error

        take_all()
        check_refused()
        for _ in range(3):  # for the runtime, but not for a connection
            os.close(files.pop())
        check_refused()
        check_refused(tls=zkcoord.Tls(ca=os.__file__))
        (closing := threading.Timer(0.5, lambda: [os.close(file) for file in files])).start()
        zkcoord.connect(hosts, connect_timeout=20).close()
        closing.join()
        files.clear()
        asyncio.run(connect())
    """)
    assert program.communicate(timeout=TIMEOUT) == ("", "")


def test_a_client_that_does_not_wait_starts_without_a_server() -> None:
    with zkcoord.connect(REFUSING, session_timeout=0.4, wait=False) as client:
        assert client.rate_limiter("/limit", permits=1, per=1, on_unreachable="allow").try_acquire()
        assert client.state == "suspended"
