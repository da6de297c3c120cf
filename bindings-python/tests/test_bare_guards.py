"""What a close does with guards outside ``with``, and with the block that calls it."""

import asyncio
import subprocess
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
import zkcoord
from conftest import TIMEOUT, Sandbox, eventually
from zkcoord import Client, aio

# A grace period that outlasts the test.
LONG = 3600

# The service polls a list. A handler that sets an Event deadlocks if it has interrupted that Event's `wait`, and Python
# misses a signal that arrives just before it blocks.
SERVICE = """
import signal, threading, time
def until_stopped():
    while not stopped:
        time.sleep(0.01)
def step():
    print("begun", flush=True)
    until_stopped()
    print("stopping", flush=True)
    sys.stdin.readline()
def bare():
    guard = client.mutex("/lock").acquire()
    try:
        step()
    finally:
        guard.release()
def block():
    with client.mutex("/lock"):
        step()
def close(*_):
    signal.signal(signal.SIGTERM, signal.SIG_DFL)
    client.close()
    stopped.append(True)
def leave(*_):
    stopped.append(True)
    sys.exit()
stopped = []
with zkcoord.connect(hosts, grace_period=3600) as client:
"""
STOPS = {
    "a handler closes under a block": "signal.signal(signal.SIGTERM, close); block()",
    "a handler closes under try": "signal.signal(signal.SIGTERM, close); bare()",
    "a handler exits beside a worker": (
        "signal.signal(signal.SIGTERM, leave); threading.Thread(target=bare).start(); until_stopped()"
    ),
}


@pytest.mark.unix("signals")
@pytest.mark.parametrize("stop", STOPS.values(), ids=STOPS)
def test_a_step_keeps_its_lock_through_sigterm(sandbox: Sandbox, client: Client, stop: str) -> None:
    service = sandbox.run_python(f"{SERVICE}    {stop}")
    assert service.stdout.readline() == "begun\n"
    service.terminate()
    assert service.stdout.readline() == "stopping\n"
    with pytest.raises(zkcoord.AcquireTimeout):
        client.mutex("/lock").acquire(timeout=1)
    assert service.communicate("\n", TIMEOUT) == ("", "")
    assert service.returncode == 0
    client.mutex("/lock").acquire(TIMEOUT).release()


def test_a_parked_guard_warns_and_is_freed_for_its_own_process(
    sandbox: Sandbox, client: Client, caplog: pytest.LogCaptureFixture
) -> None:
    with ThreadPoolExecutor(1) as pool:
        with zkcoord.connect(sandbox.hosts, grace_period=0.2) as closed:
            guard = pool.submit(closed.mutex("/lock").acquire).result()
        assert eventually(lambda: "its client is closed, but its guard was not released" in caplog.text)
        assert len(sandbox.children("/lock")) == 1
        client.mutex("/lock").try_acquire(TIMEOUT).release()
    with pytest.raises(zkcoord.LockLost, match="its client was closed"):
        guard.release()


def test_a_parked_guard_is_freed_when_it_is_dropped(sandbox: Sandbox) -> None:
    with ThreadPoolExecutor(1) as pool:
        with zkcoord.connect(sandbox.hosts, grace_period=0.2) as client:
            guards = []
            pool.submit(lambda: guards.append(client.mutex("/lock").acquire())).result()
        assert len(sandbox.children("/lock")) == 1
        guards.clear()
        sandbox.await_children("/lock", 0)


CHILD = """
import multiprocessing, signal, sys, time, zkcoord
def work(hosts, form, ready):
    client = zkcoord.connect(hosts, session_timeout=600)
    signal.signal(signal.SIGTERM, lambda *_: (client.close(), sys.exit()))
    global guard
    guard = client.mutex(f"/{form}").acquire()
    try:
        ready.send(True)
        while True:
            time.sleep(0.01)
    finally:
        if form == "released":
            guard.release()
if __name__ == "__main__":
    processes = multiprocessing.get_context(sys.argv[2])
    for form in "released", "kept":
        started, ready = processes.Pipe()
        child = processes.Process(target=work, args=(sys.argv[1], form, ready))
        child.start(), started.recv(), child.terminate(), child.join()
        assert child.exitcode == 0
"""


@pytest.mark.unix("signals")
@pytest.mark.parametrize("method", ["fork", "forkserver", "spawn"])
def test_a_child_that_closes_in_its_handler_leaves_no_lock(
    sandbox: Sandbox, tmp_path: Path, method: str
) -> None:
    (tmp_path / "parent.py").write_text(CHILD)
    subprocess.run(
        [sys.executable, tmp_path / "parent.py", sandbox.hosts, method], check=True, timeout=3 * TIMEOUT
    )
    for path in "/released", "/kept":
        assert eventually(lambda path=path: not sandbox.children(path), 5), path


def test_a_spawned_child_keeps_its_clients_for_its_exit_handlers(
    sandbox: Sandbox, client: Client, tmp_path: Path
) -> None:
    program = """
import atexit, multiprocessing, sys, zkcoord
def work(hosts):
    atexit.register(zkcoord.connect(hosts).counter("/exits").increment)
    zkcoord.connect(hosts).close()
if __name__ == "__main__":
    multiprocessing.get_context("spawn").Process(target=work, args=[sys.argv[1]]).start()
"""
    (tmp_path / "parent.py").write_text(program)
    subprocess.run([sys.executable, tmp_path / "parent.py", sandbox.hosts], check=True, timeout=3 * TIMEOUT)
    assert client.counter("/exits").get() == 1


def test_a_close_frees_its_own_guard_that_of_an_ended_thread_and_a_dropped_one(sandbox: Sandbox) -> None:
    with ThreadPoolExecutor(1) as pool, zkcoord.connect(sandbox.hosts, grace_period=LONG) as client:
        with pytest.warns(RuntimeWarning, match="was never released"):
            pool.submit(lambda: bool(client.mutex("/dropped").acquire())).result()
        guards = [client.mutex("/own").acquire()]
        thread = threading.Thread(target=lambda: guards.append(client.mutex("/ended").acquire()))
        thread.start()
        thread.join()
    assert [sandbox.children(path) for path in ("/dropped", "/own", "/ended")] == [[], [], []]
    for guard in guards:
        guard.release()


def test_a_close_does_not_wait_for_a_block_that_another_thread_has_acquired(sandbox: Sandbox) -> None:
    client = zkcoord.connect(sandbox.hosts, grace_period=LONG)
    with ThreadPoolExecutor(1) as pool, pool.submit(client.mutex("/lock").acquire).result():
        client.close()
        assert len(sandbox.children("/lock")) == 1
    sandbox.await_children("/lock", 0)


ACQUIRES = {
    "awaited": lambda mutex: mutex.acquire(),
    "as a task": lambda mutex: asyncio.create_task(mutex.acquire()),
    "a try as a task": lambda mutex: asyncio.create_task(mutex.try_acquire(TIMEOUT)),
}


@pytest.mark.parametrize("acquire", ACQUIRES.values(), ids=ACQUIRES)
async def test_a_close_waits_for_another_task(sandbox: Sandbox, acquire) -> None:
    begun = asyncio.Event()

    async def work(mutex: aio.Mutex) -> list[str]:
        guard = await acquire(mutex)
        try:
            begun.set()
            await guard.lost.wait()
            await guard.create("/checkpoint", b"")
            return sandbox.children("/lock")
        finally:
            await guard.release()

    async with aio.connect(sandbox.hosts, grace_period=LONG) as client:
        working = asyncio.create_task(work(client.mutex("/lock")))
        await begun.wait()
    assert len(await working) == 1


async def test_a_close_frees_the_guards_of_its_own_task_and_of_an_ended_one(sandbox: Sandbox) -> None:
    async with aio.connect(sandbox.hosts, grace_period=LONG) as client:

        async def leak() -> aio.Guard:
            return await client.mutex("/ended").acquire()

        guards = [
            await client.mutex("/own").acquire(),
            await asyncio.create_task(client.mutex("/child").acquire()),
            await asyncio.create_task(leak()),
        ]
    assert [sandbox.children(path) for path in ("/own", "/child", "/ended")] == [[], [], []]
    for guard in guards:
        await guard.release()


async def test_a_blocking_close_keeps_the_guard_of_a_task_that_it_holds_up(sandbox: Sandbox) -> None:
    client, closed = zkcoord.connect(sandbox.hosts, grace_period=LONG), asyncio.Event()

    async def work() -> list[str]:
        guard = client.mutex("/lock").try_acquire(TIMEOUT)
        await closed.wait()
        nodes = sandbox.children("/lock")
        guard.release()
        return nodes

    working = asyncio.create_task(work())
    await asyncio.sleep(0)
    client.close()
    closed.set()
    assert len(await working) == 1
    sandbox.await_children("/lock", 0)
