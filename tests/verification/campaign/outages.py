"""Puts lock holders of zkcoord, kazoo and Curator through outages that end, and prints a table. See README.md."""

from __future__ import annotations

import argparse
import asyncio
import os
import subprocess
import sys
import time
from asyncio.subprocess import PIPE, Process
from collections.abc import Awaitable, Callable
from contextlib import AsyncExitStack
from dataclasses import dataclass
from pathlib import Path
from tempfile import TemporaryDirectory
from unittest.mock import patch

from cluster import CLASS_PATH, HERE, JAVA, LIBRARIES
from faulty_proxy import FaultyProxy
from zkcoord_testkit import Kit, ZooKeeper

LOGS = HERE.parents[2] / ".build/campaign/outages"
# Longer than a session timeout and a tick, so that the servers have expired any session that a client has given up.
SETTLE_S = 13
# The longest wait for a process of holders.
LIMIT_S = 600


@dataclass(frozen=True)
class Stage:
    """The servers and proxies of one outage. Each method returns when its outage is over."""

    servers: ZooKeeper
    leader: int
    proxies: list[FaultyProxy]
    slow_disk_flag: Path

    async def restart(self, seconds: float) -> None:
        self.servers.kill(self.leader)
        await asyncio.sleep(seconds)
        self.servers.start_node(self.leader)
        await asyncio.to_thread(self.servers.wait_ready, LIMIT_S)

    async def freeze(self, seconds: float) -> None:
        self.servers.pause(self.leader)
        await asyncio.sleep(seconds)
        self.servers.resume(self.leader)

    async def lose_quorum(self, seconds: float) -> None:
        self.servers.kill((self.leader + 1) % 3)
        await self.restart(seconds)

    async def slow_disk(self, fsync_seconds: int, seconds: float) -> None:
        self.slow_disk_flag.write_bytes(bytes(fsync_seconds))
        await asyncio.sleep(seconds)
        self.slow_disk_flag.unlink()

    async def delay_responses(self, delay: float, seconds: float) -> None:
        for proxy in self.proxies:
            proxy.delay_responses(delay, seconds)
        await asyncio.sleep(seconds)

    async def silence(self, seconds: float) -> None:
        for proxy in self.proxies:
            proxy.silence(seconds)
        await asyncio.sleep(seconds)

    async def reset(self, handshake_time: float) -> None:
        for proxy in self.proxies:
            proxy.reset(handshake_time)


@dataclass(frozen=True)
class Outage:
    description: str
    run: Callable[[Stage], Awaitable[None]]
    servers: int = 1
    holders: int = 10
    max_connections: int = 60


OUTAGES = {
    "restart": Outage("the server is down for 8 s", lambda stage: stage.restart(8)),
    "freeze": Outage("the server is frozen for 5 s", lambda stage: stage.freeze(5)),
    "leader": Outage("the leader of three is frozen for 20 s", lambda stage: stage.freeze(20), servers=3),
    "quorum": Outage(
        "two of three servers are down for 60 s", lambda stage: stage.lose_quorum(60), servers=3
    ),
    "silence": Outage("a proxy is silent for 8 s", lambda stage: stage.silence(8)),
    "silence-150": Outage(
        "the same, with `maxClientCnxns=150`", lambda stage: stage.silence(8), max_connections=150
    ),
    "disk": Outage("each fsync takes 4 s, for 60 s", lambda stage: stage.slow_disk(4, 60)),
    "stall": Outage("the disk stalls for 25 s", lambda stage: stage.slow_disk(25, 25)),
    "late": Outage("responses are 3 s late for 60 s", lambda stage: stage.delay_responses(3, 60)),
    "later": Outage("responses are 5 s late for 60 s", lambda stage: stage.delay_responses(5, 60)),
    "fleet": Outage(
        "all reconnect at once, at 120 ms a handshake", lambda stage: stage.reset(0.12), holders=50
    ),
}


async def start_holders(name: str, library: str, hosts: str, folder: Path) -> Process:
    program = [sys.executable, str(HERE / "holders.py")]
    if library == "Curator":
        program = [*JAVA.split(), "-cp", f"{CLASS_PATH}:{folder}", "CuratorHolders"]
    arguments = [library, hosts, f"/{library}", str(OUTAGES[name].holders)]
    with (LOGS / f"{name}-{library}.log").open("w") as log:
        command = ["setpriv", "--pdeathsig", "KILL", *program, *arguments]
        return await asyncio.create_subprocess_exec(*command, stdin=PIPE, stdout=PIPE, stderr=log)


async def read_line(holders: Process) -> bytes:
    if line := await asyncio.wait_for(holders.stdout.readline(), LIMIT_S):
        return line
    raise RuntimeError(f"a process of holders has ended: see the logs in {LOGS}")


async def judge(holders: Process, count: int, hosts: str) -> str:
    """Returns a cell of the table: the locks that a rival cannot take, and the time until all holders have written."""
    start = time.monotonic()
    holders.stdin.write(b"\n")
    await read_line(holders)
    seconds = time.monotonic() - start
    await asyncio.sleep(SETTLE_S)
    holders.stdin.write(f"{hosts}\n".encode())
    entered = int(await read_line(holders))
    await holders.wait()
    return f"{count - entered} ({seconds:.0f} s)"


async def measure(kit: Kit, name: str, folder: Path) -> list[str]:
    """Runs one outage on new servers, and returns the cell of each library."""
    outage = OUTAGES[name]
    async with AsyncExitStack() as stack:
        servers = kit.zookeeper(
            outage.servers,
            tick_ms=2000,
            properties={"initLimit": "10", "syncLimit": "5", "maxClientCnxns": str(outage.max_connections)},
            java_options=["-Dzookeeper.forceSync=yes"],
        )
        stack.enter_context(servers).observer.create_all("/written")
        stage = Stage(servers, servers.leader() if outage.servers > 1 else 0, [], folder / "slow")
        processes = []
        for number, library in enumerate(LIBRARIES, start=2):
            # Each library has its own proxies and source address, so that it waits only behind its own handshakes,
            # and only its own connections count against a server's limit.
            proxies = [FaultyProxy(host, f"127.0.0.{number}") for host in servers.hosts.split(",")]
            stage.proxies.extend(proxies)
            hosts = ",".join([await stack.enter_async_context(proxy.listen()) for proxy in proxies])
            processes.append(await start_holders(name, library, hosts, folder))
        await asyncio.gather(*map(read_line, processes))
        await asyncio.sleep(4)
        await outage.run(stage)
        return await asyncio.gather(*(judge(holders, outage.holders, servers.hosts) for holders in processes))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("outages", nargs="+", choices=["all", *OUTAGES])
    names = parser.parse_args().outages
    LOGS.mkdir(parents=True, exist_ok=True)
    with TemporaryDirectory() as temporary:
        folder, source = Path(temporary), HERE / "CuratorHolders.java"
        subprocess.run(["javac", "-Xlint:all,-path", "-d", folder, "-cp", CLASS_PATH, source], check=True)
        subprocess.run(["cc", "-shared", "-fPIC", "-o", folder / "disk.so", HERE / "slow_disk.c"], check=True)
        with patch.dict(os.environ, LD_PRELOAD=str(folder / "disk.so"), SLOW_DISK=str(folder / "slow")):
            kit = Kit()
        print("| outage | holders |", " | ".join(LIBRARIES), "|\n| --- | ---: |" + " ---: |" * len(LIBRARIES))
        with kit:
            for name in OUTAGES if "all" in names else names:
                outage, cells = OUTAGES[name], asyncio.run(measure(kit, name, folder))
                print(f"| {outage.description} | {outage.holders} |", " | ".join(cells), "|", flush=True)


if __name__ == "__main__":
    main()
