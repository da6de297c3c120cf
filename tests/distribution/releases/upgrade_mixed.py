"""Replaces the release's workers one by one under a mixed load of every recipe, and then rolls them back.

zkcoord-testkit run -- python upgrade_mixed.py PACKAGES    PACKAGES holds the release's built Python package
"""

import json
import os
import subprocess
import sys
import tempfile
import time
import uuid
from collections import Counter
from contextlib import ExitStack
from itertools import accumulate
from pathlib import Path
from typing import NamedTuple

import zkcoord

HOSTS = f"{os.environ['ZKCOORD_HOSTS']}/{uuid.uuid4()}"
RELEASE, THIS_BUILD = sys.argv[1], str(Path(zkcoord.__file__).parents[1])
WORKERS = 3
TIMEOUT = 90
# Each worker does these. One of them at a time does the others.
BY_EACH = {
    *("mutex", "reentrant", "read", "write", "semaphore", "multi_mutex", "shard"),
    *("counter", "ids", "window", "striped", "value", "limiter", "miss_guard"),
}
BY_ANY = {"leader", "keyed_job", "served_job"}


class Work(NamedTuple):
    recipe: str
    key: str | int | None
    began: float
    ended: float
    result: int | None


class Worker:
    def __init__(self, packages):
        self.log = Path(folder, str(uuid.uuid4()))
        command = [sys.executable, Path(__file__).with_name("upgrade_worker.py"), HOSTS]
        with self.log.open("a") as log:
            self.process = subprocess.Popen(command, env={**os.environ, "PYTHONPATH": packages}, stdout=log)
        stack.callback(self.process.kill)

    def done(self):
        return [Work(*json.loads(line)) for line in self.log.read_text().split("\n")[:-1]]

    def stop(self):
        self.process.terminate()
        assert self.process.wait(TIMEOUT) == 0


def wait_for_progress(workers):
    """Waits until every recipe has worked again in this mix of versions."""
    since = time.monotonic()
    while True:
        time.sleep(1)
        assert all(worker.process.poll() is None for worker in workers), "a worker has failed"
        recipes = [{work.recipe for work in worker.done() if work.began > since} for worker in workers]
        missing = (BY_EACH - set.intersection(*recipes)) | (BY_ANY - set.union(*recipes))
        if not missing and time.monotonic() > since + 4:
            break
        assert time.monotonic() < since + TIMEOUT, f"no progress: {missing}"
    members = client.group("/workers").members()
    assert {member.name for member in members} == {str(worker.process.pid) for worker in workers}
    print(*sorted(member.data.decode() for member in members))


def of(*recipes):
    return [work for work in history if work.recipe in recipes]


def most_at_once(works, weight=lambda _: 1):
    changes = [
        change for work in works for change in ((work.began, weight(work)), (work.ended, -weight(work)))
    ]
    return max(accumulate(change for _, change in sorted(changes)))


with ExitStack() as stack:
    folder = stack.enter_context(tempfile.TemporaryDirectory())
    client = stack.enter_context(zkcoord.connect(HOSTS))
    started = [Worker(RELEASE) for _ in range(WORKERS)]
    wait_for_progress(started)
    for packages in [THIS_BUILD] * WORKERS + [RELEASE] * WORKERS:
        started.append(Worker(packages))
        started[-WORKERS - 1].stop()
        wait_for_progress(started[-WORKERS:])
    for worker in started[-WORKERS:]:
        worker.stop()
    history = sorted((work for worker in started for work in worker.done()), key=lambda work: work.began)

    for recipes in (["mutex", "reentrant"], ["write"], ["multi_mutex"], ["leader"], ["shard"]):
        for key in {work.key for work in of(*recipes)}:
            works = [work for work in of(*recipes) if work.key == key]
            assert most_at_once(works) == 1, f"{recipes} {key}: two holders"
            tokens = [work.result for work in works]
            # The token of a multi-mutex belongs to only one of its paths.
            assert recipes == ["multi_mutex"] or tokens == sorted(tokens), (
                f"{recipes} {key}: a token has shrunk"
            )
    assert most_at_once(of("read", "write"), lambda work: 100 if work.recipe == "write" else 1) == 100
    assert most_at_once(of("semaphore")) <= 2
    for recipe in ("counter", "window", "value"):
        assert sorted(work.result for work in of(recipe)) == list(range(1, len(of(recipe)) + 1)), recipe
    assert len({work.result for work in of("ids")}) == len(of("ids"))
    assert client.striped_counter("/striped").sum() == len(of("striped"))
    for recipe in ("keyed_job", "served_job"):
        assert len({work.key for work in of(recipe)}) == len(of(recipe)), f"{recipe}: a run was repeated"
    grants = of("limiter")
    for first in grants:
        assert sum(first.began <= work.began and work.ended < first.began + 1 for work in grants) <= 20
    print(dict(Counter(work.recipe for work in history)))
