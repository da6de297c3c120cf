"""The argument ``cancel`` of the blocking calls."""

import os
import subprocess
import sys
import threading
from collections.abc import Callable
from typing import Any

import pytest
import zkcoord
from conftest import TIMEOUT, Background, Sandbox, eventually
from zkcoord import Client

# How to take each object, and the directory in which its waiters queue.
WAITS: dict[str, tuple[Callable[[Client], Callable[..., Any]], str | None]] = {
    "mutex": (lambda client: client.mutex("/x").acquire, "/x"),
    "reentrant": (lambda client: client.reentrant_mutex("/x").acquire, "/x"),
    "write": (lambda client: client.rw_lock("/x").write.acquire, "/x"),
    "multi": (lambda client: client.multi_mutex(["/x", "/y"]).acquire, "/x"),
    "semaphore": (lambda client: client.semaphore("/x", 1).acquire, "/x/locks"),
    "limiter": (lambda client: client.rate_limiter("/x", permits=1, per=3600).acquire, None),
    "reserve": (
        lambda client: lambda **it: client.rate_limiter("/x", permits=1, per=3600).reserve(1, **it),
        None,
    ),
    "job": (lambda client: client.once("/x").begin, "/x/lock"),
}


class Watched(threading.Event):
    """An event that tells when a call has waited for it for a while."""

    looks = 0

    def is_set(self) -> bool:
        self.looks += 1
        return super().is_set()


@pytest.mark.parametrize("kind", WAITS)
def test_an_event_ends_a_wait_and_the_call_leaves_the_queue(
    sandbox: Sandbox, client: Client, kind: str
) -> None:
    take, queue = WAITS[kind]
    held, cancel = take(client)(), Watched()
    before = len(sandbox.children(queue)) if queue else 0

    def wait() -> None:
        with pytest.raises(zkcoord.Cancelled):
            take(sandbox.client())(cancel=cancel)

    waiter = Background(wait)
    assert eventually(lambda: cancel.looks > 3)
    if queue:
        sandbox.await_children(queue, before + 1)
    cancel.set()
    waiter.finish()
    if queue:
        sandbox.await_children(queue, before)
        with held:
            pass


@pytest.mark.parametrize("kind", WAITS)
def test_a_call_that_is_cancelled_already_takes_nothing(sandbox: Sandbox, client: Client, kind: str) -> None:
    take, cancel = WAITS[kind][0](client), threading.Event()
    cancel.set()
    with pytest.raises(zkcoord.Cancelled):
        take(cancel=cancel)
    with pytest.raises(zkcoord.InvalidArgument, match=r"cancel .*must be an event"):
        take(cancel=True)
    assert sandbox.children("") == []


class SetAtTheGrant:
    def __init__(self, is_granted: Callable[[], bool]) -> None:
        self.is_set = is_granted


def test_what_is_granted_after_the_event_is_given_back(sandbox: Sandbox, client: Client) -> None:
    with pytest.raises(zkcoord.Cancelled):
        client.mutex("/m").acquire(cancel=SetAtTheGrant(lambda: bool(sandbox.children("/m"))))
    sandbox.await_children("/m", 0)
    job, ran = client.once("/job", attempts=1), []
    with pytest.raises(zkcoord.Cancelled):
        job.run(
            lambda: ran.append(1), cancel=SetAtTheGrant(lambda: "record.history" in sandbox.children("/job"))
        )
    job.run(lambda: ran.append(2), timeout=TIMEOUT)
    assert ran == [2], "the cancelled call has used no attempt"


def test_a_leader_that_leaves_stops_waiting_and_has_not_failed(sandbox: Sandbox, client: Client) -> None:
    election, errors = client.election("/leader"), []

    def lead(guard: zkcoord.Guard) -> None:
        client.mutex("/table").acquire(cancel=guard.lost)

    with sandbox.client().mutex("/table"):
        leader = Background(lambda: election.run(lead, on_error=errors.append))
        sandbox.await_children("/table", 2)
        election.leave()
        leader.finish()
        sandbox.await_children("/table", 1)
    assert errors == []


@pytest.mark.parametrize("library", ["gevent", "eventlet"])
def test_a_greenlet_is_cancelled_by_another(sandbox: Sandbox, client: Client, library: str) -> None:
    patch = (
        "import gevent.monkey; gevent.monkey.patch_all()"
        if library == "gevent"
        else "eventlet.monkey_patch()"
    )
    program = f"""
import warnings; warnings.simplefilter("ignore")
import {library}; {patch}
import os, threading, zkcoord
with zkcoord.connect(os.environ["ZKCOORD_HOSTS"]) as own:
    cancel = threading.Event()
    try:
        own.mutex("/m").acquire(cancel=cancel, on_queued=lambda _: cancel.set())
    except zkcoord.Cancelled:
        print("cancelled")
"""
    with client.mutex("/m"):
        running = sandbox.reaped(
            subprocess.Popen(
                [sys.executable, "-c", program],
                env={**os.environ, "ZKCOORD_HOSTS": sandbox.hosts},
                stdout=subprocess.PIPE,
                text=True,
            )
        )
        assert running.communicate(timeout=TIMEOUT)[0] == "cancelled\n"
