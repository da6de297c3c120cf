import json
import os
import re
import signal
import time
from pathlib import Path

import pytest
from conftest import TIMEOUT, Proxied, Sandbox
from zkcoord import Client
from zkcoord_command import SHORT_SESSION, Running, call, run
from zkcoord_testkit import Kit

pytestmark = [pytest.mark.slow, pytest.mark.unix("supervising a command")]

JOB = ["once", "--every", "1d", "/job"]


def test_a_command_runs_on_one_host_per_period(sandbox: Sandbox) -> None:
    assert run(sandbox, *JOB, "--", "sh", "-c", 'echo "$ZKCOORD_LOCK"') == (0, "/job\n", "")
    ran = run(sandbox, *JOB, "--", "echo", "again")
    assert (ran.code, ran.out) == (75, "")
    assert "zkcoord: /job: " in ran.err
    assert "has run it, since 20" in ran.err
    assert run(sandbox, *JOB, "--skip-ok", "--", "echo", "again") == (0, "", "")


def test_a_command_runs_once_per_key(sandbox: Sandbox) -> None:
    for key, code in (("2026-11-30", 0), ("2026-11-30", 75), ("2026/12/01", 0)):
        assert run(sandbox, "once", "--key", key, "/job", "--", "true").code == code


def test_skip_ok_covers_only_a_key_that_is_done_or_is_not_waited_for(
    sandbox: Sandbox, client: Client
) -> None:
    def code(*options: str) -> int:
        return run(sandbox, "once", "--key", "v2", "--skip-ok", *options, "/job", "--", "false").code

    job = client.once("/job", key="v2")
    with job.begin():
        assert (code("--timeout", "0"), code("--timeout", "0.001")) == (0, 75)
    assert code() == 0
    job.forget()
    client.once("/job", key="v1").run(list)
    job.pause()
    assert (code(), code("--timeout", "0")) == (75, 75)
    client.once("/daily", every=86400).run(list)
    client.once("/daily").pause()
    assert run(sandbox, "once", "--every", "1d", "--skip-ok", "/daily", "--", "false") == (0, "", "")


@pytest.mark.parametrize("option", ["--key", "--schedule", "--every"])
def test_an_option_from_an_unset_variable_is_refused(sandbox: Sandbox, option: str) -> None:
    ran = run(sandbox, "once", option, "", "/job", "--", "echo", "ran", TZ="UTC")
    assert (ran.code, ran.out, option[2:] in ran.err) == (64, "", True), ran


def test_a_key_with_an_unexpanded_variable_is_refused(sandbox: Sandbox, client: Client) -> None:
    variables = ("v${RELEASE}", "$TAG", "v$TAG", "release-$tag", "release_$tag", "%RELEASE%")
    for key in (*variables, "$(date +%F)", "`date`", "{{ ds }}"):
        ran = run(sandbox, "once", "--key", key, "/job", "--", "echo", "ran")
        assert (ran.code, ran.out) == (64, "")
        assert "was not expanded" in ran.err
    for key in ("5$", "$5", "50%", '{"a": 1}', "Foo$Bar", "shop.Foo$$anonfun$1"):
        assert run(sandbox, "once", "--key", key, "/job", "--", "true").code == 0
    client.once("/job", key="$TAG").run(list)
    assert run(sandbox, "once", "--forget", "--key", "$TAG", "/job").code == 0


def test_other_hosts_do_not_run_it_meanwhile_and_take_over_if_it_is_killed(sandbox: Sandbox) -> None:
    running = Running(sandbox, *JOB, "--identity", "web-1", "--", "sh", "-c", "echo began; exec sleep 60")
    assert running.line() == "began"
    ran = run(sandbox, *JOB, "--timeout", "0", "--json", "--", "echo", "ran")
    skipped = json.loads(ran.err)
    assert ran.code == 75
    assert set(skipped) == {"event", "why", "by", "since"}
    assert (skipped["event"], skipped["why"], skipped["by"]) == ("skipped", "running", "web-1")
    standby = Running(sandbox, *JOB, "--", "echo", "made up for")
    sandbox.await_children("/job/lock", 2)
    running.signal(signal.SIGKILL)
    sandbox.expire_holder("/job/lock")
    assert standby.finish() == (0, "made up for\n", "")


def test_a_failed_run_is_repeated_unless_starts_count(sandbox: Sandbox) -> None:
    assert run(sandbox, *JOB, "--", "sh", "-c", "exit 3").code == 3
    assert run(sandbox, *JOB, "--", "no-such-command").code == 127
    assert run(sandbox, *JOB, "--on", "start", "--", "false").code == 1
    assert run(sandbox, *JOB, "--", "true").code == 75


def test_a_run_whose_lock_was_lost_is_ended_and_does_not_count(sandbox: Sandbox, client: Client) -> None:
    script = "trap 'exit 0' TERM; echo began; while :; do sleep 0.02; done"
    running = Running(sandbox, *JOB, "--", "sh", "-c", script)
    assert running.line() == "began"
    (name,) = sandbox.children("/job/lock")
    sandbox.observer.delete(f"{sandbox.root}/job/lock/{name}")
    assert running.finish().code == 76
    assert client.once("/job", every=86400).run(os.getpid) == os.getpid()


@pytest.mark.parametrize("cause", ["signal", "outage"])
def test_a_command_that_was_told_to_end_has_not_succeeded(
    proxied: Proxied, tmp_path: Path, cause: str
) -> None:
    ending = f"echo ending; until [ -e {tmp_path}/go ]; do sleep 0.02; done; exit 0"
    script = f"trap '{ending}' TERM; echo began; while :; do sleep 0.02; done"
    running = Running(proxied, *JOB, "--session-timeout", "6", "--grace", "2", "--", "sh", "-c", script)
    assert running.line() == "began"
    if cause == "signal":
        running.signal(signal.SIGTERM)
    else:
        proxied.proxy.stall()
    assert running.line() == "ending"
    proxied.proxy.stall(False)
    (tmp_path / "go").touch()
    assert running.finish().code in (76, 137)  # killed if the servers are not back within the grace
    assert run(proxied, *JOB, "--timeout", str(TIMEOUT), "--", "true").code == 0


def test_a_command_that_cannot_be_started_has_not_started(sandbox: Sandbox, tmp_path: Path) -> None:
    (script := tmp_path / "job").write_bytes(b"\x7fELF\0")  # only its start shows that it is damaged
    script.chmod(0o755)
    assert run(sandbox, *JOB, "--on", "start", "--", str(script)).code == 126
    assert run(sandbox, *JOB, "--on", "start", "--", "true").code == 0


def test_the_status_of_a_job_with_a_schedule_is_shown_until_it_is_forgotten(sandbox: Sandbox) -> None:
    job = ["once", "--schedule", "0 9 29 2 *", "--tz", "Asia/Tokyo", "--identity", "web-1", "/job"]
    assert [run(sandbox, *job, "--", "true").code for _ in range(2)] == [0, 75]
    shown = call(sandbox, "once", "--status", "--json", "/job")
    status = json.loads(shown.out)
    assert shown.code == 0
    assert status.pop("next_due").endswith("-02-29T00:00:00+00:00")
    assert status.pop("last_success").startswith("20")
    assert status.pop("duration") >= 0
    assert [status.pop(name) for name in ("paused", "triggered", "attempts", "given_up")] == [
        False,
        False,
        0,
        False,
    ]
    assert status == {"path": "/job", "last_failure": None, "by": "web-1", "running": False, "overdue": False}
    text = call(sandbox, "once", "--status", "/job").out
    assert "by            web-1\n" in text
    assert re.search(r"^next due      \S+ \S+ [+-]\d{4}$", text, re.MULTILINE)
    assert call(sandbox, "once", "--forget", "/job") == (0, "", "")
    shown = call(sandbox, "once", "--status", "/job")
    assert (shown.code, shown.out.splitlines()[-1]) == (1, "overdue       yes")


def test_a_command_that_starts_early_waits_for_its_time(sandbox: Sandbox) -> None:
    due = int(time.time()) + 4
    schedule = time.strftime("%S %M %H * * *", time.gmtime(due))
    assert (
        int(run(sandbox, "once", "--schedule", schedule, "--tz", "UTC", "/job", "--", "date", "+%s").out)
        >= due
    )


def test_the_next_times_need_no_server_and_no_path(sandbox: Sandbox) -> None:
    words = ["once", "--hosts", "", "--schedule", "0 0 9 ? * SATL", "--tz", "Asia/Tokyo", "--next", "3"]
    shown = call(sandbox, *words)
    assert re.fullmatch(r"(Sat \S+ 09:00:00 \+0900\n){3}", shown.out)
    refused = call(sandbox, *words, "--schedule", "0 0 9 ? * 6L")
    assert (shown.code, refused.code, "FRIL in Quartz" in refused.err) == (0, 64, True)
    assert len(json.loads(call(sandbox, *words, "--json").out)["next"]) == 3
    assert "required: PATH" in call(sandbox, "once", "--status").err


@pytest.mark.parametrize(("zone", "code"), [("UTC0", 0), ("JST-9", 64), ("GMT0BST,M3.5.0/1,M10.5.0", 64)])
def test_a_schedule_needs_a_zone_unless_the_host_is_in_utc(
    sandbox: Sandbox, monkeypatch: pytest.MonkeyPatch, zone: str, code: int
) -> None:
    monkeypatch.setenv("TZ", zone)
    job = ["once", "--schedule", "@yearly", "--skip-ok", "/job"]
    ran = run(sandbox, *job, "--", "true")
    assert (ran.code, "needs --tz" in ran.err) == (code, bool(code))
    assert run(sandbox, *job, "--tz", "UTC", "--", "true").code == 0


def test_a_time_older_than_the_max_delay_is_skipped(sandbox: Sandbox) -> None:
    ran = run(
        sandbox, "once", "--schedule", "0 9 29 2 *", "--tz", "UTC", "--max-delay", "1s", "/job", "--", "true"
    )
    assert (ran.code, "older than --max-delay" in ran.err) == (75, True)
    assert call(sandbox, "once", "--status", "/job").code == 0
    assert "not run yet" in call(sandbox, "ls", "/").out


@pytest.mark.parametrize("limit", ["--timeout", "--connect-timeout"])
def test_silent_servers_are_not_taken_for_another_host_that_runs_it(
    sandbox: Sandbox, client: Client, kit: Kit, limit: str
) -> None:
    with client.once("/job", every=86400).begin(), kit.proxy(sandbox.zookeeper.host(0)) as proxy:
        hosts = ["--hosts", proxy.address + sandbox.root]
        standby = Running(sandbox, *JOB, *hosts, *SHORT_SESSION, limit, "4", "--", "true")
        sandbox.await_children("/job/lock", 2)
        proxy.stall()
        assert standby.finish().code == 69


@pytest.mark.parametrize(
    ("options", "message"),
    [
        ([], "one of the arguments --every --schedule --key is required"),
        (["--every", "1x"], "more than 0: '1x'"),
        (["--every", "-1"], "more than 0: '-1'"),
        (["--every", "0"], 'every "0 s"'),
        (["--key", ""], 'key "": must not be empty'),
        (["--schedule", "0 2 * *", "--tz", "UTC"], 'schedule "0 2 * *": must be minute'),
        (["--schedule", "@daily", "--tz", "Berlin"], 'tz "Berlin"'),
        (["--every", "1d", "--tz", "UTC"], "needs a schedule"),
        (["--every", "1d", "--max-delay", "1h"], "needs a schedule"),
        (["--next", "3"], "--next needs --schedule"),
        (["--status"], "--status runs no command"),
    ],
)
def test_invalid_jobs_are_refused(sandbox: Sandbox, options: list[str], message: str) -> None:
    ran = call(sandbox, "once", *options, "/job", "--", "true")
    assert (ran.code, ran.out) == (64, "")
    assert message in ran.err


def test_an_operator_controls_a_job_that_is_given_up(sandbox: Sandbox) -> None:
    job = [
        "once",
        "--schedule",
        "0 0 29 2 *",
        "--tz",
        "UTC",
        "--attempts",
        "1",
        "--identity",
        "web-1",
        "/job",
        "--",
    ]
    assert run(sandbox, *job, "false").code == 1
    skipped = run(sandbox, *job, "true")
    assert (skipped.code, "given up" in skipped.err) == (75, True)
    assert re.search(r"attempts +1, given up", call(sandbox, "once", "--status", "/job").out)
    assert "given up after 1 attempt" in call(sandbox, "ls", "/").out
    assert 'zkcoord_object_given_up{kind="once",path="/job"} 1' in call(sandbox, "metrics", "/").out

    assert call(sandbox, "once", "--pause", "--identity", "ops", "/job") == (0, "/job is paused\n", "")
    assert "ops has paused it" in run(sandbox, *job, "true").err
    shown = call(sandbox, "once", "--status", "/job")
    assert (shown.code, bool(re.search(r"paused +yes", shown.out))) == (0, True)
    assert "paused, given up" in call(sandbox, "ls", "/").out
    assert 'zkcoord_object_paused{kind="once",path="/job"} 1' in call(sandbox, "metrics", "/").out

    assert call(sandbox, "once", "--trigger", "/job").code == 0
    assert re.fullmatch(r"20..-02-29T00:00:00Z\n", run(sandbox, *job, "printenv", "ZKCOORD_DUE").out)
    assert call(sandbox, "once", "--resume", "/job").code == 0
    assert "web-1 has run it" in run(sandbox, *job, "true").err


@pytest.mark.parametrize("action", ["--pause", "--resume", "--trigger"])
def test_only_a_job_can_be_controlled(sandbox: Sandbox, client: Client, action: str) -> None:
    client.counter("/counter").add(1)
    assert call(sandbox, "once", action, "/counter").code == 65
    misspelt = call(sandbox, "once", action, "/jbo")
    assert (misspelt.code, "no job has been run or served at /jbo" in misspelt.err) == (1, True)
    assert client.value("/jbo").get() is None


def test_a_command_that_is_told_to_stop_uses_no_attempt(sandbox: Sandbox) -> None:
    job = [*JOB, "--attempts", "1", "--"]
    running = Running(sandbox, *job, "sh", "-c", "echo began; exec sleep 60")
    assert running.line() == "began"
    running.signal(signal.SIGTERM)
    assert running.finish().code != 0
    assert run(sandbox, *job, "echo", "again") == (0, "again\n", "")


def test_skip_ok_reports_no_success_for_a_failed_key(sandbox: Sandbox) -> None:
    job = ["once", "--key", "v2", "--skip-ok", "/job"]
    assert run(sandbox, *job, "--attempts", "1", "--", "false").code == 1
    # Raise the count, so that the back-off lasts for minutes.
    control = f"{sandbox.root}/job/key=v2/record.control"
    sandbox.observer.set(control, sandbox.observer.data(control)[0].replace(b"attempts 1", b"attempts 8"))
    for attempts, reason in (("8", "given up"), ("9", "not due yet")):
        skipped = run(sandbox, *job, "--attempts", attempts, "--timeout", str(TIMEOUT), "--", "true")
        assert (skipped.code, reason in skipped.err) == (75, True)
    assert call(sandbox, "once", "--pause", "--key", "v2", "/job").code == 0
    assert run(sandbox, *job, "--attempts", "1", "--", "true").code == 75


def test_a_parent_and_a_new_key_are_explained(sandbox: Sandbox, client: Client) -> None:
    client.once("/jobs/purge", key="a").run(lambda: None, TIMEOUT)
    for words, code, hint in (
        ("--status /jobs", 1, "has no run of its own"),
        ("--status --key b /jobs/purge", 1, "has no run with the key b"),
        ("--pause /jobs/purge", 1, "pass --key"),
        ("--pause --key b /jobs/purge", 0, "has not run yet"),
    ):
        ran = call(sandbox, "once", *words.split())
        assert (ran.code, hint in ran.out + ran.err) == (code, True), words
