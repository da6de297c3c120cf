"""The attempts of a job, its scheduled time, and what an operator does to it."""

import asyncio
import subprocess
import sys
from datetime import UTC, timedelta

import pytest
import zkcoord
from conftest import TIMEOUT, Sandbox
from zkcoord import aio

LEAP_DAYS = "0 0 29 2 *"
REPLICA = """
import os, signal, sys, zkcoord
signal.signal(signal.SIGINT, signal.default_int_handler)
signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
signal.signal(signal.SIGALRM, lambda *_: sys.exit(3))
job = zkcoord.connect(sys.argv[1]).once("/job", every=3600, attempts=1)
job.serve(lambda guard: eval(sys.argv[2]))
"""


def test_a_job_is_given_up_paused_triggered_and_resumed(client: zkcoord.Client) -> None:
    job = client.once("/job", schedule=LEAP_DAYS, attempts=1)
    with pytest.raises(ZeroDivisionError):
        job.run(lambda: 1 / 0, TIMEOUT)
    assert job.begin(TIMEOUT).why == "given_up"
    job.pause()
    skipped = job.begin(TIMEOUT)
    assert (skipped.why, skipped.due) == ("paused", None)
    job.trigger()
    status = job.status()
    assert (status.paused, status.triggered, status.attempts, status.given_up) == (True, True, 1, True)
    with job.begin(TIMEOUT) as turn:
        assert turn
        assert turn.due
        assert (f"{turn.due:%m-%d %T}", turn.due.tzinfo, turn.guard.due) == ("02-29 00:00:00", UTC, turn.due)
    job.resume()
    assert job.begin(TIMEOUT).why == "done"


async def test_a_pause_refuses_what_looks_like_a_duration(sandbox: Sandbox, client: zkcoord.Client) -> None:
    client.once("/job").run(lambda: None)
    async with aio.connect(sandbox.hosts) as other:
        for job in (client.once("/job"), other.once("/job")):
            with pytest.raises(TypeError, match="positional"):
                job.pause(timedelta(hours=1))
    assert not client.once("/job").status().paused


def test_other_guards_have_no_time(client: zkcoord.Client) -> None:
    with client.mutex("/lock") as guard, client.once("/job", key="a").begin(TIMEOUT) as turn:
        assert turn
        assert (guard.due, turn.due) == (None, None)


@pytest.mark.parametrize("attempts", [0, -1, 2**32, 1.5, "3"])
def test_bad_attempts_are_refused(client: zkcoord.Client, attempts: int) -> None:
    with pytest.raises(zkcoord.InvalidArgument, match="attempts"):
        client.once("/job", attempts=attempts)


@pytest.mark.parametrize("end", ["os._exit(3)", "sys.exit(3)", "signal.raise_signal(signal.SIGALRM)"])
def test_a_job_that_ends_its_process_uses_an_attempt(
    sandbox: Sandbox, client: zkcoord.Client, end: str
) -> None:
    command = [sys.executable, "-c", REPLICA, sandbox.hosts, end]
    assert subprocess.run(command, timeout=TIMEOUT, check=False).returncode == 3
    if end.startswith("os"):
        sandbox.expire_holder("/job/lock")
    assert client.once("/job", every=3600, attempts=1).begin(TIMEOUT).why == "given_up"


@pytest.mark.parametrize(("name", "stderr"), [("SIGTERM", []), ("SIGINT", ["KeyboardInterrupt"])])
def test_a_signal_that_ends_serve_uses_no_attempt(sandbox, client, name, stderr):
    command = [sys.executable, "-c", REPLICA, sandbox.hosts, f"signal.raise_signal(signal.{name})"]
    ended = subprocess.run(command, timeout=TIMEOUT, capture_output=True, text=True, check=False)
    assert ended.stderr.splitlines()[-1:] == stderr
    job = client.once("/job", every=3600, attempts=1)
    assert job.status().last_failure
    assert job.run(lambda: "again", TIMEOUT) == "again"


@pytest.mark.parametrize(("name", "attempts"), [("SIGALRM", 1), ("SIGTERM", 0)])
@pytest.mark.parametrize(
    "handler",
    [
        "def handler(number, frame): code = 1; sys.exit(code)",
        "def handler(number, frame, code=1): sys.exit(code)",
        "def handler(number, frame): del frame; number = signal.Signals(number); sys.exit(1)",
        "handler = functools.partial(lambda code, *_: sys.exit(code), 1)",
    ],
    ids=["local", "default", "converted", "partial"],
)
def test_an_exit_code_is_not_taken_for_the_number_of_a_signal(sandbox, client, handler, name, attempts):
    work = f"signal.signal(signal.{name}, handler), signal.raise_signal(signal.{name})"
    command = [sys.executable, "-c", f"import functools\n{handler}{REPLICA}", sandbox.hosts, work]
    assert subprocess.run(command, timeout=TIMEOUT, check=False).returncode == 1
    assert client.once("/job").status().attempts == attempts


@pytest.mark.parametrize(("method", "attempts"), [("serve", 0), ("run", 1)])
def test_cancelling_a_run_uses_an_attempt_but_cancelling_serve_does_not(sandbox, client, method, attempts):
    async def work(*_):
        asyncio.current_task().cancel()
        await asyncio.sleep(TIMEOUT)

    async def main():
        async with aio.connect(sandbox.hosts) as replica:
            job = replica.once("/job", every=3600, attempts=1)
            await (job.serve(work) if method == "serve" else job.run(work, TIMEOUT))

    with pytest.raises(asyncio.CancelledError):
        asyncio.run(main())
    assert client.once("/job").status().attempts == attempts
