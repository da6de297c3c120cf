"""Every command against every kind of object: a right answer or a refusal that names the kind, never a wrong one."""

import json
import sys
import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager, suppress
from unittest import mock

import pytest
import zkcoord
from conftest import SESSION_TIMEOUT, TIMEOUT, Sandbox
from zkcoord_command import call
from zkcoord_testkit import Kit, ZooKeeper

if sys.platform != "win32":
    from zkcoord.cli.supervision import Ended, Supervisor

pytestmark = [pytest.mark.slow, pytest.mark.unix("supervising a command")]

PATH = "/it"
LOCKS = ["mutex", "rw_lock", "election"]
HELD = [*LOCKS, "semaphore", "once"]
COUNTERS = ["counter", "counter:text", "counter:i32"]
DATA = [*COUNTERS, "striped_counter", "window_counter", "rate_limiter", "value"]
KINDS = [*HELD, *DATA, "group", "shards", "miss_guard"]


def each(kinds: list[str], text: str, code: int = 0) -> dict[str, tuple[int, str]]:
    return dict.fromkeys(kinds, (code, text))


# For each command, the exit code and a part of the output by kind. Every other kind must be refused.
# The rows run in order on one object, so those that change it come last.
TABLE = {
    "ls /it": {kind: (0, f'"kind": "{kind.partition(":")[0]}"') for kind in KINDS},
    "inspect /it": each(HELD, '"identity": "owner"'),
    "why /it": each([*HELD, "shards"], '"identity": "owner"'),
    "doctor /it": {kind: (0, f"its kind is {kind.partition(':')[0]}") for kind in KINDS}
    | each(HELD, "held by owner"),
    "metrics /it": each(KINDS, '"zkcoord_scan_objects", "labels": {"path": "/it"}, "value": 1}')
    | {kind: (0, f'holders", "labels": {{"kind": "{kind}", "path": "/it"}}, "value": 1}}') for kind in HELD}
    | each([*COUNTERS, "striped_counter"], '"value": 12345679}'),
    "sweep /it": each(KINDS, '"deleted": 0'),
    "members /it": each(["group", "shards"], '"data": "owner"'),
    "counter /it": each(["counter", "striped_counter"], '"value": 12345679}'),
    "limit /it": each(["rate_limiter"], '"remaining": 4'),
    "value /it": each(["value"], '"data": "disabled"') | each(["counter:text"], '"data": "12345679"'),
    "once --status /it": each(["once"], '"running": true'),
    "lock --try /it -- true": each(LOCKS, "held by others", 75)
    | each(DATA, "acquired")
    | each(["once"], "does not exclude"),
    "lock --try --shared /it -- true": each(LOCKS, "held by others", 75)
    | each([*DATA, "once", "rw_lock"], "acquired"),
    "counter /it add": each(["counter"], "12345680"),
    "counter /it set 5": each(["counter"], '"value": 5}'),
    "limit /it set --permits 9": each(["rate_limiter"], '"limit": 9'),
    "limit /it reset": each(["rate_limiter"], '"remaining": 9'),
    "limit /it unset": each(["rate_limiter"], '"limit": 5'),
    "revoke /it": each(HELD, '"identity": "owner"'),
    "value /it set new": each(["value", "counter:text"], '"data": "new"'),
}
# These remove the object or put another one beside it, so each gets an object of its own.
FINAL = {
    "lock --try --permits 1 /it -- true": each(["semaphore"], "held by others", 75)
    | each(["counter:i32"], "acquired"),
    "counter /it repair 5": each(["counter"], "12345679"),
    "counter /it delete": each(["counter"], '"value": 0}'),
    "value /it delete": each(["value", "counter:text"], '"deleted": true'),
    "revoke --force /it": each(HELD, '"identity": "owner"'),
    "once --every 1d --timeout 0 /it -- true": each([*LOCKS, *DATA], "acquired")
    | each(["once"], '"why": "running"', 75),
    # None: the command waits for the holder, as the tests of that command show.
    "once --forget /it": {"once": None},
    "elect /it -- true": each([*DATA, "once"], "acquired") | dict.fromkeys(LOCKS),
}


@pytest.fixture(scope="module")
def zookeeper(kit: Kit) -> Iterator[ZooKeeper]:
    """A server that deletes no empty containers, so that every change of a node comes from a client."""
    with kit.zookeeper(java_options=["-Dznode.container.checkIntervalMs=86400000"]) as server:
        yield server


def keep_running(loop: zkcoord.Election | zkcoord.Shards, held: ExitStack) -> None:
    started = threading.Event()
    held.enter_context(ThreadPoolExecutor()).submit(
        loop.run, lambda *work: (started.set(), work[-1].lost.wait())
    )
    held.callback(loop.leave)
    assert started.wait(TIMEOUT)


@contextmanager
def made(sandbox: Sandbox, kind: str, path: str) -> Iterator[None]:
    """Keeps an object in use."""
    with (
        zkcoord.connect(sandbox.hosts, session_timeout=SESSION_TIMEOUT, identity="owner") as client,
        ExitStack() as held,
    ):
        held.enter_context(suppress(zkcoord.LockLost))  # after revoke --force
        match kind.split(":"):
            case ["mutex"]:
                held.enter_context(client.mutex(path).acquire())
            case ["rw_lock"]:
                held.enter_context(client.rw_lock(path).read.acquire())
            case ["election"]:
                keep_running(client.election(path), held)
            case ["semaphore"]:
                held.enter_context(client.semaphore(path, 1).acquire())
            case ["once"]:
                held.enter_context(client.once(path, every=86400).begin())
            case ["counter", "text"]:
                client.value(path).set(b"12345679")  # as kazoo stores it
            case ["counter", *stored]:
                client.counter(path, format=stored[0] if stored else "i64").add(12345679)
            case ["striped_counter"]:
                (counter := client.striped_counter(path)).add(12345679)
                counter.flush()
            case ["window_counter"]:
                client.window_counter(path, window=3600).add()
            case ["rate_limiter"]:
                assert (limiter := client.rate_limiter(path, permits=5, per=3600)).check(), limiter
            case ["value"]:
                client.value(path).set(b"disabled")
            case ["group"]:
                held.enter_context(client.group(path).join("web-1", b"owner"))
            case ["shards"]:
                keep_running(client.shards(path, 1), held)
            case ["miss_guard"]:
                client.miss_guard(path, window=3600).load("key", lambda _: None)
        yield


def check(sandbox: Sandbox, kind: str, path: str, line: str, answers: dict) -> None:
    before = sandbox.observer.data(sandbox.root + path), sorted(sandbox.children(path))
    # Starting a process is the same for all kinds, and the most expensive part.
    with mock.patch.object(Supervisor, "run", return_value=Ended(0, False, False)):
        ran = call(sandbox, "--json", *line.replace(PATH, path).split())
    if kind in answers:
        code, text = answers[kind]
        assert (ran.code, text in ran.out + ran.err) == (code, True), (line, ran)
        return
    assert (ran.code, ran.out) == (65, ""), (line, ran)
    name, _, stored = kind.partition(":")
    named = f"--format {stored}" if stored and line.startswith("counter") else f"its kind is {name}"
    assert named in json.loads(ran.err)["error"]["message"], line
    assert (sandbox.observer.data(sandbox.root + path), sorted(sandbox.children(path))) == before, line


@pytest.mark.parametrize("kind", KINDS)
def test_a_command_answers_for_the_kind_or_refuses_it(sandbox: Sandbox, kind: str) -> None:
    with made(sandbox, kind, PATH):
        refused = {line: answers for line, answers in FINAL.items() if kind not in answers}
        for line, answers in (refused | TABLE).items():
            check(sandbox, kind, PATH, line, answers)
    for number, (line, answers) in enumerate(FINAL.items()):
        if answers.get(kind):
            with made(sandbox, kind, f"/it{number}"):
                check(sandbox, kind, f"/it{number}", line, answers)


def test_the_table_has_every_command_that_takes_a_path() -> None:
    listed = {line.split()[0] for line in call(None).err.splitlines() if line.startswith("  ")}
    assert listed == {line.split()[0] for line in TABLE | FINAL} | {"dev", "completions", "manual"}


def test_an_empty_node_can_become_anything(sandbox: Sandbox) -> None:
    sandbox.observer.create_all(sandbox.root + PATH)
    for line in ("inspect /it", "members /it", "limit /it", "counter /it add"):
        assert call(sandbox, *line.split()).code == 0, line


def test_a_held_lock_does_not_hide_the_counter_at_its_path(sandbox: Sandbox) -> None:
    with made(sandbox, "counter", PATH), made(sandbox, "mutex", PATH):
        assert call(sandbox, "counter", PATH) == (0, "12345679\n", "")
        assert "owner" in call(sandbox, "inspect", PATH).out


@pytest.mark.parametrize("command", ["inspect", "revoke", "members", "counter", "limit", "value"])
def test_an_unreadable_node_is_not_reported_as_unused(sandbox: Sandbox, command: str) -> None:
    assert call(sandbox, "--acl", "creator", "value", PATH, "set", "x", ZKCOORD_AUTH="digest:a:b").code == 0
    assert call(sandbox, *command.split(), PATH)[:2] == (77, "")
