import os
import re
import signal
import threading
from collections.abc import Callable, Iterator
from contextlib import nullcontext
from datetime import UTC, datetime, timedelta

import pytest
import zkcoord
from conftest import TIMEOUT, Background, Proxied, Sandbox
from zkcoord import Client, aio


def _fail() -> None:
    raise LookupError("the job failed")


def test_a_job_runs_once_for_all_clients(sandbox: Sandbox, client: Client) -> None:
    jobs = [one.once("/jobs/report", every=3600) for one in (client, sandbox.client())]
    before = datetime.now(UTC) - timedelta(seconds=1)
    with jobs[0].begin() as turn:
        assert turn
        assert (turn.why, turn.by, turn.since) == (None, None, None)
        assert turn.guard.token > 0
        other = jobs[1].begin(timeout=0)
        assert not other
        assert (other.why, other.guard) == ("running", None)
    for job in jobs:
        assert job.run(_fail) is None
        turn = job.begin()
        assert not turn
        assert turn.why == "done"
        assert before < turn.since < datetime.now(UTC)
        assert turn.by.endswith(f":{os.getpid()}")
    assert repr(jobs[0]) == "<zkcoord.Once /jobs/report>"


def test_run_returns_the_result_and_a_failed_run_is_made_up_for(client: Client) -> None:
    job = client.once("/jobs", key="2026-11-30")
    with pytest.raises(LookupError):
        job.run(_fail)
    assert job.run(lambda: 42) == 42
    assert job.run(lambda: 42) is None
    job.forget()
    assert job.run(lambda: 43) == 43
    assert client.once("/jobs", key="2026-12-01").run(lambda: 44) == 44


async def test_a_run_releases_its_lock_only_once(proxied: Proxied) -> None:
    proxied.client().once("/blocking").run(lambda: None)
    async with aio.connect(proxied.hosts) as client:
        await client.once("/awaited").run(lambda: None)
    requests = [frame for frame in proxied.proxy.frames() if frame.direction == "request"]
    assert sum(frame.op == "delete" and "/lock/" in (frame.path or "") for frame in requests) == 2


def test_a_job_with_a_schedule_tells_its_status(client: Client) -> None:
    assert client.once("/job").status() == zkcoord.JobStatus(None, None, None, None, False, None, True)
    job = client.once("/job", schedule="0 9 29 2 *", tz="Asia/Tokyo")
    with pytest.raises(LookupError):
        job.run(_fail)
    assert job.run(lambda: job.status().running) is True
    assert job.run(_fail) is None
    status = job.status(timeout=TIMEOUT)
    assert status.last_failure is not None
    assert status.last_success is not None
    assert status.last_failure <= status.last_success
    assert status.duration is not None
    assert f"{status.next_due:%m-%d %H:%M %Z}" == "02-29 00:00 UTC"
    assert (status.running, status.overdue) == (False, False)


def test_a_run_that_counts_from_its_start_is_never_repeated(client: Client) -> None:
    job = client.once("/newsletter", on="start")
    with pytest.raises(LookupError):
        job.run(_fail)
    assert job.run(_fail) is None


def test_a_turn_that_is_withdrawn_does_not_count(client: Client) -> None:
    job = client.once("/newsletter", on="start")
    with job.begin() as turn:
        assert turn
        turn.withdraw()
    assert job.run(lambda: 42) == 42


@pytest.mark.unix("signals")
def test_a_client_that_stands_by_takes_over_from_a_process_that_dies(
    sandbox: Sandbox, client: Client
) -> None:
    program = """
        client = zkcoord.connect(hosts)
        client.once("/job").run(lambda: (print("running", flush=True), time.sleep(60)))
    """
    running = sandbox.run_python(program)
    assert running.stdout is not None
    assert running.stdout.readline() == "running\n"
    job = client.once("/job")
    assert job.run(_fail, timeout=0) is None
    standby = Background(lambda: job.run(lambda: "made up for"))
    sandbox.await_children("/job/lock", 2)
    running.send_signal(signal.SIGKILL)
    sandbox.expire_holder("/job/lock")
    assert standby.finish() == "made up for"


def test_a_run_whose_lock_was_lost_does_not_count(sandbox: Sandbox, client: Client) -> None:
    job = client.once("/job")

    def lose() -> None:
        sandbox.observer.delete(f"{sandbox.root}/job/lock/{sandbox.children('/job/lock')[0]}")

    with pytest.raises(zkcoord.LockLost):
        job.run(lose)
    assert job.run(lambda: True)


def test_threads_may_ask_for_the_same_job(client: Client) -> None:
    jobs, entered = client.once("/job"), threading.Barrier(4, timeout=TIMEOUT)

    def ask() -> bool:
        turn = jobs.begin(timeout=0)
        with turn or nullcontext():
            entered.wait()
        return bool(turn)

    assert sorted(one.finish() for one in [Background(ask) for _ in range(4)]) == [False] * 3 + [True]  # type: ignore[type-var]


def _generate() -> Iterator[int]:
    yield 1


async def _async() -> None: ...


@pytest.mark.parametrize(
    ("ask", "message"),
    [
        (lambda client: client.once("job"), 'path "job"'),
        (lambda client: client.once("/job", every=0), 'every "0 s"'),
        (lambda client: client.once("/job", every="1d"), "every '1d'"),
        (lambda client: client.once("/job", every=1, key="a"), 'key "a": a job has either a period or a key'),
        (lambda client: client.once("/job", key=""), 'key ""'),
        (lambda client: client.once("/job", schedule=5), "schedule 5"),
        (lambda client: client.once("/job", schedule="0 0 30 2 *"), "names no day"),
        (lambda client: client.once("/job", schedule="0 0 9 ? * 2-6"), "MON-FRI in Quartz"),
        (lambda client: client.once("/job", schedule="@daily", tz="Berlin"), 'tz "Berlin"'),
        (lambda client: client.once("/job", on="end"), 'on \'end\': must be "success" or "start"'),
        (lambda client: client.once("/job").run(None), "fn None: must be callable"),
        (lambda client: client.once("/job").run(_async), "must not be async"),
        (lambda client: client.once("/job").run(_generate), "must not be a generator function"),
        (lambda client: client.election("leader"), 'path "leader"'),
        (lambda client: client.election("/leader", scheme="etcd"), "etcd"),
        (lambda client: client.election("/leader").run(_generate), "must not be a generator function"),
        (lambda client: client.election("/leader").on_change(_async), "must be a plain function"),
    ],
)
def test_invalid_arguments_are_named(client: Client, ask: Callable[[Client], object], message: str) -> None:
    with pytest.raises(zkcoord.InvalidArgument, match=re.escape(message)):
        ask(client)


def test_a_damaged_record_gives_a_value_or_bad_data(sandbox: Sandbox, client: Client) -> None:
    for job, record in {"/odd": b"once 1 done 70000000000000000 0 0 a\0b", "/bad": b"once 1 \xff\0"}.items():
        sandbox.observer.create(sandbox.root + job)
        sandbox.observer.create(sandbox.root + job + "/record", record)
    turn = client.once("/odd").begin()
    assert (turn.by, f"{turn.since:%Y}") == ("a\0b", "9000")
    with pytest.raises(zkcoord.BadData, match="/bad"):
        client.once("/bad").run(_fail)


def test_a_sweep_does_not_make_a_failed_job_look_running(client: Client) -> None:
    job = client.once("/job")
    with pytest.raises(LookupError):
        job.run(_fail)
    client.value("/job/lock/_zkcoord-sweep").set(b"")
    assert not job.status().running


@pytest.mark.parametrize("option", ["key", "schedule", "every"])
def test_a_job_whose_only_option_is_none_is_not_run(client: Client, option: str) -> None:
    job = client.once("/job", **{option: None})
    for start in (lambda: job.run(list), job.begin):
        with pytest.raises(zkcoord.InvalidArgument, match=f"^{option} None: .* omit the argument"):
            start()
    assert client.once("/job").run(lambda: "ran") == "ran"
    assert job.status().last_success is not None
    for control in (job.pause, job.resume, job.trigger, job.forget):
        control()
    forwarded = client.once("/job", key="v1", schedule=None, every=None)
    assert forwarded.run(lambda: "ran") == "ran"
