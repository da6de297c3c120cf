"""Garbage collection keeps the lock of a guard that the program has received and never entered, and of no other."""

import gc
import threading
from collections.abc import Callable
from contextlib import ExitStack
from typing import Any

import pytest
import zkcoord
from conftest import FULL, SESSION_TIMEOUT, TIMEOUT, Sandbox
from zkcoord import Client

KEPT = "was never released, so the lock stays held until the client closes; use the guard in a `with`"
LOCKS: dict[str, Callable[[Client], Any]] = {
    "mutex": lambda client: client.mutex("/lock"),
    "reentrant": lambda client: client.reentrant_mutex("/lock"),
    "write": lambda client: client.rw_lock("/lock").write,
    "semaphore": lambda client: client.semaphore("/lock", 1),
    "multi": lambda client: client.multi_mutex(["/lock", "/other"]),
}


@pytest.mark.parametrize("method", ["acquire", "try_acquire"])
@pytest.mark.parametrize("kind", LOCKS)
def test_a_dropped_guard_keeps_its_lock_until_the_client_closes(
    sandbox: Sandbox, client: Client, kind: str, method: str
) -> None:
    rival = LOCKS[kind](sandbox.client())
    with pytest.warns(RuntimeWarning, match=KEPT) as warned:
        getattr(LOCKS[kind](client), method)()
    assert [warning.filename for warning in warned] == [__file__]
    warned.clear()
    gc.collect()
    with pytest.raises(zkcoord.AcquireTimeout):
        rival.acquire(timeout=0.1)
    client.close()
    rival.acquire(timeout=TIMEOUT).release()


def test_a_dropped_turn_keeps_other_clients_from_running_the_job(sandbox: Sandbox, client: Client) -> None:
    with pytest.warns(RuntimeWarning, match=KEPT):
        assert bool(client.once("/job").begin(TIMEOUT))
    rival = sandbox.client().once("/job")
    assert rival.begin(timeout=0.2).why == "running"
    client.close()
    assert rival.run(lambda: "ran", timeout=TIMEOUT) == "ran"


def test_a_dropped_guard_keeps_its_client_open(sandbox: Sandbox) -> None:
    process = sandbox.run_python("""
        import gc, warnings
        warnings.simplefilter("ignore", RuntimeWarning)
        zkcoord.connect(hosts).mutex("/lock").acquire()
        gc.collect()
        print("working", flush=True)
        sys.stdin.read()
    """)
    assert process.stdout.readline() == "working\n"
    rival = sandbox.client().mutex("/lock")
    with pytest.raises(zkcoord.AcquireTimeout):
        rival.acquire(timeout=0.3)
    assert process.communicate(timeout=TIMEOUT) == ("", "")
    assert sandbox.children("/lock") == []


@pytest.mark.parametrize("refers_to_guard", [False, True])
def test_a_dropped_guard_keeps_its_listeners(sandbox: Sandbox, client: Client, refers_to_guard: bool) -> None:
    revoked, lost = threading.Event(), threading.Event()
    guard = client.mutex("/lock").acquire()
    node = guard.node
    guard.on_revoke(revoked.set)
    guard.on_lost(lambda _=refers_to_guard and guard: lost.set())
    with pytest.warns(RuntimeWarning, match=KEPT) as warned:
        del guard
        gc.collect()
    warned.clear()
    gc.collect()
    assert client.request_revoke(node)
    assert revoked.wait(TIMEOUT)
    sandbox.observer.delete(sandbox.root + node)
    assert lost.wait(TIMEOUT)


def test_dropped_guards_do_not_pile_up(sandbox: Sandbox) -> None:
    process = sandbox.run_python("""
        import gc, warnings, weakref
        warnings.simplefilter("ignore", RuntimeWarning)
        clients = weakref.WeakSet()
        for _ in range(10):
            with zkcoord.connect(hosts) as client:
                clients.add(client)
                client.mutex("/lock").acquire()
        gc.collect()
        print(len(clients))
    """)
    assert int(process.communicate(timeout=TIMEOUT)[0]) <= 2


def test_a_guard_whose_block_is_abandoned_is_released_with_a_warning(
    sandbox: Sandbox, client: Client
) -> None:
    with pytest.warns(RuntimeWarning, match="is not kept, so the lock is released"):
        ExitStack().enter_context(client.mutex("/lock").acquire())
    sandbox.await_children("/lock", 0)


@pytest.mark.slow
@pytest.mark.unix("SIGALRM")
@pytest.mark.timeout(12 * TIMEOUT)  # the default is shorter than the time that the program is given
@pytest.mark.parametrize(
    "statement",
    [
        "with mutex.acquire(timeout=20): pass",
        "with mutex: pass",
        "with mutex.try_acquire(timeout=20): pass",
        "mutex.locked(timeout=20)(int)()",
    ],
)
def test_interrupts_at_random_moments_leave_no_lock_held(sandbox: Sandbox, statement: str) -> None:
    process = sandbox.run_python(f"""
        import gc, itertools, random, warnings
        warnings.simplefilter("ignore", RuntimeWarning)
        sys.unraisablehook = lambda _: None  # the handler may raise in a finalizer
        class Interrupted(Exception): pass
        def interrupt(*_): raise Interrupted
        signal.signal(signal.SIGALRM, interrupt)
        client, paths, span = zkcoord.connect(hosts, session_timeout={SESSION_TIMEOUT}), [], 0.001
        for number in itertools.count():
            # With a lock that lingers, the time is spent in Python rather than in waiting for the server.
            mutex = client.mutex(path := f"/locks/{{number}}", linger=60)
            mutex.acquire().release()
            try:
                signal.setitimer(signal.ITIMER_REAL, random.uniform(1e-6, span))
                for _ in range(100):
                    {statement}
                signal.setitimer(signal.ITIMER_REAL, 0)
            except Interrupted:
                paths.append(path)
            if len(paths) == {2000 if FULL else 200}:
                break
        gc.collect()
        rival = zkcoord.connect(hosts, session_timeout={SESSION_TIMEOUT})
        for path in paths:
            rival.mutex(path).acquire(timeout=10).release()
    """)
    assert process.communicate(timeout=10 * TIMEOUT) == ("", "")
