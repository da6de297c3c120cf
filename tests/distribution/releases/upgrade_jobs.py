"""Checks that a release and this build share jobs that are paused, triggered or given up, as in a rolling upgrade.

zkcoord-testkit run -- python upgrade_jobs.py PACKAGES    PACKAGES is the folder with the release's built Python package
"""

import os
import subprocess
import sys
import time
import uuid
from contextlib import suppress

import zkcoord

HOSTS = f"{os.environ['ZKCOORD_HOSTS']}/{uuid.uuid4()}"
TIMEOUT = 30
SCHEDULE = "*/2 * * * * *"
PREAMBLE = "import sys, zkcoord\nclient = zkcoord.connect(sys.argv[1])\n"
# Prints the scheduled time from the record, because a release has no `guard.due`.
REPLICA = """
import threading
job = client.once("/served", schedule={!r}, {})
threading.Thread(target=lambda: (sys.stdin.read(), job.leave())).start()
job.serve(lambda guard: print(client.value("/served/record").get().data.split()[4].decode(), flush=True))
"""
OF_RELEASE = {**os.environ, "PYTHONPATH": sys.argv[1]}


def start(code: str, environment: dict[str, str] | None) -> subprocess.Popen[str]:
    """Starts a program that has a client."""
    command = [sys.executable, "-c", PREAMBLE + code, HOSTS]
    return subprocess.Popen(
        command, env=environment, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True
    )


def released(expression: str) -> str:
    """Evaluates an expression with the release."""
    process = start(f"print({expression})", OF_RELEASE)
    output, _ = process.communicate(timeout=TIMEOUT)
    assert process.returncode == 0, expression
    return output.strip()


def finish(replicas: list[subprocess.Popen[str]]) -> list[str]:
    """Stops replicas, and returns the scheduled times of their runs."""
    return [due for replica in replicas for due in replica.communicate(timeout=TIMEOUT)[0].split()]


def given_up(client: zkcoord.Client, key: str) -> zkcoord.Once:
    """Returns a job whose only attempt has failed."""
    job = client.once("/jobs", key=key, attempts=1)
    with suppress(ZeroDivisionError):
        job.run(lambda: 1 / 0, TIMEOUT)
    assert job.begin(TIMEOUT).why == "given_up"
    return job


def check_keys(client: zkcoord.Client) -> None:
    """The release reads, runs, forgets and sweeps jobs that have a control, and what it leaves does no harm."""
    ran, forgotten, paused = (given_up(client, key) for key in ("ran", "forgotten", "paused"))
    paused.pause()
    assert released("client.once('/jobs', key='paused').status().overdue") == "True"
    assert released("sum(it.kind == 'once' for it in client.inspect_all('/jobs', recursive=True))") == "3"
    assert released(f"client.once('/jobs', key='ran').run(lambda: 7, {TIMEOUT})") == "7"
    assert ran.begin(TIMEOUT).why == "done"
    released("[client.once('/jobs', key=key).forget() for key in ('forgotten', 'paused')]")
    released("client.sweep('/jobs', once_older_than=0)")
    assert paused.begin(TIMEOUT).why == "paused"
    assert forgotten.run(lambda: 7, TIMEOUT) == 7
    assert released(f"client.once('/jobs', key='forgotten').begin({TIMEOUT}).why") == "done"


def check_fleet(client: zkcoord.Client) -> None:
    """Two replicas of each build run a job once for each time, through pauses and after the upgrade."""
    old = [start(REPLICA.format(SCHEDULE, ""), OF_RELEASE) for _ in range(2)]
    new = [start(REPLICA.format(SCHEDULE, "attempts=3"), None) for _ in range(2)]
    job = client.once("/served")
    deadline = time.monotonic() + TIMEOUT
    while not job.status().last_success:
        assert time.monotonic() < deadline, "the job has not run"
        time.sleep(0.1)
    for change in (job.pause, job.resume) * 3:
        change()
        time.sleep(5)
    of_release = finish(old)
    # The faster build may have won every time so far.
    last_success, deadline = job.status().last_success, time.monotonic() + TIMEOUT
    while job.status().last_success == last_success:
        assert time.monotonic() < deadline, "this build has not taken over"
        time.sleep(0.1)
    own = finish(new)
    print(f"the release ran the job {len(of_release)} times, and this build {len(own)} times")
    assert of_release, "the release has not run the paused job"
    assert len(set(of_release + own)) == len(of_release + own), (of_release, own)


assert released("zkcoord.__file__") != zkcoord.__file__
with zkcoord.connect(HOSTS) as connected:
    check_keys(connected)
    check_fleet(connected)
