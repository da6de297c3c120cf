"""Lets the release, this build and Curator compete for one semaphore, and checks that its permits are never exceeded.

zkcoord-testkit run -- python upgrade_semaphore.py PACKAGES    PACKAGES holds the release's built Python package

Holders prove their number in a shared folder, as core/tests/support/exclusion.rs describes.
"""

import os
import random
import subprocess
import sys
import tempfile
import time
import uuid
from collections import Counter
from contextlib import ExitStack
from pathlib import Path

import zkcoord

ROOT = Path(__file__).resolve().parents[3]
PERMITS = 6
ROUNDS = 150
TIMEOUT = 120


def work(name: str, path: str, folder: Path) -> None:
    """Takes up to three permits at a time, until its input is closed."""
    os.set_blocking(0, False)
    with zkcoord.connect(os.environ["ZKCOORD_HOSTS"], session_timeout=30) as client:
        semaphore = client.semaphore(path, permits=PERMITS)
        print("ok", flush=True)
        while sys.stdin.buffer.read() is None:
            files = [folder / "readers" / str(uuid.uuid4()) for _ in range(random.choice([1, 1, 2, 3]))]
            if random.random() < 0.2:
                guard = semaphore.try_acquire(permits=len(files), timeout=TIMEOUT)
            else:
                guard = semaphore.acquire(permits=len(files), timeout=TIMEOUT)
            if guard is None:
                continue
            with guard:
                for file in files:
                    file.touch()
                inside = len(list((folder / "readers").iterdir()))
                with (folder / "journal").open("a") as journal:
                    journal.write(f"{name} shared {inside}\n")
                time.sleep(random.random() * 0.05)
                for file in files:
                    file.unlink()


def start(stack: ExitStack, command: list[str], packages: str = "") -> subprocess.Popen[str]:
    environment = {**os.environ, "PYTHONPATH": packages}
    process = subprocess.Popen(
        command, env=environment, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True
    )
    stack.callback(process.kill)
    assert process.stdout
    assert process.stdout.readline() == "ok\n", command
    return process


def compete(release: str, stack: ExitStack) -> None:
    path, folder = f"/{uuid.uuid4()}", Path(stack.enter_context(tempfile.TemporaryDirectory()))
    (folder / "readers").mkdir()
    (folder / "journal").touch()
    jars = os.environ.get("CURATOR_CLASSPATH") or f"{ROOT}/.build/jars/*"
    java = ["java", "-XX:TieredStopAtLevel=1", "-cp", jars, f"{ROOT}/tests/peers/java/CuratorPeer.java"]
    curators = [start(stack, [*java, os.environ["ZKCOORD_HOSTS"]]) for _ in range(2)]
    builds = [("release", release)] * 2 + [("build", str(Path(zkcoord.__file__).parents[1]))] * 5
    workers = [start(stack, [sys.executable, __file__, name, path, str(folder)], at) for name, at in builds]
    for curator in curators:
        print(f"contend semaphore {path} {ROUNDS} {folder} {PERMITS}", file=curator.stdin, flush=True)
    for curator in curators:
        answer, _ = curator.communicate(timeout=TIMEOUT)
        assert answer == "ok\n", answer
    for worker in workers:
        worker.communicate(timeout=TIMEOUT)
        assert worker.returncode == 0
    journal = [line.split() for line in (folder / "journal").read_text().splitlines()]
    grants = Counter(holder.partition("-")[0] for holder, _, _ in journal)
    most = max(int(inside) for holder, _, inside in journal if holder in ("release", "build"))
    print(f"{dict(grants)}, at most {most} of {PERMITS} permits at once")
    assert most == PERMITS
    assert min(grants[name] for name in ("release", "build", "curator")) >= ROUNDS


if len(sys.argv) > 2:
    work(sys.argv[1], sys.argv[2], Path(sys.argv[3]))
else:
    with ExitStack() as processes:
        compete(sys.argv[1], processes)
