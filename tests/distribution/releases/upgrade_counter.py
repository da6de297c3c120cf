"""Shares one counter among a crowd of this build, the release, and Curator or kazoo, while servers and clients fail.

zkcoord-testkit run -- python upgrade_counter.py PACKAGES    PACKAGES holds the release's built Python package

zkcoord adds UNIT and the peer adds 1, so a value shows the adds of both. The peers may repeat a write whose
response was lost.
"""

import os
import random
import select
import signal
import subprocess
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from itertools import pairwise
from pathlib import Path
from threading import Event

import zkcoord
from zkcoord_testkit import Kit

ROOT = Path(__file__).parents[3]
UNIT, TIMEOUT = 1 << 32, 90
OLD_CLIENTS, NEW_CLIENTS = 2, 12
FAULTS = [
    "kill the leader",
    "kill a client",
    "freeze a client",
    "pause the leader",
    "outlast a session",
] * 2


def work(hosts, counter_format):
    """Adds until the standard input ends. Prints a line before each call, and its value afterwards."""
    with zkcoord.connect(hosts, session_timeout=4, connect_timeout=TIMEOUT) as client:
        counter = client.counter("/stock", format=counter_format)
        while not select.select([sys.stdin], [], [], 0)[0]:
            print(time.monotonic(), end=" ", flush=True)
            print(counter.add(UNIT, timeout=TIMEOUT), time.monotonic(), flush=True)


def peer_command(peer, folder):
    if peer == "kazoo":
        return [sys.executable, ROOT / "tests/peers/kazoo_peer.py"]
    jars = os.environ.get("CURATOR_CLASSPATH") or f"{ROOT}/.build/jars/*"
    subprocess.run(
        [
            "javac",
            "-d",
            folder,
            "-cp",
            jars,
            ROOT / "tests/peers/java/CuratorPeer.java",
        ],
        check=True,
    )
    return ["java", "-XX:TieredStopAtLevel=1", "-cp", f"{jars}:{folder}", "CuratorPeer"]


def count_with_peer(command, kind, is_done):
    """Returns the number of the peer's acknowledged adds."""
    with subprocess.Popen(
        command,
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        stderr=subprocess.DEVNULL,
        text=True,
    ) as peer:
        assert peer.stdout.readline() == "ok\n"
        adds = 0
        while not is_done.wait(0.05):
            print(f"count {kind} /stock 1", file=peer.stdin, flush=True)
            adds += peer.stdout.readline() == "ok\n"
        return adds


def inject(fault, servers, clients, start):
    leader, victim = servers.leader(), random.choice(clients)
    if fault == "kill the leader":
        servers.kill(leader)
        servers.start_node(leader)
    elif fault == "pause the leader":
        servers.pause(leader)
        time.sleep(3)
        servers.resume(leader)
    elif fault == "kill a client":
        victim.kill()
        clients[clients.index(victim)] = start()
    else:
        victim.send_signal(signal.SIGSTOP)
        time.sleep(6 if fault == "outlast a session" else 1)
        victim.send_signal(signal.SIGCONT)
    servers.wait_ready(TIMEOUT)


def check(histories, final, peer_adds):
    calls = [line.split() for history in histories for line in history.read_text().splitlines()]
    adds = sorted((int(call[1]), float(call[0]), float(call[2])) for call in calls if len(call) == 3)
    for (value, *_), (later, *_) in pairwise(adds):
        assert value // UNIT < later // UNIT, f"{value:#x}, then {later:#x}"
        assert value % UNIT <= later % UNIT, f"{value:#x}, then {later:#x}"
    latest_start = 0
    for value, began, ended in adds:
        latest_start = max(latest_start, began)
        assert ended >= latest_start, f"{value:#x} was returned before a smaller value was requested"
    assert len(calls) - len(adds) <= FAULTS.count("kill a client"), "only killed clients have no answer"
    assert len(adds) <= final // UNIT <= len(calls), f"{final // UNIT} after {len(adds)} adds"
    assert 0 < peer_adds <= final % UNIT, f"{final % UNIT} after {peer_adds} adds of the peer"
    return len(adds)


def run(release, peer, kind, counter_format):
    with ExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        kit = stack.enter_context(Kit())
        servers = stack.enter_context(kit.zookeeper(3))
        histories = []

        def start(packages=str(Path(zkcoord.__file__).parents[1])):
            histories.append(folder / f"{len(histories)}.history")
            process = subprocess.Popen(
                [sys.executable, __file__, servers.hosts, counter_format],
                env={
                    **os.environ,
                    "PYTHONPATH": os.pathsep.join([packages, os.environ["PYTHONPATH"]]),
                },
                stdin=subprocess.PIPE,
                stdout=stack.enter_context(histories[-1].open("w")),
            )
            stack.callback(process.kill)
            return process

        old, new = (
            [start(release) for _ in range(OLD_CLIENTS)],
            [start() for _ in range(NEW_CLIENTS)],
        )
        pool, is_done = stack.enter_context(ThreadPoolExecutor()), Event()
        stack.callback(is_done.set)
        peer_adds = pool.submit(count_with_peer, [*peer_command(peer, folder), servers.hosts], kind, is_done)
        for fault in FAULTS:
            time.sleep(3)
            inject(fault, servers, new, start)
        is_done.set()
        for client in old + new:
            client.stdin.close()
        assert [client.wait(TIMEOUT) for client in old + new] == [0] * len(old + new)
        peer_adds.result()
        with zkcoord.connect(servers.hosts) as client:
            final = client.counter("/stock", format=counter_format).versioned()
        adds = check(histories, final.value, peer_adds.result())
        assert all(history.stat().st_size for history in histories[:OLD_CLIENTS]), "the release made no add"
        assert final.version < adds, "no write has served several clients"
        print(
            f"{adds} adds and {peer_adds.result()} of {peer} in {final.version} writes, through {len(FAULTS)} faults"
        )


if len(sys.argv) == 2:
    run(sys.argv[1], "Curator", "long", "i64")
    run(sys.argv[1], "kazoo", "text", "text")
else:
    work(*sys.argv[1:])
