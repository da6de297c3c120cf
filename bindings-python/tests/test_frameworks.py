"""Runs the recipes of docs/frameworks.md with their schedulers and frameworks."""

import configparser
import io
import os
import re
import shlex
import shutil
import subprocess
import sys
import threading
from collections.abc import Callable, Iterator
from contextlib import closing
from datetime import UTC, datetime, timedelta
from pathlib import Path
from types import ModuleType
from typing import Any
from unittest.mock import AsyncMock, Mock

import pytest
from conftest import TIMEOUT, Proxied, Sandbox, eventually
from documents import ROOT, blocks, noted
from zkcoord import Client, connect, shared_client

# The folder of the programs that the recipes start.
PROGRAMS = "/usr/local/bin/"
# Replaces the hour of the nightly jobs, so that it does not come during a test.
HOUR = (datetime.now(UTC).hour + 12) % 24


def recipe(language: str, mark: str) -> str:
    """Returns the only block of the page in the language, or the only middleware, that contains the mark."""
    middleware = [file.read_text() for file in ROOT.glob("examples/middleware/*.py")]
    (found,) = (code for code in blocks("frameworks", language) + middleware if mark in code)
    return re.sub(r"(?<=0 )3(?= \* \* \*)|(?<=hour=)3|(?<=OnCalendar=)03", str(HOUR), noted(found))


def assert_is_due_tonight(client: Client) -> None:
    """Checks that the test's run, which is like a trial by hand in the afternoon, has not cost the night's run."""
    now, due = datetime.now(UTC), client.once("/jobs/report").status().next_due
    tonight = now.replace(hour=HOUR, minute=0, second=0, microsecond=0)
    assert due == tonight + timedelta(days=tonight < now)


@pytest.fixture
def written() -> list[object]:
    return []


@pytest.fixture
def load(
    sandbox: Sandbox, monkeypatch: pytest.MonkeyPatch, written: list[object]
) -> Iterator[Callable[..., dict[str, Any]]]:
    """Runs a Python recipe like a module, and returns its names. Its own code appends to ``written``."""
    monkeypatch.setenv("ZKCOORD_HOSTS", sandbox.hosts)
    monkeypatch.setenv("CELERY_BROKER_URL", "memory://")

    def load(mark: str) -> dict[str, Any]:
        names: dict[str, Any] = {
            "__name__": "recipe",
            "write_report": lambda: written.append("report"),
            "send_reminders": AsyncMock(side_effect=lambda fence: written.append(fence)),
            "charge": AsyncMock(side_effect=lambda order, fence: {"order": order, "fenced": fence > 0}),
        }
        # The deadline of a check is not the subject, and a request that misses it would pass uncounted.
        exec(recipe("python", mark).replace("check(timeout=2)", "check(timeout=30)"), names)
        return names

    yield load
    shared_client(sandbox.hosts).close()


@pytest.fixture
def programs(sandbox: Sandbox, monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> Path:
    """A folder with the programs that the recipes start, which is in the PATH."""
    for name in ("make-report", "scheduler"):
        program = tmp_path / name
        program.write_text(f"#!/bin/sh\necho {name} has run\n")
        program.chmod(0o755)
    (tmp_path / "zkcoord").symlink_to(Path(sys.executable).with_name("zkcoord"))
    monkeypatch.setenv("ZKCOORD_HOSTS", sandbox.hosts)
    monkeypatch.setenv("CELERY_BROKER_URL", "memory://")
    monkeypatch.setenv("PATH", f"{tmp_path}:{Path(sys.executable).parent}", prepend=":")
    return tmp_path


def prints(command: list[str], output: str) -> None:
    ran = subprocess.run(command, capture_output=True, text=True, timeout=TIMEOUT)
    assert (ran.returncode, ran.stdout, ran.stderr) == (0, output, "")


def test_cron_starts_the_job_on_one_host(programs: Path, client: Client) -> None:
    from apscheduler.triggers.cron import CronTrigger

    hosts, line = recipe("crontab", "make-report").splitlines()
    assert hosts.startswith("ZKCOORD_HOSTS=")
    *schedule, _user, command = line.split(maxsplit=6)
    assert CronTrigger.from_crontab(" ".join(schedule))
    for output in ("make-report has run\n", ""):
        prints(["sh", "-c", command.replace(PROGRAMS, f"{programs}/")], output)
    assert_is_due_tonight(client)


def test_the_systemd_service_keeps_the_time_of_its_timer(programs: Path, client: Client) -> None:
    settings = configparser.ConfigParser()
    for name in ("report.timer", "report.service"):
        settings.read_string(recipe("ini", f"# {name}\n").replace(PROGRAMS, f"{programs}/"))
    prints(shlex.split(settings["Service"]["ExecStart"]), "make-report has run\n")
    assert_is_due_tonight(client)
    assert settings["Timer"]["OnCalendar"] == f"{HOUR}:00 UTC"


@pytest.mark.skipif(not shutil.which("systemd-analyze"), reason="systemd is not installed")
def test_systemd_accepts_the_units(programs: Path) -> None:
    units = []
    for name in ("report.timer", "report.service", "scheduler.service"):
        units.append(programs / name)
        units[-1].write_text(recipe("ini", f"# {name}\n").replace(PROGRAMS, f"{programs}/"))
    prints(["systemd-analyze", "verify", "--man=no", *map(str, units)], "")
    for unit, output in zip(units[1:], ("make-report has run\n", "scheduler has run\n"), strict=True):
        settings = configparser.ConfigParser()
        settings.read(unit)
        prints(shlex.split(settings["Service"]["ExecStart"]), output)


@pytest.mark.parametrize(("unit", "program"), [("report", "make-report"), ("scheduler", "scheduler")])
def test_stopping_a_unit_is_no_failure(programs: Path, unit: str, program: str) -> None:
    settings = configparser.ConfigParser()
    settings.read_string(recipe("ini", f"# {unit}.service\n").replace(PROGRAMS, f"{programs}/"))
    service = settings["Service"]
    (programs / program).write_text("#!/bin/sh\necho began; exec sleep 600\n")
    with subprocess.Popen(shlex.split(service["ExecStart"]), stdout=subprocess.PIPE) as main:
        assert main.stdout is not None
        main.stdout.readline()
        main.terminate()
    assert service["KillMode"] == "mixed", "otherwise systemd signals the command too"
    assert str(main.returncode) in service["SuccessExitStatus"].split()


def test_kubernetes_accepts_the_cron_job(programs: Path, client: Client) -> None:
    import kubernetes_validate
    import yaml

    job = yaml.safe_load(recipe("yaml", "CronJob"))
    for version in ("1.27", "1.37"):
        kubernetes_validate.validate(job, version, strict=True)
    (container,) = job["spec"]["jobTemplate"]["spec"]["template"]["spec"]["containers"]
    prints(container["command"], "make-report has run\n")
    assert_is_due_tonight(client)
    assert (job["spec"]["schedule"], job["spec"]["timeZone"]) == (f"0 {HOUR} * * *", "Etc/UTC")


def test_celery_runs_a_task_once_though_every_host_has_a_beat(
    load: Callable[[str], dict[str, Any]], written: list[object], client: Client
) -> None:
    from celery.beat import Scheduler

    names = load("celery")
    # Runs tasks where they are sent. A worker takes four seconds to end.
    names["app"].conf.task_always_eager = True
    for _host in range(2):
        beat = Scheduler(names["app"])
        assert beat.apply_async(beat.schedule["report"]).successful()
    assert written == ["report"]
    assert_is_due_tonight(client)


def test_celery_waits_for_its_time(sandbox: Sandbox, client: Client, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("ZKCOORD_HOSTS", sandbox.hosts)
    monkeypatch.setenv("CELERY_BROKER_URL", "memory://")
    client.once("/jobs/report").run(list)
    # The scheduler calls at once, because its clock is some seconds ahead.
    due = datetime.now(UTC) + timedelta(seconds=6)
    schedule = f"{due.second} {due.minute} {due.hour} * * *"
    names: dict[str, Any] = {"__name__": "early", "write_report": Mock()}
    exec(recipe("python", "celery").replace(f"0 {HOUR} * * *", schedule), names)
    names["report"]()
    assert names["write_report"].call_count == 1
    names["client"]().close()


@pytest.fixture
def other_host(sandbox: Sandbox) -> Callable[[], None]:
    """Another host, which is writing the report. The function kills it."""
    host = sandbox.run_python(f"""
        job = zkcoord.connect(hosts).once("/jobs/report", schedule="0 {HOUR} * * *", tz="UTC", attempts=3)
        job.run(lambda: (print("began", flush=True), time.sleep(600)))
    """)
    assert host.stdout.readline() == "began\n"

    def kill() -> None:
        host.kill()
        sandbox.expire_holder("/jobs/report/lock")

    return kill


CELERY_TASKS = """
app.conf.broker_transport_options = dict(data_folder_in="queue", data_folder_out="queue", polling_interval=0.1)
# kombu can read a file before it is written, which ends the worker. So move each message in when it is complete.
import kombu.transport.filesystem as filesystem, pathlib, tempfile
def put(channel, *arguments, write=filesystem.Channel._put, **keywords):
    channel.data_folder_out = tempfile.mkdtemp(dir=".")
    write(channel, *arguments, **keywords)
    for message in pathlib.Path(channel.data_folder_out).iterdir(): message.rename(f"queue/{message.name}")
filesystem.Channel._put = put
def note(text):
    with open("log", "a") as log: print(text, file=log)
def write_report():
    note("report")
    if os.path.exists("broken"):
        os.remove("broken")
        raise OSError
app.task(name="note")(note)
"""


@pytest.fixture
def celery_worker(sandbox: Sandbox, programs: Path) -> Iterator[Callable[[str], None]]:
    """A worker with one process, for which a minute lasts a second. The function sends it tasks."""
    code = recipe("python", "celery").replace("default_retry_delay=60", "default_retry_delay=1")
    (programs / "reports.py").write_text(code + CELERY_TASKS)
    (programs / "queue").mkdir()
    (programs / "log").touch()
    settings = {"cwd": programs, "env": {**os.environ, "CELERY_BROKER_URL": "filesystem://"}}
    arguments = shlex.split("--quiet --app=reports worker --concurrency=1 --without-mingle --without-gossip")
    worker = sandbox.reaped(subprocess.Popen([sys.executable, "-m", "celery", *arguments], **settings))

    def send(calls: str) -> None:
        subprocess.run([sys.executable, "-c", f"from reports import *; {calls}"], check=True, **settings)

    yield send
    worker.terminate()
    assert worker.wait(TIMEOUT) == 0


def test_celery_takes_over_from_a_dead_host_without_filling_its_pool(
    other_host: Callable[[], None], celery_worker: Callable[[str], None], programs: Path, client: Client
) -> None:
    # The last task arrives after Celery's default of three retries.
    celery_worker("report.delay(); report.delay(); app.send_task('note', ['other task'], countdown=6)")
    log = programs / "log"
    assert eventually(lambda: log.read_text() == "other task\n")
    other_host()
    assert eventually(lambda: client.once("/jobs/report").status().last_success is not None)
    assert log.read_text() == "other task\nreport\n"


def test_celery_retries_a_failed_run(
    celery_worker: Callable[[str], None], programs: Path, client: Client
) -> None:
    (programs / "broken").touch()
    celery_worker("report.delay()")
    assert eventually(lambda: client.once("/jobs/report").status().last_success is not None)
    assert (programs / "log").read_text() == "report\n" * 2


def test_celery_closes_the_client_of_a_child(load: Callable[[str], dict[str, Any]], client: Client) -> None:
    names = load("celery")
    names["client"]().striped_counter("/tasks", flush_interval=3600).add(3)
    names["worker_process_shutdown"].send(sender=None, pid=1, exitcode=0)
    assert client.striped_counter("/tasks").sum() == 3


@pytest.mark.usefixtures("programs")
@pytest.mark.parametrize("mark", ["celery", "get_response"])
def test_a_gevent_pool_shares_one_session(sandbox: Sandbox, mark: str) -> None:
    patch, code = "import gevent.monkey; gevent.monkey.patch_all(ssl=False)", recipe("python", mark)
    # Celery patches before it loads the app, and `gunicorn --preload` afterwards.
    start = [patch, code] if mark == "celery" else [code, "settings.configure(ZKCOORD_HOSTS=hosts)", patch]
    count = "print(len({id(task.get()) for task in [gevent.spawn(client) for _ in range(20)]}))"
    output, errors = sandbox.run_python("\n".join([*start, count])).communicate(timeout=TIMEOUT)
    assert output == "1\n", errors


def test_apscheduler_runs_a_job_in_one_process(
    load: Callable[[str], dict[str, Any]], written: list[object], client: Client
) -> None:
    from apscheduler.events import EVENT_JOB_EXECUTED

    for _process in range(2):
        names, executed = load("apscheduler"), threading.Event()
        names["scheduler"].add_listener(lambda _, executed=executed: executed.set(), EVENT_JOB_EXECUTED)
        names["scheduler"].get_jobs()[0].modify(next_run_time=datetime.now(UTC))
        assert executed.wait(TIMEOUT)
        names["scheduler"].shutdown()
        names["client"].close()
    assert written == ["report"]
    assert_is_due_tonight(client)


def apscheduler_replica(sandbox: Sandbox) -> subprocess.Popen[str]:
    """Starts a replica for which a minute lasts a second, and waits until it has asked. It ends with its input."""
    code = recipe("python", "apscheduler").replace('minute="*"', 'second="*"')
    replica = sandbox.run_python(f"""
        from datetime import UTC, datetime
        from apscheduler.events import EVENT_JOB_EXECUTED
        os.environ["ZKCOORD_HOSTS"], asked = hosts, threading.Event()
        def write_report(): print("report", flush=True)
        exec({code!r})
        scheduler.add_listener(lambda _: asked.set(), EVENT_JOB_EXECUTED)
        scheduler.get_jobs()[0].modify(next_run_time=datetime.now(UTC), misfire_grace_time=30)
        asked.wait()
        print("asked", flush=True)
        sys.stdin.read()
        scheduler.shutdown(wait=False)
    """)
    assert replica.stdout.readline() == "asked\n"
    return replica


def test_apscheduler_takes_over_from_a_dead_host_without_blocking_an_exit(
    other_host: Callable[[], None], sandbox: Sandbox, client: Client
) -> None:
    stopped, *others = (apscheduler_replica(sandbox) for _ in range(3))
    assert (stopped.communicate(timeout=TIMEOUT)[0], stopped.returncode) == ("", 0)
    other_host()
    assert eventually(lambda: client.once("/jobs/report").status().last_success is not None)
    assert "".join(each.communicate(timeout=TIMEOUT)[0] for each in others) == "report\n"


def test_celery_beat_runs_on_one_host(sandbox: Sandbox, client: Client, programs: Path) -> None:
    (programs / "reports.py").write_text(recipe("python", "celery"))
    running = sandbox.reaped(
        subprocess.Popen(
            shlex.split(recipe("sh", "celery")),
            cwd=programs,
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            text=True,
        )
    )
    # Celery has its signal handlers before it opens its schedule.
    assert eventually(lambda: any(programs.glob("celerybeat-schedule*")))
    assert client.mutex("/celery/beat").try_acquire() is None
    running.terminate()
    assert running.wait(TIMEOUT) == 0


@pytest.fixture
def django(sandbox: Sandbox, monkeypatch: pytest.MonkeyPatch) -> None:
    """Sets up Django, once for each process, with the servers of the test."""
    from django.conf import settings

    if not settings.configured:
        settings.configure()
    monkeypatch.setattr(settings, "ZKCOORD_HOSTS", sandbox.hosts, raising=False)


@pytest.mark.usefixtures("django")
def test_a_django_command_writes_the_report_once(
    load: Callable[[str], dict[str, Any]], written: list[object], client: Client
) -> None:
    from django.core.management import call_command

    command, printed = load("has written the report")["Command"], io.StringIO()
    for _host in range(2):
        call_command(command(), stdout=printed)
    assert written == ["report"]
    assert printed.getvalue().endswith(" has written the report\n")
    assert_is_due_tonight(client)


def test_a_served_django_job_outlives_its_database_connection(sandbox, client, tmp_path) -> None:
    project = f"""
        import django
        from django.conf import settings
        from django.core.management import call_command
        from django.db import connection

        database = dict(ENGINE="django.db.backends.sqlite3", NAME={str(tmp_path / "db")!r})
        settings.configure(ZKCOORD_HOSTS=hosts, DATABASES=dict(default=database))
        django.setup()

        def write_report():
            connection.cursor().execute("select 1")
            connection.connection.close()  # behind Django's back, as a database does when it restarts
            print("written", flush=True)

        exec({recipe("python", "close_old_connections")!r})
        call_command(Command())
    """
    service, job = sandbox.run_python(project), client.once("/jobs/report")
    assert eventually(lambda: job.status().next_due is not None)
    for _run in range(2):
        job.trigger()
        assert service.stdout.readline() == "written\n"
    service.terminate()
    assert (service.communicate(timeout=TIMEOUT), service.returncode) == (("", ""), 0)
    assert job.status().last_failure is None


def test_fastapi_leads_and_locks(
    client: Client, load: Callable[[str], dict[str, Any]], written: list[object]
) -> None:
    from fastapi.testclient import TestClient

    with TestClient(load("/services/reminders")["app"]) as http:
        assert eventually(lambda: len(written) == 1)
        assert client.election("/services/reminders").leader() is not None
        assert http.get("/health").status_code == 200
        assert http.post("/orders/7/payment").json() == {"order": 7, "fenced": True}
    assert client.election("/services/reminders").leader() is None


def test_fastapi_leads_again_after_an_error(
    load: Callable[[str], dict[str, Any]], caplog: pytest.LogCaptureFixture
) -> None:
    from fastapi.testclient import TestClient

    names = load("/services/reminders")
    names["send_reminders"].side_effect = [OSError, None]
    with TestClient(names["app"]):
        assert eventually(lambda: names["send_reminders"].call_count == 2)
    assert "sending the reminders failed" in caplog.text


def test_fastapi_reports_an_election_that_is_denied(
    load: Callable[[str], dict[str, Any]], sandbox: Sandbox, caplog: pytest.LogCaptureFixture
) -> None:
    from fastapi.testclient import TestClient

    with (
        connect(sandbox.hosts, auth=("digest", "other:secret"), acl="creator") as other,
        other.mutex("/services/reminders"),
        TestClient(load("/services/reminders")["app"]) as http,
    ):
        assert eventually(lambda: http.get("/health").status_code == 503)
        assert "NotAuthorized" in caplog.text


def test_fastapi_tells_a_busy_order_from_an_outage(
    load: Callable[[str], dict[str, Any]], proxied: Proxied, monkeypatch: pytest.MonkeyPatch
) -> None:
    from fastapi.testclient import TestClient

    monkeypatch.setenv("ZKCOORD_HOSTS", proxied.hosts)
    with (
        connect(proxied.hosts) as other,
        other.mutex("/locks/orders/7"),
        TestClient(load("/services/reminders")["app"]) as http,
    ):
        assert http.post("/orders/7/payment").status_code == 409
    proxied.proxy.refuse()
    with TestClient(load("/services/reminders")["app"]) as http:
        assert http.post("/orders/7/payment").status_code == 503


# The peers of a web server, and whether they are proxies. A Unix socket has no address.
PEERS = pytest.mark.parametrize(("peer", "is_proxy"), [("", True), ("127.0.0.1", True), ("192.0.2.1", False)])


def assert_limited(answer: Callable[[dict[str, str]], Any], is_proxy: bool) -> None:
    """Checks the answers of a server that lets ten requests through."""
    answers = [answer({"X-Forwarded-For": f"forged-{number}, 203.0.113.7"}) for number in range(12)]
    assert answer({"X-Forwarded-For": ".."}).status_code == (200 if is_proxy else 429)
    assert [each.status_code for each in answers] == [200] * 10 + [429] * 2
    assert [each.headers["RateLimit-Remaining"] for each in answers[:3]] == ["9", "8", "7"]
    assert ["Retry-After" in each.headers for each in answers[8:]] == [False, False, True, True]


@PEERS
def test_fastapi_limits_an_address(load: Callable[..., dict[str, Any]], peer: str, is_proxy: bool) -> None:
    from fastapi.testclient import TestClient

    with TestClient(load("add_middleware(limit)")["app"], client=(peer, 1) if peer else None) as http:
        assert_limited(lambda headers: http.get("/", headers=headers), is_proxy)


def test_fastapi_starts_and_serves_during_an_outage(
    proxied: Proxied, monkeypatch: pytest.MonkeyPatch
) -> None:
    from fastapi.testclient import TestClient

    monkeypatch.setenv("ZKCOORD_HOSTS", proxied.hosts)
    proxied.proxy.refuse()
    names: dict[str, Any] = {}
    exec(recipe("python", "add_middleware(limit)"), names)
    with closing(shared_client(proxied.hosts)), TestClient(names["app"]) as http:
        response = http.get("/")
        assert (response.json(), response.headers.get("RateLimit-Limit")) == ("hello", None)
        proxied.proxy.refuse(False)
        assert eventually(lambda: http.get("/").status_code == 429)


@pytest.mark.usefixtures("django")
@PEERS
def test_django_limits_an_address(load: Callable[..., dict[str, Any]], peer: str, is_proxy: bool) -> None:
    from django.http import HttpResponse
    from django.test import RequestFactory

    names = load("get_response")
    middleware = names["limit"](lambda _: HttpResponse("hello"))
    assert_limited(
        lambda headers: middleware(RequestFactory().get("/", headers=headers, REMOTE_ADDR=peer)), is_proxy
    )


@pytest.mark.usefixtures("django")
def test_django_starts_and_serves_during_an_outage(proxied: Proxied, monkeypatch: pytest.MonkeyPatch) -> None:
    from django.http import HttpResponse
    from django.test import RequestFactory

    proxied.proxy.refuse()
    names: dict[str, Any] = {}
    exec(recipe("python", "get_response"), names)
    monkeypatch.setattr(names["settings"], "ZKCOORD_HOSTS", proxied.hosts)
    with closing(names["client"]()):
        response = names["limit"](lambda _: HttpResponse())(RequestFactory().get("/"))
    assert (response.status_code, response.get("RateLimit-Limit")) == (200, None)


def assert_fits_an_application(get: Callable[..., Any]) -> None:
    """Checks a server behind a proxy, whose routes succeed, refuse, crash, or have their own limit."""
    answers = [get(path) for path in ("/own", "/denied", "/crash", "/unknown", "/strict")]
    assert [each.status_code for each in answers] == [200, 403, 500, 404, 429]
    assert [each.headers.get("RateLimit-Remaining") for each in answers] == ["9", "8", "7", "6", "0"]
    for spellings in (
        ["203.0.113.7", "203.0.113.7:4711", "forged, 203.0.113.7:4712"],
        ["2001:db8::7", "[2001:db8::7]:4711", "[2001:db8::7]"],
        # One subscriber's network, and then the next one's.
        ["2001:db8:0:100::1", "2001:DB8:0:100:a:b:c:d", "2001:db8:0:1ff::2%eth0"],
        ["2001:db8:0:200::1"] * 3,
        # A server that listens on IPv6 gets IPv4 addresses in these forms.
        ["203.0.113.8", "::ffff:203.0.113.8", "::ffff:cb00:7108"],
        ["::ffff:203.0.113.9"] * 3,
    ):
        answers = [get("/own", headers={"X-Forwarded-For": caller}) for caller in spellings]
        assert [each.headers["RateLimit-Remaining"] for each in answers] == ["9", "8", "7"]


def test_fastapi_limits_every_kind_of_route(load: Callable[..., dict[str, Any]]) -> None:
    from fastapi import HTTPException, Response
    from fastapi.testclient import TestClient

    def denied() -> None:
        raise HTTPException(403)

    app, reused = load("add_middleware(limit)")["app"], Response()
    app.get("/own")(lambda: reused)
    app.get("/denied")(denied)
    app.get("/crash")(lambda: 1 / 0)
    app.get("/strict")(lambda: Response(status_code=429, headers={"RateLimit-Remaining": "0"}))
    with TestClient(app, client=("127.0.0.1", 1), raise_server_exceptions=False) as http:
        assert_fits_an_application(http.get)


def test_fastapi_counts_a_websocket_as_one_request(load: Callable[..., dict[str, Any]]) -> None:
    from fastapi import WebSocket, WebSocketDisconnect
    from fastapi.testclient import TestClient

    async def echo(socket: WebSocket) -> None:
        await socket.accept()
        await socket.send_text(await socket.receive_text())

    app = load("add_middleware(limit)")["app"]
    app.websocket("/echo")(echo)
    with TestClient(app) as http:
        for _ in range(10):
            with http.websocket_connect("/echo") as socket:
                socket.send_text("hello")
                assert socket.receive_text() == "hello"
        with pytest.raises(WebSocketDisconnect), http.websocket_connect("/echo"):
            pass


@pytest.mark.usefixtures("django")
def test_django_limits_every_kind_of_view(
    load: Callable[..., dict[str, Any]], monkeypatch: pytest.MonkeyPatch
) -> None:
    from django import setup, test
    from django.core.exceptions import PermissionDenied
    from django.http import HttpResponse, StreamingHttpResponse
    from django.urls import path

    def denied(_request: object) -> None:
        raise PermissionDenied

    site = ModuleType("shop")
    vars(site).update(load("get_response"))
    site.urlpatterns = [
        path("own", lambda _: StreamingHttpResponse(["hello"])),
        path("denied", denied),
        path("crash", lambda _: 1 / 0),
        path("strict", lambda _: HttpResponse(status=429, headers={"RateLimit-Remaining": "0"})),
    ]
    monkeypatch.setitem(sys.modules, "shop", site)
    with test.override_settings(ROOT_URLCONF="shop", MIDDLEWARE=["shop.limit"], LOGGING_CONFIG=None):
        setup()
        assert_fits_an_application(test.Client(raise_request_exception=False).get)
