"""What a lapse of the lease means for a lock. The sessions survive."""

import asyncio
import logging
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager

import pytest
import zkcoord
from conftest import SHORT_SESSION_TIMEOUT, TIMEOUT, Background, eventually
from zkcoord import aio

pytestmark = pytest.mark.slow

WARNING = "release it before acquiring the lock again"


@pytest.fixture
def holder(proxied):
    return proxied.client(SHORT_SESSION_TIMEOUT)


@contextmanager
def lapse(proxied, client):
    """Runs the block while the lease is over. The server still hears from the client, and keeps its session."""
    session = client.session_id
    with client.mutex("/unseen").acquire(timeout=TIMEOUT) as unseen:
        proxied.proxy.hold_replies()
        assert eventually(lambda: "unconfirmed" in repr(unseen))
        yield
        proxied.proxy.hold_replies(False)
        # A lock is granted only once the lease is renewed.
        client.mutex("/renewal").acquire(timeout=TIMEOUT).release()
    assert client.session_id == session


def is_taken(client, path):
    # A try deletes the lost nodes that may go, before it looks.
    guard = Background(lambda: client.mutex(path).try_acquire(timeout=TIMEOUT)).finish()
    return guard is None or guard.release()


def losses(client):
    return client.metrics().value("zkcoord.lock.losses")


def test_an_unseen_lapse_is_logged_but_is_no_loss(proxied, holder, caplog):
    caplog.set_level(logging.WARNING)
    guard = holder.mutex("/lock").acquire(timeout=TIMEOUT)
    with lapse(proxied, holder):
        assert " unset>" in repr(guard.lost)
    guard.check()
    guard.release()
    assert losses(holder) == 0
    assert eventually(lambda: "the lease lapsed for" in caplog.text)
    assert "lock lost" not in caplog.text


def test_a_block_keeps_its_node_whoever_sees_the_loss(proxied, holder):
    asked = threading.Event()
    with holder.mutex("/lock") as guard, ThreadPoolExecutor() as pool:
        guard.on_revoke(asked.set)
        with lapse(proxied, holder):
            assert not guard.is_held
            with pytest.raises(zkcoord.LockLost):
                pool.submit(guard.create, "/data", b"").result()
        assert is_taken(holder, "/lock")
        assert holder.request_revoke(guard.node, timeout=TIMEOUT)
        assert asked.wait(TIMEOUT)
        assert not guard.is_held
        assert is_taken(holder, "/lock")
    assert not is_taken(holder, "/lock")
    assert losses(holder) == 1


def test_a_task_cannot_acquire_again_inside_its_lost_block(proxied):
    async def main():
        async with aio.connect(proxied.hosts, session_timeout=SHORT_SESSION_TIMEOUT) as client:
            lock = client.mutex("/lock")
            async with lock as guard:
                proxied.proxy.hold_replies()
                assert eventually(lambda: "unconfirmed" in repr(guard))
                assert not guard.is_held
                proxied.proxy.hold_replies(False)
                await (await client.mutex("/renewal").acquire(timeout=TIMEOUT)).release()
                assert await asyncio.create_task(lock.try_acquire(timeout=TIMEOUT)) is None
                with pytest.raises(zkcoord.WouldDeadlock, match="leave that block"):
                    await lock.acquire(timeout=TIMEOUT)
            await (await lock.acquire(timeout=TIMEOUT)).release()

    asyncio.run(main())


def test_a_lost_guard_keeps_its_node_although_it_is_dropped(proxied, holder):
    guard = holder.semaphore("/permits", 1).acquire(timeout=TIMEOUT)
    with lapse(proxied, holder):
        assert not guard.is_held
    del guard
    with pytest.raises(zkcoord.AcquireTimeout):
        proxied.client().semaphore("/permits", 1).acquire(timeout=0.5)


def test_a_guard_that_is_dropped_in_a_lapse_keeps_its_lock(proxied, holder):
    guard = holder.mutex("/lock").acquire(timeout=TIMEOUT)
    with lapse(proxied, holder), pytest.warns(RuntimeWarning, match="was never released"):
        del guard
    assert is_taken(holder, "/lock")


def test_a_lost_guard_that_cannot_be_entered_is_released(proxied, holder):
    guard = holder.mutex("/lock").acquire(timeout=TIMEOUT)
    with lapse(proxied, holder), pytest.raises(zkcoord.LockLost), guard:
        pytest.fail("the block runs without the lock")
    assert not is_taken(holder, "/lock")


def test_an_earlier_guard_of_the_same_node_does_not_listen_for_the_next(proxied, holder):
    lock = holder.mutex("/lock", linger=TIMEOUT)
    first = lock.acquire(timeout=TIMEOUT)
    waiting = Background(lambda: first.lost.wait(2 * SHORT_SESSION_TIMEOUT))
    waiting.await_waiting(holder)
    first.release()
    with lock as second:
        assert second.token == first.token
        with lapse(proxied, holder):
            pass
        second.check()
    assert waiting.finish() is False


def test_a_reentrant_lock_that_is_entered_in_a_lapse_keeps_its_outer_guard(proxied, holder):
    lock = holder.reentrant_mutex("/lock")
    with lock as outer:
        with lapse(proxied, holder), pytest.raises(zkcoord.AcquireTimeout):
            lock.acquire(timeout=0.05)
        with lock as inner:
            assert inner.token == outer.token
        outer.check()


@pytest.mark.parametrize("options", [{}, {"handoff": 5}], ids=["plain", "handoff"])
def test_a_thread_that_has_seen_a_loss_waits_for_guards_that_it_may_have_passed_on(proxied, holder, options):
    locks = [holder.mutex("/b", **options), holder.multi_mutex(["/c", "/d"])]
    lost, *working = [lock.acquire(timeout=TIMEOUT) for lock in (holder.mutex("/a"), *locks)]
    with lapse(proxied, holder):
        assert not lost.is_held
    for lock, guard in zip(locks, working, strict=True):
        with pytest.raises(zkcoord.AcquireTimeout):
            lock.acquire(timeout=0.3)
        guard.check()
        guard.release()
        lock.acquire(timeout=TIMEOUT).release()


def test_a_task_that_has_seen_a_loss_waits_for_guards_that_it_may_have_passed_on(proxied):
    async def main():
        async with aio.connect(proxied.hosts, session_timeout=SHORT_SESSION_TIMEOUT) as client:
            a, b = [await client.mutex(path).acquire() for path in ("/a", "/b")]
            proxied.proxy.hold_replies()
            assert await a.lost.wait(TIMEOUT)
            proxied.proxy.hold_replies(False)
            async with client.mutex("/a").acquire(timeout=TIMEOUT):
                with pytest.raises(zkcoord.AcquireTimeout):
                    await client.mutex("/b").acquire(timeout=0.3)
                b.check()

    asyncio.run(main())


def test_a_dispatcher_waits_for_its_worker_although_another_has_seen_a_loss(proxied, holder, caplog):
    caplog.set_level(logging.WARNING)
    stopped, working = (holder.mutex(path).acquire(timeout=TIMEOUT) for path in ("/stopped", "/working"))
    with lapse(proxied, holder):
        assert not Background(lambda: stopped.is_held).finish()
    for _ in range(2):
        with pytest.raises(zkcoord.AcquireTimeout):
            holder.mutex("/working").acquire(timeout=0.3)
    working.check()
    assert eventually(lambda: caplog.text.count(WARNING) == 1)
    working.release()


def test_a_call_that_waits_for_a_guard_from_before_the_lapse_is_warned(proxied, holder, caplog):
    caplog.set_level(logging.WARNING)
    semaphore, mutex = holder.semaphore("/permits", 1), holder.mutex("/block")
    permit = semaphore.acquire(timeout=TIMEOUT)
    with mutex as guard:
        with lapse(proxied, holder):
            pass
        # This block will end, so the other thread has done nothing wrong.
        with pytest.raises(zkcoord.AcquireTimeout):
            Background(lambda: mutex.acquire(timeout=0.3)).finish()
        with pytest.raises(zkcoord.AcquireTimeout):
            semaphore.acquire(timeout=1)
        assert eventually(lambda: WARNING in caplog.text)
        assert guard.node not in caplog.text
        with pytest.raises(zkcoord.AcquireTimeout):
            mutex.acquire(timeout=0.3)
        assert eventually(lambda: guard.node in caplog.text)
        guard.check()
    permit.release()


def test_a_job_that_ends_in_a_lapse_fails_and_is_never_recorded(proxied, holder):
    once = holder.once("/job", key="a")
    with pytest.raises(zkcoord.LockLost), once.begin(timeout=TIMEOUT) as turn:
        proxied.proxy.hold_replies()
        assert eventually(lambda: "unconfirmed" in repr(turn.guard))
    proxied.proxy.hold_replies(False)
    assert once.run(lambda: "again", timeout=TIMEOUT) == "again"


def test_a_nested_acquire_that_fails_in_the_outage_leaves_a_retained_node_alone(proxied, holder):
    lock = holder.reentrant_mutex("/lock")
    with lock as guard:
        with lapse(proxied, holder):
            assert not Background(lambda: guard.is_held).finish()
            with pytest.raises(zkcoord.AcquireTimeout):
                lock.acquire(timeout=0.05)
        with pytest.raises(zkcoord.AcquireTimeout):
            Background(lambda: lock.acquire(timeout=1)).finish()
        with pytest.raises(zkcoord.LockLost):
            lock.acquire(timeout=TIMEOUT)
    with lock.acquire(timeout=TIMEOUT) as again:
        assert again.token > guard.token


@pytest.mark.parametrize("kind", ["reentrant", "read"])
def test_entering_a_bare_guard_again_after_a_seen_loss_is_warned(proxied, holder, caplog, kind):
    caplog.set_level(logging.WARNING)
    nested, bare = (
        holder.reentrant_mutex(path) if kind == "reentrant" else holder.rw_lock(path).read
        for path in ("/nested", "/bare")
    )
    lost, kept = holder.mutex("/lost").acquire(timeout=TIMEOUT), bare.acquire(timeout=TIMEOUT)
    with nested as outer:
        with lapse(proxied, holder):
            assert not lost.is_held
        for lock in (nested, bare):
            lock.acquire(timeout=TIMEOUT).release()
        assert eventually(lambda: WARNING in caplog.text and kept.node in caplog.text)
        assert outer.node not in caplog.text
    kept.check()
    kept.release()


def test_a_leader_leads_again_after_a_health_check_has_seen_the_lapse(proxied, holder):
    election, ask, answers = holder.election("/leader"), threading.Event(), []
    run = Background(lambda: election.run(lambda _: ask.wait() and answers.append(election.is_leader)))
    assert eventually(lambda: election.is_leader)
    with lapse(proxied, holder):
        assert not election.is_leader
    leads_again = election.is_leader
    ask.set()
    run.finish()
    assert leads_again
    assert answers == [True, True]


def test_a_block_that_keeps_others_waiting_is_reported(proxied, holder, caplog):
    with holder.mutex("/lock") as guard:
        with lapse(proxied, holder):
            assert not Background(lambda: guard.is_held).finish()
        assert eventually(lambda: "other clients wait until it ends" in caplog.text)


def test_a_leader_that_returns_after_a_lapse_is_reported(proxied, holder, caplog):
    def lead(_):
        with lapse(proxied, holder):
            pass

    holder.election("/undisturbed").run(lambda _: None)
    holder.election("/leader").run(lead)
    assert eventually(
        lambda: any("leaves the election" in line and "/leader" in line for line in caplog.messages)
    )
    assert "/undisturbed" not in caplog.text
