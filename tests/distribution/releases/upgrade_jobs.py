"""Checks that releases and this build share jobs that are paused, triggered, stopped or given up.

python upgrade_jobs.py PACKAGES...    each PACKAGES is the folder with a release's built Python package
"""

import os
import subprocess
import sys
import tempfile
import time
from collections import Counter
from collections.abc import Callable
from contextlib import ExitStack, suppress
from pathlib import Path

import zkcoord
from zkcoord_testkit import Kit, ZooKeeper

TIMEOUT = 90
PERIOD = 15
REPLICAS = 4
PREAMBLE = "import sys, zkcoord\nclient = zkcoord.connect(sys.argv[1], session_timeout=30)\n"
# Logs the scheduled time from the record. A run hangs while the file `hang` exists.
REPLICA = f"""
import os, signal, time
signal.signal(signal.SIGTERM, lambda *_: sys.exit(0))
def work(guard):
    due = client.value("/served/record").get().data.split()[4].decode()
    while os.path.exists("hang"):
        open(f"hanging-{{os.getpid()}}", "w").close()
        time.sleep(0.1)
    with open("log", "a") as log:
        print(due, zkcoord.__version__, file=log)
client.once("/served", schedule="*/{PERIOD} * * * * *", attempts=3).serve(work)
"""
# A run announces its process, and lasts until the file `finish` exists.
LONG_JOB = """
import os, signal, time
signal.signal(signal.SIGTERM, lambda *_: sys.exit(0))
def work(guard):
    open(f"running-{os.getpid()}", "w").close()
    while not os.path.exists("finish"):
        time.sleep(0.1)
    print("finished", flush=True)
client.once("/long", every=86400, attempts=2).serve(work)
"""
RELEASES = [str(Path(packages).resolve()) for packages in sys.argv[1:]]
THIS_BUILD = str(Path(zkcoord.__file__).parents[1])


def start(packages: str, hosts: str, code: str) -> subprocess.Popen[str]:
    """Starts a program that has a client of this build or of a release."""
    command, environment = (
        [sys.executable, "-c", PREAMBLE + code, hosts],
        {**os.environ, "PYTHONPATH": packages},
    )
    process = subprocess.Popen(command, env=environment, cwd=folder, stdout=subprocess.PIPE, text=True)
    stack.enter_context(process)
    stack.callback(process.kill)
    return process


def until(condition: Callable[[], object]) -> None:
    """Polls until the condition holds."""
    deadline = time.monotonic() + TIMEOUT
    while not condition():
        assert time.monotonic() < deadline
        time.sleep(0.1)


def given_up(client: zkcoord.Client, key: str) -> zkcoord.Once:
    """Returns a job that was stopped once, and whose only attempt has then failed."""
    job = client.once("/jobs", key=key, attempts=1)
    for end in (KeyboardInterrupt, ZeroDivisionError):
        with suppress(end), job.begin(TIMEOUT) as turn:
            assert turn
            raise end
    assert job.begin(TIMEOUT).why == "given_up"
    return job


def check_keys(release: str, hosts: str) -> None:
    """The release reads, runs, forgets and sweeps jobs that have a control, and what it leaves does no harm."""

    def released(expression: str) -> str:
        process = start(release, hosts, f"print({expression})")
        output, _ = process.communicate(timeout=TIMEOUT)
        assert process.returncode == 0, expression
        return output.strip()

    assert released("zkcoord.__file__") != zkcoord.__file__
    client = stack.enter_context(zkcoord.connect(hosts))
    ran, forgotten, paused = (given_up(client, key) for key in ("ran", "forgotten", "paused"))
    paused.pause()
    assert released("bool(client.once('/jobs', key='paused').status().last_failure)") == "True"
    assert released("sum(it.kind == 'once' for it in client.inspect_all('/jobs', recursive=True))") == "3"
    assert released(f"client.once('/jobs', key='ran').run(lambda: 7, {TIMEOUT})") == "7"
    assert ran.begin(TIMEOUT).why == "done"
    released("[client.once('/jobs', key=key).forget() for key in ('forgotten', 'paused')]")
    released("client.sweep('/jobs', once_older_than=0)")
    assert paused.begin(TIMEOUT).why == "paused"
    given_up(client, "forgotten").trigger()
    assert forgotten.run(lambda: 7, TIMEOUT) == 7
    assert released(f"client.once('/jobs', key='forgotten').begin({TIMEOUT}).why") == "done"


def check_rolling_deploy(release: str, hosts: str) -> None:
    """A long job finishes once, although a deploy from the release stops each replica while it has the run."""
    client = stack.enter_context(zkcoord.connect(hosts))
    job = client.once("/long")
    old, new = [start(release, hosts, LONG_JOB) for _ in range(REPLICAS)], []
    (folder / "finish").unlink(missing_ok=True)

    def running() -> list[subprocess.Popen[str]]:
        return [it for it in old + new if it.poll() is None and (folder / f"running-{it.pid}").exists()]

    until(lambda: len(client.mutex("/long/lock").inspect()) == REPLICAS)
    for _ in range(REPLICAS):
        until(running)
        (replica,) = running()
        replica.terminate()
        replica.wait(TIMEOUT)
        new.append(start(THIS_BUILD, hosts, LONG_JOB))
    until(running)
    (folder / "finish").touch()
    until(lambda: job.status().last_success)
    for replica in old + new:
        replica.terminate()
    assert "".join(replica.communicate(timeout=TIMEOUT)[0] for replica in old + new) == "finished\n"


def check_fleet(zookeeper: ZooKeeper) -> None:
    """A replica of each build runs a job once for each time and each trigger, through deploys and a restart."""
    job = stack.enter_context(zkcoord.connect(zookeeper.hosts)).once("/served")
    replicas = {build: start(build, zookeeper.hosts, REPLICA) for build in (*RELEASES, THIS_BUILD)}
    log, hang, repeated = folder / "log", folder / "hang", []
    log.touch()

    def times() -> list[int]:
        return [int(due) // 1000 for due in log.read_text().split()[::2]]

    def await_run(cause: Callable[[], object] = lambda: None) -> None:
        count = len(times())
        cause()
        until(lambda: len(times()) > count and not job.status().running)

    def stop(builds: list[str]) -> list[str]:
        for build in builds:
            replicas[build].terminate()
            replicas[build].wait(TIMEOUT)
        return builds

    def deploy(builds: list[str]) -> None:
        replicas.update({build: start(build, zookeeper.hosts, REPLICA) for build in builds})

    await_run()
    for build in replicas:
        job.pause()
        await_run(job.trigger)
        repeated.append(times()[-1])
        job.resume()
        # Let this replica begin the next run, and stop it halfway, so that another one takes over.
        others = stop([other for other in replicas if other != build])
        hang.touch()
        until((folder / f"hanging-{replicas[build].pid}").exists)
        deploy(others)
        stop([build])
        await_run(hang.unlink)
        deploy([build])
        await_run()
    zookeeper.kill(0)
    zookeeper.start_node(0)
    await_run()
    await_run()
    stop(list(replicas))
    scheduled = range(times()[0], times()[-1] + 1, PERIOD)
    print(
        f"{len(scheduled)} times and {len(repeated)} triggers:", dict(Counter(log.read_text().split()[1::2]))
    )
    assert times() == sorted([*scheduled, *repeated]), log.read_text()


with ExitStack() as stack:
    folder = Path(stack.enter_context(tempfile.TemporaryDirectory()))
    server = stack.enter_context(stack.enter_context(Kit()).zookeeper())
    for number, packages in enumerate(RELEASES):
        check_keys(packages, f"{server.hosts}/{number}")
        check_rolling_deploy(packages, f"{server.hosts}/{number}")
    check_fleet(server)
