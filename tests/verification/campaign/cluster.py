"""Three servers and three sites. A site has one client of each library, and a proxy in front of each server."""

from __future__ import annotations

import os
import subprocess
import sys
from pathlib import Path

from checker import Pause
from history import History
from zkcoord_testkit import Kit, Proxy

HERE = Path(__file__).resolve().parent
LIBRARIES = ("zkcoord", "kazoo", "Curator")
SERVERS = SITES = range(3)
# The locks, and the most checks of one hold. Only a hold that outlasts a session can meet its successor.
LOCKS = {"short": 3, "long": 200, "longer": 300}

JARS = (
    "curator-client curator-framework curator-recipes zookeeper zookeeper-jute guava slf4j-api slf4j-simple"
)
CLASS_PATH = os.environ.get("CURATOR_CLASSPATH") or ":".join(
    f"{HERE.parents[2]}/.build/jars/{j}.jar" for j in JARS.split()
)
JAVA = "java -XX:TieredStopAtLevel=1 -XX:+UseSerialGC -Xmx64m -Dorg.slf4j.simpleLogger.showDateTime=true"


class Site:
    """The clients that suffer the same faults, as if they ran on one machine."""

    def __init__(self, number: int, proxies: list[Proxy], folder: Path, seed: int) -> None:
        self.number = number
        self.proxies = proxies
        self._folder = folder
        self._seed = seed
        self._processes: dict[str, subprocess.Popen[bytes]] = {}

    def start(self) -> None:
        hosts = ",".join(proxy.address for proxy in self.proxies)
        locks = [f"{lock}={checks}" for lock, checks in LOCKS.items()]
        for library in LIBRARIES:
            program = [sys.executable, str(HERE / "client.py")]
            if library == "Curator":
                program = [*JAVA.split(), "-cp", f"{CLASS_PATH}:{self._folder}", "CuratorClient"]
            arguments = [library, hosts, str(self.number), f"{self._seed}-{self.number}", *locks]
            with self.file(library, "history").open("a") as out, self.file(library, "log").open("a") as log:
                # The clients end with this process, even if it is killed while they are paused.
                command = ["setpriv", "--pdeathsig", "KILL", *program, *arguments]
                self._processes[library] = subprocess.Popen(command, stdout=out, stderr=log)

    def signal(self, number: int) -> None:
        for process in self._processes.values():
            process.send_signal(number)

    def check(self) -> None:
        """Fails if a client has ended by itself."""
        for library, process in self._processes.items():
            if (code := process.poll()) is not None:
                raise RuntimeError(f"a client has ended with code {code}: see {self.file(library, 'log')}")

    def kill(self) -> None:
        self.check()
        for process in self._processes.values():
            process.kill()
            process.wait()

    def file(self, library: str, kind: str) -> Path:
        return self._folder / f"{library}-{self.number}.{kind}"


class Cluster:
    def __init__(self, kit: Kit, folder: Path, seed: int) -> None:
        source = HERE / "CuratorClient.java"
        subprocess.run(["javac", "-Xlint:all,-path", "-d", folder, "-cp", CLASS_PATH, source], check=True)
        # The values of zoo_sample.cfg.
        limits = {"initLimit": "10", "syncLimit": "5"}
        self.servers = kit.zookeeper(
            len(SERVERS),
            tick_ms=2000,
            properties=limits,
            java_options=["-Dzookeeper.forceSync=no"],
            partitionable=True,
        )
        self.sites = [
            Site(site, [kit.proxy(self.servers.host(server)) for server in SERVERS], folder, seed)
            for site in SITES
        ]
        self._observers = [kit.observer(self.servers.host(server)) for server in SERVERS]
        self.pauses: list[Pause] = []
        # The sequence numbers of the peers serve as tokens, and grow only as long as their parent stays.
        for library in LIBRARIES[1:]:
            for lock in LOCKS:
                self.servers.observer.create_all(f"/{library}/{lock}")

    def history(self, library: str) -> History:
        history = History()
        for site in self.sites:
            history.read(site.number, site.file(library, "history").read_text())
        return history

    def final_values(self, library: str, counter: str) -> list[int]:
        """Reads a counter from each server, with the kit's own client."""
        nodes = [observer.data(f"/{library}/{counter}") for observer in self._observers]
        contents = [node[0] if node else b"" for node in nodes]
        return [int(data or b"0") if library == "kazoo" else int.from_bytes(data) for data in contents]
