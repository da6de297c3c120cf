"""``zkcoord lock --any``."""

import signal
import time

import pytest
from conftest import TIMEOUT, Proxied, Sandbox
from zkcoord import AcquireTimeout, Client, InvalidArgument, connect
from zkcoord.pool import acquire_any
from zkcoord_command import Running, call, run

pytestmark = [pytest.mark.slow, pytest.mark.unix("supervising a command")]

POOL = ["lock", "--any", "/a", "/b"]
PRINTS = ["--", "sh", "-c", "echo $ZKCOORD_LOCK"]
HOLDS = ["--", "sh", "-c", "echo $ZKCOORD_LOCK; exec sleep 600"]


def test_the_first_free_path_is_taken(sandbox: Sandbox, client: Client) -> None:
    assert run(sandbox, *POOL, *PRINTS) == (0, "/a\n", "")
    assert sandbox.observer.exists(f"{sandbox.root}/b") is None
    with client.mutex("/a"):
        assert run(sandbox, "lock", "/a", "--try", "/b", "--any", "/a", *PRINTS) == (0, "/b\n", "")


def test_callers_are_served_in_order_and_leave_the_other_queues(sandbox: Sandbox, client: Client) -> None:
    a, b = (client.mutex(path).acquire(TIMEOUT) for path in ("/a", "/b"))
    callers = []
    for count in (2, 3, 4):
        callers.append(Running(sandbox, *POOL, "--json", *HOLDS))
        sandbox.await_children("/a", count)
        sandbox.await_children("/b", count)
    assert callers[2].await_event("waiting")["place"] == 3
    b.release()
    assert callers[0].line() == "/b"
    sandbox.await_children("/a", 3)
    a.release()
    assert callers[1].line() == "/a"
    callers[2].signal(signal.SIGTERM)
    assert callers[2].finish()[:2] == (143, "")
    sandbox.await_children("/a", 1)
    sandbox.await_children("/b", 1)


def test_only_one_of_two_simultaneous_grants_is_kept(sandbox: Sandbox) -> None:
    holder = sandbox.client()
    with holder.multi_mutex(["/a", "/b"]):
        caller = Running(sandbox, *POOL, *HOLDS)
        sandbox.await_children("/a", 2)
        sandbox.await_children("/b", 2)
    (other,) = {"/a", "/b"} - {caller.line()}
    holder.mutex(other).acquire(TIMEOUT).release()


@pytest.mark.parametrize(
    ("options", "code"),
    [(["--try"], 75), (["--timeout", "0.5"], 75), (["--skip-ok"], 0), (["--skip-ok", "--timeout", "2"], 0)],
)
def test_a_busy_pool_runs_nothing(sandbox: Sandbox, client: Client, options: list[str], code: int) -> None:
    with client.multi_mutex(["/a", "/b"]):
        ran = run(sandbox, *POOL, *options, "--session-timeout", "20", *PRINTS)
        assert (ran.code, ran.out, bool(ran.err)) == (code, "", bool(code))
        assert [len(sandbox.children(path)) for path in ("/a", "/b")] == [1, 1]


def test_an_outage_is_no_reason_to_skip(proxied: Proxied) -> None:
    with proxied.client().multi_mutex(["/a", "/b"]):
        caller = Running(proxied, *POOL, "--skip-ok", "--timeout", "3", *PRINTS)
        proxied.await_children("/b", 2)
        proxied.proxy.refuse()
        ran = caller.finish()
        proxied.proxy.refuse(False)
    assert (ran.code, ran.out) == (75, "")


def test_bad_arguments_are_refused(sandbox: Sandbox, client: Client) -> None:
    with client.semaphore("/b", permits=2):
        assert call(sandbox, *POOL, "--", "true").code == 65
    for wrong in (["lock", "/a", "/b"], [*POOL, "c"], [*POOL, "--shared"], ["lock", "--any", "/a", "/c//d"]):
        assert call(sandbox, *wrong, "--", "true").code == 64, wrong


def test_a_program_can_pool_only_plain_mutexes(client: Client) -> None:
    for wrong in ([], ["/a"], [client.reentrant_mutex("/a")], [client.rw_lock("/a").write]):
        with pytest.raises(InvalidArgument, match="must be one or more"):
            acquire_any(wrong)
    with client.mutex("/a"):
        index, guard = acquire_any([client.mutex("/a"), client.mutex("/b")], TIMEOUT)
        with guard:
            assert (index, guard.node[:3]) == (1, "/b/")


def test_a_large_pool_is_not_tried_beyond_the_timeout(proxied, zookeeper):
    paths = [f"/devices/{number}" for number in range(200)]
    distant = proxied.client()
    mutexes = [distant.mutex(path) for path in paths]
    with connect(zookeeper.hosts + proxied.root) as near, near.multi_mutex(paths[:-1]):
        # Trying them all would take 200 times two round trips, which is over 40 s.
        proxied.proxy.delay(0.05)
        index, guard = acquire_any(mutexes, 6)
        with guard:
            assert index == len(paths) - 1
            started = time.monotonic()
            with pytest.raises(AcquireTimeout):
                acquire_any(mutexes[:-1], 0.3)
            assert time.monotonic() - started < 10
            done = run(proxied, "lock", "--timeout", "2", "--any", *paths, "--", "true")
            assert (done.code, time.monotonic() - started < 20) == (75, True), done.err
