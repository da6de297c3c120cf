"""How a close treats jobs, blocks and bare guards that run side by side."""

import contextlib
import contextvars
import threading

import pytest
import zkcoord
from conftest import TIMEOUT, Background


def elsewhere(fn):
    return Background(lambda: contextvars.Context().run(fn))


@pytest.mark.parametrize("checks_guard", [True, False])
def test_a_job_that_closes_its_client_counts_unless_it_checks_its_guard(sandbox, client, checks_guard):
    def job(guard):
        client.close()
        return checks_guard and guard.is_held

    client.once("/job", every=86400).serve(job)
    assert (sandbox.client().once("/job").status().last_success is None) == checks_guard


@pytest.mark.parametrize("block", ["stops", "finishes", "is nested"])
def test_a_long_job_counts_unless_the_close_cuts_a_block_short(sandbox, block):
    client = zkcoord.connect(sandbox.hosts, session_timeout=60, grace_period=9)
    started = threading.Barrier(2)

    def step():
        # The guard of this other job is lost at two thirds of the grace period.
        clock = client.once("/clock").begin(TIMEOUT)
        with contextlib.suppress(zkcoord.LockLost), client.mutex("/ledger") as guard, clock:
            started.wait(TIMEOUT)
            assert (guard if block == "stops" else clock.guard).lost.wait(TIMEOUT)
            guard.create("/checkpoint", b"")
            assert block != "is nested" or guard.is_held
        with fails_if_stopped(zkcoord.ClosedError), client.mutex("/ledger"):
            pass

    def fails_if_stopped(error):
        return pytest.raises(error) if block == "stops" else contextlib.nullcontext()

    function = step if block == "is nested" else lambda: elsewhere(step).finish()
    job = elsewhere(lambda: client.once("/job").run(function, TIMEOUT))
    started.wait(TIMEOUT)
    client.close()
    with fails_if_stopped(zkcoord.LockLost):
        job.finish()
    assert "checkpoint" in sandbox.children("")
    assert (sandbox.client().once("/job").status().last_success is not None) == (block != "stops")


ACQUIRE = {
    "mutex": lambda client, path: client.mutex(path).acquire(TIMEOUT),
    "try": lambda client, path: client.mutex(path).try_acquire(),
    "handoff": lambda client, path: client.mutex(path, handoff=8).acquire(TIMEOUT),
    "semaphore": lambda client, path: client.semaphore(path, 2).acquire(timeout=TIMEOUT),
    "multi": lambda client, path: client.multi_mutex([path, f"{path}-2"]).acquire(TIMEOUT),
}


@pytest.mark.parametrize("acquire", ACQUIRE.values(), ids=ACQUIRE)
def test_a_close_waits_for_a_guard_that_it_granted_but_not_for_a_chain_of_them(sandbox, acquire):
    client = zkcoord.connect(sandbox.hosts, session_timeout=60, grace_period=3600)
    with client.mutex("/cache") as block:
        closing = elsewhere(client.close)
        assert block.lost.wait(TIMEOUT)
        guard = acquire(client, "/order")
    with pytest.raises(zkcoord.ClosedError):
        acquire(client, "/next")
    sandbox.client().mutex("/next").acquire(TIMEOUT).release()
    guard.create("/charged", b"")
    guard.release()
    closing.finish()


def test_a_guard_that_a_close_granted_stays_held_until_the_last_job_ends(sandbox):
    client = zkcoord.connect(sandbox.hosts, session_timeout=60, grace_period=9)
    leading = threading.Event()

    def lead(guard):
        leading.set()
        assert guard.lost.wait(TIMEOUT)

    leader = elsewhere(lambda: client.election("/leader").run(lead))
    assert leading.wait(TIMEOUT)
    with contextlib.suppress(zkcoord.LockLost), client.once("/job").begin(TIMEOUT) as turn:
        closing = elsewhere(client.close)
        # The leader steps down as soon as the close begins, and the job is told at two thirds of the grace period.
        sandbox.client().election("/leader").run(lambda _: None)
        guard = client.mutex("/ledger").acquire(TIMEOUT)
        assert turn.guard.lost.wait(TIMEOUT)
        guard.create("/checkpoint", b"")
        assert guard.is_held
    assert guard.lost.wait(TIMEOUT)
    guard.set_data("/checkpoint", b"last")
    guard.release()
    closing.finish()
    with pytest.raises(zkcoord.ClosedError):
        leader.finish()
