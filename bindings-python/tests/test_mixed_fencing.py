"""Curator, kazoo and zkcoord share one mutex and fence one SQL table, by the recipes of the manual."""

import os
import signal
import sqlite3
import subprocess
import threading
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from pathlib import Path
from typing import Any

import pytest
from conftest import FULL, SESSION_TIMEOUT, TIMEOUT, Sandbox
from documents import ROOT, blocks, noted
from zkcoord_testkit import Kit, ZooKeeper

pytestmark = pytest.mark.unix("signals")

PATH = "/locks/report"
GRANTS = 600 if FULL else 60
# The threads of one more client, whose concurrent acquires share requests.
BURST = 16 if FULL else 4
(KAZOO_TOKEN,) = (block for block in blocks("migration") if "czxid" in block)
(KAZOO_LOCK,) = (block for block in blocks("migration") if "_NODE_NAME" in block)
(CURATOR_MUTEX,) = blocks("migration", "java")

# For each line of its input, a holder acquires the lock and prints "held". After another line it sends its token to the
# table, and after a third it releases the lock.
WRITE = """
def write(fence):
    print("held", flush=True)
    input()
    print(fence, flush=True)
    input()
"""
ZKCOORD_HOLDER = f"""
client = zkcoord.connect(hosts, session_timeout={SESSION_TIMEOUT})
while sys.stdin.readline():
    with client.mutex("{PATH}").acquire() as guard:
        write(fence=guard.token)
"""
KAZOO_HOLDER = f"""
from kazoo.client import KazooClient
zk = KazooClient(hosts, timeout={SESSION_TIMEOUT})
zk.start({TIMEOUT})
while sys.stdin.readline():
    with (lock := CuratorLock(zk, "{PATH}")):
        write(fence=fencing_token(zk, lock))
"""
CURATOR_HOLDER = f"""
class Holder {{
    public static void main(String[] hosts) throws Exception {{
        var retry = new org.apache.curator.retry.RetryForever(100);
        var client = org.apache.curator.framework.CuratorFrameworkFactory
            .newClient(hosts[0], {SESSION_TIMEOUT * 1000:.0f}, {SESSION_TIMEOUT * 1000:.0f}, retry);
        client.start();
        var input = new java.io.BufferedReader(new java.io.InputStreamReader(System.in));
        var mutex = new FencedMutex(client, "{PATH}");
        while (input.readLine() != null) {{
            mutex.acquire();
            long token = mutex.token();
            System.out.println("held");
            input.readLine();
            System.out.println(token);
            input.readLine();
            mutex.release();
        }}
    }}
}}
"""


class Table:
    """The table of docs/lost-locks.md. Holders write to it through the test, so that Java needs no driver."""

    def __init__(self, database: sqlite3.Connection) -> None:
        names: dict[str, Any] = {}
        exec(next(block for block in blocks("lost-locks") if "FENCE" in block), names)
        self._statement = names["FENCE"]
        self._database = database
        self._lock = threading.Lock()
        self.accepted: list[tuple[str, int]] = []
        database.execute("CREATE TABLE fences (name TEXT PRIMARY KEY, token BIGINT NOT NULL)")

    def write(self, library: str, token: int) -> bool:
        with self._lock, self._database:
            changed = self._database.execute(self._statement, {"name": "report", "token": token}).rowcount
            if changed:
                self.accepted.append((library, token))
            return bool(changed)


class Holder:
    """A process that takes the lock with one library."""

    def __init__(self, library: str, process: "subprocess.Popen[str]", table: Table) -> None:
        self.library = library
        self.process = process
        self._table = table

    def acquire(self) -> None:
        assert self._step() == "held", self.process.communicate(timeout=TIMEOUT)

    def write(self) -> bool:
        return self._table.write(self.library, int(self._step()))

    def release(self) -> None:
        print(file=self.process.stdin, flush=True)

    def _step(self) -> str:
        assert self.process.stdout
        print(file=self.process.stdin, flush=True)
        return self.process.stdout.readline().strip()


@pytest.fixture(scope="module")
def zookeeper(kit: Kit) -> Iterator[ZooKeeper]:
    """In the full tier, an ensemble."""
    with kit.zookeeper(nodes=3 if FULL else 1) as zookeeper:
        yield zookeeper


@pytest.fixture
def table() -> Iterator[Table]:
    with closing(sqlite3.connect(":memory:", check_same_thread=False)) as database:
        yield Table(database)


@pytest.fixture
def holders(sandbox: Sandbox, table: Table, tmp_path: Path) -> list[Holder]:
    sandbox.observer.create_all(sandbox.root + PATH)
    # Java runs the first class of a file.
    imports, _, mutex = noted(CURATOR_MUTEX).partition("\n\n")
    (source := tmp_path / "Holder.java").write_text(imports + CURATOR_HOLDER + mutex)
    jars = os.environ.get("CURATOR_CLASSPATH", f"{ROOT}/.build/jars/*")
    options = ["-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Dorg.slf4j.simpleLogger.defaultLogLevel=off"]
    java = ["java", *options, "-cp", jars, str(source), sandbox.hosts]
    processes = {
        "curator": sandbox.reaped(
            subprocess.Popen(java, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        ),
        "kazoo": sandbox.run_python(WRITE + noted(KAZOO_LOCK) + noted(KAZOO_TOKEN) + KAZOO_HOLDER),
        "zkcoord": sandbox.run_python(WRITE + ZKCOORD_HOLDER),
    }
    return [Holder(library, process, table) for library, process in processes.items()]


def _write_once(holder: Holder) -> None:
    holder.acquire()
    assert holder.write()
    holder.release()


def test_tokens_grow_across_libraries(sandbox: Sandbox, holders: list[Holder], table: Table) -> None:
    client, zookeeper = sandbox.client(), sandbox.zookeeper
    leader_must_change = threading.Event()
    if FULL:
        leader_must_change.set()

    def write_in_burst() -> None:
        with client.mutex(PATH).acquire(timeout=3 * TIMEOUT) as guard:
            if leader_must_change.is_set() and len(table.accepted) > GRANTS // 2:
                leader_must_change.clear()
                sandbox.await_children(PATH, len(holders) + BURST)
                zookeeper.kill(leader := zookeeper.leader())
                zookeeper.start_node(leader)
                zookeeper.wait_ready()
            assert table.write("burst", guard.token)

    def repeat(write: Callable[..., None], *arguments: Holder) -> None:
        while len(table.accepted) < GRANTS:
            write(*arguments)

    for holder in holders:
        _write_once(holder)
    with ThreadPoolExecutor(len(holders) + BURST) as pool:
        loops = [pool.submit(repeat, _write_once, holder) for holder in holders]
        loops += [pool.submit(repeat, write_in_burst) for _ in range(BURST)]
    for loop in loops:
        loop.result()

    tokens = [token for _, token in table.accepted]
    assert tokens == sorted(set(tokens))
    if FULL:
        # The upper half of a token is the leader's epoch.
        later = {library for library, token in table.accepted if token >> 32 > tokens[0] >> 32}
        assert later == {"curator", "kazoo", "zkcoord", "burst"}


def test_a_paused_holder_of_each_library_is_refused(
    sandbox: Sandbox, holders: list[Holder], table: Table
) -> None:
    for paused in holders:
        paused.acquire()
        paused.process.send_signal(signal.SIGSTOP)
        sandbox.expire_holder(PATH)
        if paused is holders[-1]:
            # The other processes have lost their sessions by now.
            with sandbox.client().mutex(PATH).acquire(timeout=TIMEOUT) as guard:
                assert table.write("zkcoord", guard.token)
        else:
            _write_once(holders[holders.index(paused) + 1])
        paused.process.send_signal(signal.SIGCONT)
        assert not paused.write(), paused.library


def test_the_token_of_a_mutex_is_the_czxid_of_its_node(sandbox: Sandbox) -> None:
    client = sandbox.client()

    def czxids(path: str) -> list[int]:
        nodes = [sandbox.observer.exists(f"{sandbox.root}{path}/{name}") for name in sandbox.children(path)]
        return [node.czxid for node in nodes if node]

    mutexes = {
        "/plain": client.mutex("/plain"),
        "/kazoo": client.mutex("/kazoo", scheme="kazoo"),
        "/handoff": client.mutex("/handoff", handoff=2),
        "/linger": client.mutex("/linger", linger=TIMEOUT),
        "/reentrant": client.reentrant_mutex("/reentrant"),
    }
    # The first acquire of a path also creates its directory.
    for path, mutex in 2 * list(mutexes.items()):
        with mutex.acquire(timeout=TIMEOUT) as guard:
            assert czxids(path) == [guard.token], path
    with client.multi_mutex(["/plain", "/new"]).acquire(timeout=TIMEOUT) as guard:
        assert czxids("/plain") + czxids("/new") == [guard.token_of("/plain"), guard.token_of("/new")]
    assert client.election("/leader").run(lambda guard: czxids("/leader") == [guard.token])
