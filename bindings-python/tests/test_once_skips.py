"""Skips of a job that must be errors or warnings, and those that must not."""

import time
from datetime import UTC, datetime, timedelta
from zoneinfo import ZoneInfo

import pytest
import zkcoord
from conftest import TIMEOUT, Background, Sandbox, eventually
from zkcoord import Client, aio


def _daily(moment: datetime) -> str:
    return f"{moment.second} {moment.minute} {moment.hour} * * *"


async def test_run_raises_for_a_key_that_is_not_done(sandbox: Sandbox, client: Client) -> None:
    job = client.once("/jobs", key="v2", attempts=1)
    with pytest.raises(ZeroDivisionError):
        job.run(lambda: 1 / 0)
    with pytest.raises(zkcoord.JobNotDone, match="job /jobs/key=v2 is not done: it is given up"):
        job.run(list)
    async with aio.connect(sandbox.hosts) as other:
        twin = other.once("/jobs", key="v2", attempts=1)
        with pytest.raises(zkcoord.JobNotDone, match="given up"):
            await twin.run(list)
        assert (job.begin().why, (await twin.begin()).why) == ("given_up", "given_up")
        job.trigger()
        assert (await twin.run(list), job.run(list)) == ([], None)


def test_a_close_ends_the_standby_for_a_recurring_job(sandbox: Sandbox, client: Client) -> None:
    closing = sandbox.client()
    with client.once("/job", every=3600).begin():
        standby = Background(lambda: closing.once("/job", every=3600).run(list))
        sandbox.await_children("/job/lock", 2)
        standby.await_waiting(closing)
        closing.close()
        assert standby.finish() is None


def test_a_close_before_the_scheduled_time_calls_no_job_done_that_has_never_run(client: Client) -> None:
    job = client.once("/job", schedule=_daily(datetime.now(UTC) + timedelta(seconds=55)), tz="UTC")
    early = Background(lambda: job.begin(timeout=3600))
    time.sleep(1)  # nothing shows that the call has read the job
    client.close()
    with pytest.raises(zkcoord.ClosedError):
        early.finish()


def test_a_standby_that_backs_off_neither_runs_the_job_nor_loses_its_lock(
    sandbox: Sandbox, client: Client, caplog: pytest.LogCaptureFixture
) -> None:
    job = client.once("/job", every=3600, attempts=3)
    with pytest.raises(ZeroDivisionError):
        job.run(lambda: 1 / 0)
    job.trigger()  # for a back-off of 20 s
    with pytest.raises(ZeroDivisionError):
        job.run(lambda: 1 / 0)
    assert job.begin(timeout=0).why == "backing_off"

    def record_version() -> int:
        stat = sandbox.observer.exists(f"{sandbox.root}/job/record")
        assert stat
        return stat.version

    before = record_version()
    standby = Background(lambda: job.run(list))
    assert eventually(lambda: record_version() > before)
    standby.await_waiting(client)
    (first,) = sandbox.children("/job/lock")
    assert [(each.holder, each.waiters) for each in client.inspect_all("/job")] == [(None, 1)]
    sandbox.expire_holder("/job/lock")
    assert eventually(lambda: sandbox.children("/job/lock") not in ([], [first]))
    job.trigger()
    assert standby.finish() == []
    assert client.metrics().value("zkcoord.lock.losses") == 0
    assert "lock lost" not in caplog.text


async def test_a_call_that_does_not_stand_by_can_wait_for_its_time(sandbox: Sandbox, client: Client) -> None:
    for path in "/blocking", "/async":
        client.once(path).run(list)
    schedule = _daily(datetime.now(UTC) + timedelta(seconds=5))
    job = client.once("/blocking", schedule=schedule, tz="UTC")
    blocking = Background(lambda: job.run(list, timeout=0, wait_for_schedule=True))
    async with aio.connect(sandbox.hosts) as other:
        twin = other.once("/async", schedule=schedule, tz="UTC")
        assert await twin.run(list, timeout=0, wait_for_schedule=True) == []
    assert blocking.finish() == []


@pytest.mark.parametrize(
    ("work", "warns"),
    [
        ("pass", True),
        ("del turn", True),
        ("turn.guard.release()", True),
        ("turn.withdraw()", False),
        ("with turn: pass", False),
        ("with contextlib.suppress(ZeroDivisionError), turn: 1 / 0", False),
    ],
)
@pytest.mark.parametrize("end", ["client.close()", "pass"])
def test_a_turn_that_is_never_entered_warns(sandbox: Sandbox, work: str, warns: bool, end: str) -> None:
    program = f"""
        import contextlib, warnings
        warnings.simplefilter("ignore", ResourceWarning)
        client = zkcoord.connect(hosts)
        turn = client.once("/invoices", key="12").begin()
        {work}
        {end}
    """
    _, errors = sandbox.run_python(program).communicate(timeout=TIMEOUT)
    assert errors.count("has ended without a report") == errors.count("job=/invoices/key=12") == warns, errors


def test_a_turn_that_counts_from_its_start_needs_no_report(sandbox: Sandbox, client: Client) -> None:
    program = """
        with zkcoord.connect(hosts) as client:
            client.once("/invoices", key="12", on="start").begin().guard.release()
    """
    assert sandbox.run_python(program).communicate(timeout=TIMEOUT) == ("", "")
    assert client.once("/invoices", key="12", on="start").begin(TIMEOUT).why == "done"


def test_the_exit_logs_a_warning_that_is_queued_behind_a_slow_handler(sandbox: Sandbox) -> None:
    program = """
        import logging, time
        def is_kept(record):
            if "without a report" in record.getMessage():
                time.sleep(0.1)
            return True
        logging.getLogger("zkcoord").addFilter(is_kept)
        client = zkcoord.connect(hosts)
        turns = [client.once("/invoices", key=key).begin() for key in ("12", "13")]
    """
    _, errors = sandbox.run_python(program).communicate(timeout=TIMEOUT)
    assert errors.count("has ended without a report") == 2, errors


@pytest.mark.unix("the variable TZ")
def test_a_schedule_that_is_due_only_in_the_zone_of_the_host_needs_tz(sandbox: Sandbox) -> None:
    local, utc = (_daily(datetime.now(zone) - timedelta(minutes=1)) for zone in (ZoneInfo("Asia/Tokyo"), UTC))
    program = f"""
        os.environ["TZ"] = "Asia/Tokyo"
        client = zkcoord.connect(hosts)
        for path, schedule, tz in ("/a", "{local}", "UTC"), ("/b", "{utc}", None), ("/c", "{local}", None):
            job = client.once(path, schedule=schedule, tz=tz)
            print(job.run(list))
            print(job.run(list))
    """
    output, errors = sandbox.run_python(program).communicate(timeout=TIMEOUT)
    assert output.split() == ["[]", "None", "[]", "None", "[]"]
    assert f'InvalidArgument: schedule "{local}": is due now in this host\'s time zone' in errors


@pytest.mark.slow
@pytest.mark.parametrize("kind", ["schedule", "every"])
def test_a_job_that_keeps_losing_its_runs_to_another_client_warns(
    sandbox: Sandbox, client: Client, caplog: pytest.LogCaptureFixture, kind: str
) -> None:
    often, seldom = {"schedule": ("* * * * * *", "*/2 * * * * *"), "every": (0.1, 2)}[kind]
    frequent, rare = client.once("/job", **{kind: often}), sandbox.client().once("/job", **{kind: seldom})
    assert frequent.run(list) == []
    rare.run(list)
    assert "keeps losing" not in caplog.text

    def has_warned() -> bool:
        time.sleep(1.2 - time.time() % 1)
        frequent.run(list)
        rare.run(list)
        return "keeps losing its runs" in caplog.text

    assert eventually(has_warned)
