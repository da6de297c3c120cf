"""Checks that a release and this build share a rate limiter, a counter, a lock and a value, as in a rolling upgrade.

zkcoord-testkit run -- python upgrade.py PACKAGES    PACKAGES is the folder with the release's built Python package
"""

import contextlib
import os
import subprocess
import sys
import time
import uuid

import zkcoord

HOSTS = f"{os.environ['ZKCOORD_HOSTS']}/{uuid.uuid4()}"
# Longer than an offer lasts.
STAGE = 23
PROGRAM = """
import sys, zkcoord
with zkcoord.connect(sys.argv[1]) as client:
    for line in sys.stdin:
        print(eval(line), flush=True)
"""


def released(expression: str) -> str:
    """Evaluates an expression in the process of the release."""
    print(expression, file=process.stdin, flush=True)
    return process.stdout.readline().strip()


def old_limit(path: str, permits: int) -> int:
    """Takes a permit with the release, and returns the limit in force."""
    return int(
        released(f"client.rate_limiter({path!r}, permits={permits}, per=3600).check(timeout=30).limit")
    )


def new_limit(path: str, permits: int) -> int:
    """Takes a permit with this build, and returns the limit in force."""
    return client.rate_limiter(path, permits=permits, per=3600).check(timeout=30).limit


def deploy(path: str, old: tuple[int, int], new: tuple[int, int]) -> None:
    """Starts three clients with new permits and period beside the release, which then stops. No call may fail."""
    theirs = f"client.rate_limiter({path!r}, permits={old[0]}, per={old[1]}).try_acquire(timeout=30)"
    with contextlib.ExitStack() as stack:
        limiters, grants = [], []
        for stage in range(5):
            if 1 <= stage <= 3:
                started = stack.enter_context(zkcoord.connect(HOSTS))
                limiters.append(started.rate_limiter(path, permits=new[0], per=new[1]))
            for _ in range(30):
                assert stage == 4 or released(theirs) in ("True", "False"), f"{path}: the release has failed"
                for limiter in limiters:
                    began = time.monotonic()
                    if limiter.try_acquire(timeout=30):
                        grants.append((began, time.monotonic()))
                time.sleep(0.04)
        # A looser limit waits until the release's last offer has lapsed. A stricter one applies at once.
        is_looser = new[0] / new[1] > old[0] / old[1]
        decision = limiters[0].check(timeout=30)
        for _ in range(STAGE if is_looser else 0):
            if (decision.limit, decision.per) == new:
                break
            time.sleep(1)
            decision = limiters[0].check(timeout=30)
    assert (decision.limit, decision.per) == new, f"{path}: {decision}"
    most = max(
        sum(first <= began and ended < first + new[1] for began, ended in grants) for first, _ in grants
    )
    assert most <= new[0], f"{path}: {most} permits in a period"
    print(f"{path}: {len(grants)} grants, at most {most} in a period")


with zkcoord.connect(HOSTS) as client:
    # The release connects later, so its limit is the newer one.
    time.sleep(2)
    command, environment = [sys.executable, "-c", PROGRAM, HOSTS], {**os.environ, "PYTHONPATH": sys.argv[1]}
    with subprocess.Popen(
        command, env=environment, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True
    ) as process:
        assert released("zkcoord.__file__") != zkcoord.__file__
        assert (old_limit("/canary", 90), new_limit("/canary", 100)) == (90, 90)
        for second in range(STAGE):
            assert old_limit("/live", 100) == 100
            time.sleep(1)
            new_limit("/canary", 100)
            in_force = new_limit("/live", 200)
            assert released("client.counter('/counter').increment()") == str(2 * second + 1)
            assert client.counter("/counter").increment() == 2 * second + 2
        assert in_force == 100, "the limit of a live client has lapsed"
        assert new_limit("/canary", 100) == 100, "the limit of the canary has stayed"
        assert old_limit("/canary", 90) == 90
        assert client.rate_limiter("/live").check(timeout=30).remaining == 100 - 2 * STAGE - 1
        deploy("/raised", (20, 1), (50, 1))
        deploy("/lowered", (50, 1), (20, 1))
        deploy("/longer", (10, 1), (100, 60))
        deploy("/shorter", (100, 60), (10, 1))
        tokens = client.rate_limiter("/tokens", permits=1000, per=3600)
        their_tokens = "client.rate_limiter('/tokens', permits=1000, per=3600)"
        tokens.reserve(100).settle(700, timeout=30)
        assert released(f"{their_tokens}.check(timeout=30).remaining") == "299", "an excess does not count"
        released(f"(reservation := {their_tokens}.reserve(10))")
        tokens.pause(7200)
        assert released("reservation.settle(20, timeout=30)") == "None"
        assert float(released(f"{their_tokens}.check(timeout=30).retry_after")) > 7000, "a pause is ignored"
        with client.mutex("/lock"):
            assert released("client.mutex('/lock').try_acquire(timeout=30)") == "None"
        released("client.mutex('/order/lock').acquire().release()")
        for path in ("/lock", "/order/lock"):
            value, theirs = client.value(path), f"client.value({path!r})"
            value.set(b"first")
            assert released(f"{theirs}.delete()") == "True"
            assert value.get() is None
            value.set(b"second")
            assert released(f"{theirs}.get().data") == "b'second'"
            assert value.delete()
            assert released(f"{theirs}.get()") == "None"
