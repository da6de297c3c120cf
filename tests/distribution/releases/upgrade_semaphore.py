"""Lets the release, this build and Curator compete for one semaphore, and checks that its permits are never exceeded.

It then deploys this build with other numbers of permits, one process at a time, beside the release and Curator.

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


def work(name: str, path: str, folder: Path, permits: int) -> None:
    """Takes up to three permits at a time, until its input is closed."""
    os.set_blocking(0, False)
    with zkcoord.connect(os.environ["ZKCOORD_HOSTS"], session_timeout=30) as client:
        semaphore = client.semaphore(path, permits=permits)
        print("ok", flush=True)
        while sys.stdin.buffer.read() is None:
            files = [
                folder / "readers" / str(uuid.uuid4())
                for _ in range(min(permits, random.choice([1, 1, 2, 3])))
            ]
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
    workers = [
        start(stack, [sys.executable, __file__, name, path, str(folder), str(PERMITS)], at)
        for name, at in builds
    ]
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


def deploy(release: str, stack: ExitStack) -> None:
    """Goes from 2 permits to 5 and back. No call may fail, and each process must be granted permits after each step."""
    path, folder = f"/{uuid.uuid4()}", Path(stack.enter_context(tempfile.TemporaryDirectory()))
    (folder / "readers").mkdir()
    (journal := folder / "journal").touch()

    def worker(
        name: str, permits: int, packages: str = str(Path(zkcoord.__file__).parents[1])
    ) -> subprocess.Popen[str]:
        return start(stack, [sys.executable, __file__, name, path, str(folder), str(permits)], packages)

    def most_permits_once_all_are_served() -> int:
        journal.write_text("")
        deadline = time.monotonic() + TIMEOUT
        while True:
            time.sleep(0.5)
            lines = [line.split() for line in journal.read_text().splitlines()]
            grants = Counter(holder for holder, _, _ in lines)
            if all(grants[name] >= 10 for name in workers):
                return max(int(inside) for holder, _, inside in lines if holder in workers)
            assert time.monotonic() < deadline, f"a process starves: {grants}"

    def stop(name: str) -> None:
        workers[name].communicate(timeout=TIMEOUT)
        assert workers.pop(name).returncode == 0

    jars = os.environ.get("CURATOR_CLASSPATH") or f"{ROOT}/.build/jars/*"
    java = ["java", "-XX:TieredStopAtLevel=1", "-cp", jars, f"{ROOT}/tests/peers/java/CuratorPeer.java"]
    curator = start(stack, [*java, os.environ["ZKCOORD_HOSTS"]])
    workers = {"release": worker("release", 2, release)} | {f"new{n}": worker(f"new{n}", 2) for n in range(4)}
    most = [most_permits_once_all_are_served()]
    for permits in (5, 2):
        for name in sorted(workers.keys() - {"release"}):
            stop(name)
            workers[name] = worker(name, permits)
            # Curator proves its own number in another folder, because it would count the holders with a larger one.
            own = Path(stack.enter_context(tempfile.TemporaryDirectory()))
            (own / "readers").mkdir()
            (own / "journal").touch()
            print(f"contend semaphore {path} 5 {own} 2", file=curator.stdin, flush=True)
            most_permits_once_all_are_served()
            assert curator.stdout.readline() == "ok\n"
        most.append(most_permits_once_all_are_served())
    for name in list(workers):
        stop(name)
    print(f"at most {most} permits at once, before, between and after two deploys")
    assert most[0] == most[2] == 2
    assert 2 < most[1] <= 5


if len(sys.argv) > 2:
    work(sys.argv[1], sys.argv[2], Path(sys.argv[3]), int(sys.argv[4]))
else:
    with ExitStack() as processes:
        compete(sys.argv[1], processes)
        deploy(sys.argv[1], processes)
