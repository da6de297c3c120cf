"""aio.shared_client."""

import asyncio
import socket
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing

import pytest
import zkcoord
from conftest import REFUSING, TIMEOUT
from zkcoord import aio


def test_the_loops_of_all_threads_share_the_session_of_the_blocking_client(sandbox):
    start = threading.Barrier(4)

    async def view():
        async with aio.shared_client(sandbox.hosts) as client, client.mutex("/lock").acquire(timeout=TIMEOUT):
            client.striped_counter("/hits", flush_interval=3600).add(1)
            return client

    def request(_):
        start.wait()
        return asyncio.run(view())

    with ThreadPoolExecutor(4) as pool:
        (client,) = set(pool.map(request, range(8)))
    with closing(zkcoord.shared_client(sandbox.hosts)) as blocking:
        assert client.session_id == blocking.session_id != 0
        assert sandbox.client().striped_counter("/hits").sum() == 8


def test_closing_either_client_replaces_both(sandbox):
    async def close_blocking():
        async with aio.shared_client(sandbox.hosts) as client:
            await client.counter("/runs").add(1, timeout=TIMEOUT)
            client.striped_counter("/hits").add(1)
            zkcoord.shared_client(sandbox.hosts).close()
        return client

    first = asyncio.run(close_blocking())
    with zkcoord.shared_client(sandbox.hosts) as blocking:
        assert blocking.counter("/runs").add(1, timeout=TIMEOUT) == 2
        blocking.striped_counter("/hits").add(1)
        second = aio.shared_client(sandbox.hosts)
        asyncio.run(second.close())
    assert first is not second
    assert first.state == second.state == blocking.state == "closed"


def test_other_arguments_give_another_client():
    with (
        closing(zkcoord.shared_client(REFUSING, identity="a")),
        closing(zkcoord.shared_client(REFUSING, identity="b")),
    ):
        one = aio.shared_client(REFUSING, identity="a")
        assert one is aio.shared_client(REFUSING, identity="a", wait=False)
        assert one is not aio.shared_client(REFUSING, identity="b")


def test_it_refuses_to_wait():
    with pytest.raises(zkcoord.InvalidArgument, match="would block the event loop"):
        aio.shared_client(REFUSING, wait=True)


def test_it_does_not_wait_for_a_thread_that_connects(sandbox):
    with socket.create_server(("127.0.0.1", 0)) as silent, ThreadPoolExecutor(1) as pool:
        silent.settimeout(TIMEOUT)
        hosts = f"127.0.0.1:{silent.getsockname()[1]}"
        waiting = pool.submit(zkcoord.shared_client, hosts, wait=True, connect_timeout=2)
        with silent.accept()[0]:
            client = aio.shared_client(sandbox.hosts)
            assert not waiting.done()
    asyncio.run(client.close())


@pytest.mark.unix("fork")
def test_a_forked_worker_has_its_own_client_until_it_exits(sandbox):
    process = sandbox.run_python(f"""
        import asyncio
        from zkcoord import aio

        async def hold(path):
            return await aio.shared_client(hosts).mutex(path).acquire(timeout={TIMEOUT})

        parent, guard = aio.shared_client(hosts), asyncio.run(hold("/parent"))
        if os.fork() == 0:
            own = asyncio.run(hold("/child"))
            sys.exit(aio.shared_client(hosts) is parent)
        status = os.wait()[1]
        print(status, aio.shared_client(hosts) is parent, guard.is_held, asyncio.run(parent.mutex("/child").inspect()))
    """)
    assert process.communicate(timeout=3 * TIMEOUT)[0] == "0 True True []\n"
    assert sandbox.client().mutex("/parent").try_acquire().release() is None
