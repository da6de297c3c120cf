"""Servers that answer with nonsense: the interpreter lives, and the client is whole again with an honest server."""

import subprocess
import sys

import pytest
from conftest import FULL, TIMEOUT, Sandbox
from zkcoord_testkit import Kit

pytestmark = pytest.mark.slow

# The worst attacks of the test kit. Without checks they abort the process, panic, or take its memory.
# The core's tests carry out all attacks. One is enough to show that this package is built with the checks.
ATTACKS = ["list of 2^31-1 names"]
if FULL:
    ATTACKS += [
        "handshake of 2 GiB",
        "frame of 1 GiB that arrives",
        "multi without results",
        "handshake of 1 GiB that arrives",
        "timeout 1 ms",
        "frame of 2 GiB",
        "answer to another request",
        "create in another directory",
        "czxid below 0",
        "data of 3 bytes",
        "list of 2^21 names that arrive",
        "pings only",
    ]

PROGRAM = """
import resource, sys, time, zkcoord

CALL = 4
before = resource.getrusage(resource.RUSAGE_SELF).ru_maxrss
with zkcoord.connect(sys.argv[1], session_timeout=4) as client:
    for number in range(4):
        start = time.monotonic()
        try:
            with client.mutex(f"/lock-{number % 2}").acquire(timeout=CALL):
                client.counter("/count").add(1, timeout=CALL)
                client.counter("/count").get(timeout=CALL)
        except zkcoord.ZkcoordError as error:
            print(type(error).__name__)
        assert time.monotonic() - start < 3 * CALL + 5, "a call missed its deadline"
    with client.mutex("/lock-0").acquire(timeout=20) as guard:
        assert guard.token > 0
        assert client.counter("/after").add(1, timeout=20) == 1
grown = resource.getrusage(resource.RUSAGE_SELF).ru_maxrss - before
assert grown < 100 * 1024, f"{grown} KiB"
print("whole")
"""


@pytest.mark.parametrize("attack", ATTACKS)
@pytest.mark.unix("resource limits")
def test_a_forged_answer_neither_ends_nor_cripples_the_process(
    kit: Kit, sandbox: Sandbox, attack: str
) -> None:
    server = kit.hostile_server(sandbox.zookeeper.host(0), attack)
    try:
        arguments = [sys.executable, "-W", "error", "-c", PROGRAM, server.address + sandbox.root]
        visit = subprocess.run(arguments, capture_output=True, text=True, timeout=3 * TIMEOUT)
        assert visit.returncode == 0, visit.stderr
        assert visit.stdout.endswith("whole\n")
        assert "panicked" not in visit.stderr
        assert server.fired()
    finally:
        server.close()


@pytest.mark.unix("resource limits")
@pytest.mark.timed  # reading 262,144 contenders takes minutes beside the other suites
def test_inspecting_the_longest_queue_keeps_no_copies_of_it(kit: Kit, sandbox: Sandbox) -> None:
    sandbox.observer.create_all(sandbox.root + "/lock")
    server = kit.hostile_server(sandbox.zookeeper.host(0), "list as long as is accepted")
    try:
        program = sandbox.run_python(f"""
            import pathlib
            def peak():
                return int(pathlib.Path("/proc/self/status").read_text().split("VmHWM:")[1].split()[0])
            with zkcoord.connect({server.address + sandbox.root!r}, session_timeout=40) as client:
                before = peak()
                assert not client.mutex("/lock").inspect()
                print(peak() - before)
        """)
        grown, errors = program.communicate(timeout=10 * TIMEOUT)
        assert not errors
        assert server.fired()
        # Receiving the listing takes about 50 MiB.
        assert int(grown) < 75 * 1024
    finally:
        server.close()
