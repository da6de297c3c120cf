"""Shares one rate limiter among many clients of the release and of this build, which draws tickets there.

zkcoord-testkit run -- python upgrade_crowd.py PACKAGES    PACKAGES holds the release's built Python package
"""

import json
import os
import random
import select
import subprocess
import sys
import time
from bisect import bisect_left
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from pathlib import Path

import zkcoord
from zkcoord_testkit import Kit

PERMITS, DRAWS, TIMEOUT = 100, 800, 90
OLD_CLIENTS, NEW_CLIENTS = 4, 20


def work(hosts: str) -> list[tuple[float, float]]:
    """Takes permits until the standard input ends. Returns when each granted call began and ended."""
    grants = []
    with zkcoord.connect(hosts) as client:
        limiter = client.rate_limiter("/limit", permits=PERMITS, per=1.0)
        while not select.select([sys.stdin], [], [], random.uniform(0.02, 0.06))[0]:
            began, choice = time.monotonic(), random.random()
            if choice < 0.001:
                limiter.pause(0.2, timeout=TIMEOUT)
                continue
            if choice < 0.01:
                limiter.reserve(3, timeout=TIMEOUT).settle(1, timeout=TIMEOUT)
            elif choice < 0.8:
                limiter.acquire(timeout=TIMEOUT)
            elif not limiter.try_acquire(timeout=TIMEOUT):
                continue
            grants.append((began, time.monotonic()))
    return grants


def main(release: str) -> None:
    with ExitStack() as stack:
        kit = stack.enter_context(Kit())
        server = stack.enter_context(kit.zookeeper())
        proxy, observer = kit.proxy(server.hosts), kit.observer(server.hosts)
        proxy.delay(0.005)

        def start(packages: str, clients: int) -> subprocess.Popen[bytes]:
            path = os.pathsep.join([packages, os.environ["PYTHONPATH"]])
            command = [sys.executable, __file__, proxy.address, str(clients)]
            process = subprocess.Popen(
                command, env={**os.environ, "PYTHONPATH": path}, stdin=subprocess.PIPE, stdout=subprocess.PIPE
            )
            stack.callback(process.kill)
            return process

        workers = [start(release, OLD_CLIENTS), start(str(Path(zkcoord.__file__).parents[1]), NEW_CLIENTS)]
        draws: dict[int, int] = {}
        deadline = time.monotonic() + TIMEOUT
        while sum(draws.values()) < DRAWS:
            assert time.monotonic() < deadline, f"too few draws: {draws}"
            assert all(worker.poll() is None for worker in workers), "a worker has failed"
            if tickets := observer.exists("/limit/_zkcoord-tickets"):
                draws[tickets.czxid] = tickets.version
            time.sleep(0.1)
        listing = "import sys, zkcoord; print(*(it.kind for it in zkcoord.connect(sys.argv[1]).inspect_all('/limit')))"
        listed = subprocess.check_output(
            [sys.executable, "-c", listing, server.hosts], env={"PYTHONPATH": release}
        )
        assert listed.split() == [b"rate_limiter"], listed
        old, new = (json.loads(worker.communicate(timeout=TIMEOUT)[0]) for worker in workers)
    assert old, "the release's clients got no permit"
    grants = sorted(old + new)
    for index, (first, _) in enumerate(grants):
        within = grants[index : bisect_left(grants, [first + 1])]
        assert sum(ended < first + 1 for _, ended in within) <= PERMITS
    seconds = max(ended for _, ended in grants) - grants[0][0]
    assert len(grants) <= PERMITS * (seconds + 1)
    print(f"{len(old)} permits for the release's clients and {len(new)} for this build's, in {seconds:.1f} s")


if len(sys.argv) == 2:
    main(sys.argv[1])
else:
    with ThreadPoolExecutor(int(sys.argv[2])) as pool:
        results = pool.map(work, [sys.argv[1]] * int(sys.argv[2]))
        json.dump([grant for grants in results for grant in grants], sys.stdout)
