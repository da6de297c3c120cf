"""Programs that have not been told that their lease has ended."""

import signal
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import nullcontext
from functools import partial

import pytest
import zkcoord
from conftest import SHORT_SESSION_TIMEOUT, TIMEOUT, Background, eventually

pytestmark = pytest.mark.slow


@pytest.fixture
def server(kit):
    with kit.zookeeper() as server:
        yield server


@pytest.fixture
def holder(server):
    with zkcoord.connect(server.hosts) as client:
        yield client


def restart(server, client, meanwhile=lambda: None):
    """Ends the lease of a client, but not its session."""
    session = client.session_id
    server.kill(0)
    time.sleep(client.session_timeout * 0.7)
    meanwhile()
    server.start_node(0)
    # A lock is granted only once the lease is renewed.
    client.mutex("/renewal").acquire(timeout=2 * TIMEOUT).release()
    assert client.session_id == session


def is_taken(client, path):
    return bool(client.value(path).children())


def test_a_look_during_a_restart_loses_the_lock_and_one_after_it_does_not(server, holder):
    def refused(call, *arguments):
        with pytest.raises(zkcoord.LockLost):
            call(*arguments)

    ends = {
        "/is_held": lambda guard: guard.is_held,
        "/check": lambda guard: refused(guard.check),
        "/write": lambda guard: refused(guard.create, "/data", b""),
        "/lease": lambda guard: guard.lease_remaining,
        "/lost": lambda guard: guard.lost.is_set(),
        "/on_lost": lambda guard: guard.on_lost(lambda: None),
        "/max_hold": lambda guard: guard.max_hold(0.01),
    }
    early, late = (
        {path: holder.mutex(when + path).acquire() for path in ends} for when in ("/early", "/late")
    )
    restart(server, holder, lambda: [end(early[path]) for path, end in ends.items()])

    for path in ends:
        assert not early[path].is_held, path
        if path != "/max_hold":
            assert is_taken(holder, "/early" + path), path
            early[path].release()
        assert eventually(lambda path=path: not is_taken(holder, "/early" + path)), path
    for path, guard in late.items():
        assert guard.is_held, path
        assert is_taken(holder, "/late" + path), path
        guard.release()


def test_a_leader_stays_until_it_resigns_although_another_thread_has_seen_the_loss(server, holder):
    asking, resigning, finish = holder.election("/asking"), holder.election("/resigning"), threading.Event()
    runs = [Background(lambda it=it: it.run(lambda _: finish.wait())) for it in (asking, resigning)]
    assert eventually(lambda: asking.is_leader and resigning.is_leader)
    restart(server, holder, lambda: asking.is_leader)

    assert (asking.is_leader, resigning.is_leader) == (True, True)
    for path, election in {"/asking": asking, "/resigning": resigning}.items():
        assert election.resign()
        assert not election.is_leader
        assert is_taken(holder, path)
    finish.set()
    assert [run.finish() for run in runs] == [None, None]
    assert eventually(lambda: not is_taken(holder, "/asking") and not is_taken(holder, "/resigning"))


def test_a_job_counts_unless_it_looks_or_ends_during_the_restart(server, holder):
    started, is_down, is_back = threading.Semaphore(0), threading.Event(), threading.Event()

    def job(path, looks_at, ends_at):
        with holder.once(path, key="a").begin(timeout=TIMEOUT) as turn:
            started.release()
            if looks_at:
                looks_at.wait()
                assert turn.guard.is_held == (looks_at is is_back)
            ends_at.wait()

    jobs = {
        "/ends_after": (None, is_back),
        "/looks_after": (is_back, is_back),
        "/ends_during": (None, is_down),
        "/looks_during": (is_down, is_back),
    }
    runs = {path: Background(partial(job, path, *events)) for path, events in jobs.items()}
    assert all(started.acquire(timeout=TIMEOUT) for _ in runs)
    restart(server, holder, is_down.set)
    is_back.set()

    for path, run in runs.items():
        has_failed = path.endswith("during")
        with pytest.raises(zkcoord.LockLost) if has_failed else nullcontext():
            run.finish()
        assert bool(holder.once(path, key="a").run(lambda: True, timeout=TIMEOUT)) == has_failed, path


@pytest.mark.parametrize("watched", ["mutex", "leader", "leader in another thread"])
def test_a_job_that_stops_at_the_loss_of_another_guard_does_not_count(server, holder, watched):
    once, election = holder.once("/job", key="a"), holder.election("/leader")

    def under(guard):
        with pytest.raises(zkcoord.LockLost):
            once.run(lambda: restart(server, holder, lambda: guard.is_held), timeout=TIMEOUT)
        election.leave()

    if watched == "leader":
        election.run(under)
    elif watched == "mutex":
        under(holder.mutex("/mutex").acquire())
    else:
        with ThreadPoolExecutor() as pool:
            election.run(lambda guard: pool.submit(under, guard).result())
    assert once.run(lambda: "again", timeout=TIMEOUT) == "again"


@pytest.mark.unix("SIGSTOP")
@pytest.mark.parametrize(("last_step", "failures"), [("pass", 1), ("a.is_held, b.is_held", 0)])
def test_blocks_that_end_right_after_a_long_pause_fail_unless_they_were_told(sandbox, last_step, failures):
    process = sandbox.run_python(f"""
        client = zkcoord.connect(hosts, session_timeout={SHORT_SESSION_TIMEOUT})
        with client.mutex("/a") as a, client.mutex("/b") as b:
            print("locked", flush=True)
            os.kill(os.getpid(), signal.SIGSTOP)
            {last_step}
        client.value("/a").get()
    """)
    assert process.stdout.readline() == "locked\n"
    sandbox.await_children("/a", 0)
    process.send_signal(signal.SIGCONT)
    _, errors = process.communicate(timeout=TIMEOUT)
    assert (process.returncode, errors.count("LockLost: ")) == (failures, failures), errors
