"""Programs that have not been told that their lease has ended."""

import signal
import threading
import time
from concurrent.futures import ThreadPoolExecutor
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
    client.value("/none").get(timeout=2 * TIMEOUT)
    assert client.session_id == session


def is_taken(client, path):
    return bool(client.value(path).children())


def test_a_node_stays_until_the_program_sees_the_loss_or_moves_on(server, holder):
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
        "/again": lambda _: holder.reentrant_mutex("/again").acquire(timeout=TIMEOUT).release(),
    }
    guards = {path: holder.reentrant_mutex(path).acquire() for path in [*ends, "/released"]}
    restart(server, holder)

    assert all("lost>" in repr(guard) and " set>" in repr(guard.lost) for guard in guards.values())
    for path, end in ends.items():
        # Another thread is a rival like any other.
        assert Background(partial(holder.mutex(path).try_acquire, timeout=TIMEOUT)).finish() is None, path
        end(guards[path])
        assert eventually(lambda path=path: not is_taken(holder, path)), path
    assert is_taken(holder, "/released")
    guards["/released"].release()
    assert eventually(lambda: not is_taken(holder, "/released"))


def test_a_leader_stays_until_it_asks_whether_it_leads_or_resigns(server, holder):
    asking, resigning, finish = holder.election("/asking"), holder.election("/resigning"), threading.Event()
    runs = [Background(lambda it=it: it.run(lambda _: finish.wait())) for it in (asking, resigning)]
    assert eventually(lambda: asking.is_leader and resigning.is_leader)
    restart(server, holder)

    assert is_taken(holder, "/asking")
    assert not asking.is_leader
    assert eventually(lambda: not is_taken(holder, "/asking"))
    assert is_taken(holder, "/resigning")
    resigning.resign()
    assert eventually(lambda: not is_taken(holder, "/resigning"))
    asking.leave()
    finish.set()
    assert [run.finish() for run in runs] == [None, None]


def test_a_job_counts_unless_it_has_seen_a_loss(server, holder):
    started, is_down, is_back = threading.Semaphore(0), threading.Event(), threading.Event()

    def wait(event):
        started.release()
        event.wait()

    def looks(guard):
        wait(is_back)
        return guard.is_held

    def looks_at_its_turn():
        with holder.once("/looks", key="a").begin(timeout=TIMEOUT) as turn:
            looks(turn.guard)

    jobs = {
        "/after": lambda: wait(is_back),
        "/during": lambda: wait(is_down),
    }
    runs = [Background(lambda it=it: holder.once(it, key="a").run(jobs[it], timeout=TIMEOUT)) for it in jobs]
    runs.append(Background(looks_at_its_turn))
    assert all(started.acquire(timeout=TIMEOUT) for _ in runs)
    restart(server, holder, is_down.set)
    is_back.set()

    runs[0].finish()
    with pytest.raises(zkcoord.LockLost):
        runs[2].finish()
    repeated = [it for it in ["/looks", *jobs] if holder.once(it, key="a").run(lambda: True, timeout=TIMEOUT)]
    assert repeated == ["/looks"]


@pytest.mark.parametrize("watched", ["mutex", "leader", "leader in another thread"])
def test_a_job_that_stops_at_the_loss_of_another_guard_does_not_count(server, holder, watched):
    once, election = holder.once("/job", key="a"), holder.election("/leader")

    def under(guard):
        with pytest.raises(zkcoord.LockLost):
            once.run(lambda: restart(server, holder) or guard.is_held, timeout=TIMEOUT)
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
@pytest.mark.parametrize(("last_step", "warnings"), [("pass", 1), ("a.is_held, b.is_held", 0)])
def test_blocks_that_end_right_after_a_long_pause_warn_once(sandbox, last_step, warnings):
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
    assert (process.returncode, errors.count("lost while in use")) == (0, warnings), errors
