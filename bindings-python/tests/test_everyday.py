"""The recipes of examples/everyday keep their invariants in several processes, through signals and a server restart."""

import os
import shlex
import signal
import subprocess
import sys
from collections import defaultdict
from collections.abc import Iterator
from pathlib import Path

import pytest
from conftest import FULL, TIMEOUT, Sandbox, eventually
from documents import ROOT
from zkcoord import Client
from zkcoord_testkit import Kit

pytestmark = [
    pytest.mark.slow,
    pytest.mark.skipif(sys.platform != "linux", reason="needs flock(1)"),
    pytest.mark.skipif(not (ROOT / "node_modules/zkcoord").exists(), reason="needs the build for Node"),
]

EXAMPLES = ROOT / "examples/everyday"
# The kernel's lock on a file shows if two use a device at once.
TRAIN = """#!/bin/sh
flock --nonblock --conflict-exit-code 99 "gpu-${2##*/}" sleep 0.2
[ $? = 99 ] && echo "overlap $1 $2" >>events || echo "$1 $2" >>events
"""
NODE = f"""
import {{ spawn }} from 'node:child_process'
import {{ once }} from 'node:events'
import {{ connect }} from '{ROOT}/bindings-node/dist/esm.mjs'
import {{ runOnAny }} from '{EXAMPLES}/pool.mjs'
const client = await connect(process.env.ZKCOORD_HOSTS, {{ sessionTimeout: 8_000, connectTimeout: 60_000 }})
const train = (path) => once(spawn('./train', ['node', path]), 'exit')
for (;;) await runOnAny(client, ['/gpus/0', '/gpus/1'], train, 60_000).catch(console.error)
"""
SHELL = f"""while :; do {shlex.quote(sys.executable)} -m zkcoord lock --session-timeout 8 --any /gpus/0 /gpus/1 \\
    -- sh -c 'exec ./train shell "$ZKCOORD_LOCK"'; done"""
WORKER = [sys.executable, str(Path(__file__).with_name("everyday_worker.py"))]
COMMANDS = {
    **{name: [*WORKER, name, "200" if FULL else "60"] for name in ("host-1", "host-2", "host-3")},
    "node": ["node", "--input-type=module", "--eval", NODE],
    "shell": ["sh", "-c", SHELL],
}


class Fleet:
    """The processes that use the recipes, and what they report."""

    def __init__(self, hosts: str, folder: Path) -> None:
        self._environment = {**os.environ, "ZKCOORD_HOSTS": hosts, "PYTHONPATH": str(EXAMPLES)}
        self._folder = folder
        (folder / "events").touch()
        (folder / "train").write_text(TRAIN)
        (folder / "train").chmod(0o755)
        self._processes = {name: self._start(name) for name in COMMANDS}

    def _start(self, name: str) -> "subprocess.Popen[bytes]":
        return subprocess.Popen(COMMANDS[name], cwd=self._folder, env=self._environment, process_group=0)

    def _stop(self, name: str, number: int) -> None:
        os.killpg(self._processes[name].pid, number)
        self._processes[name].wait(TIMEOUT)

    def replace(self, number: int, *names: str) -> set[int]:
        """Ends processes with a signal and starts them again. Returns their old ids."""
        ended = {self._processes[name].pid for name in names}
        for name in names:
            self._stop(name, number)
            self._processes[name] = self._start(name)
        return ended

    def close(self) -> None:
        for name in COMMANDS:
            self._stop(name, signal.SIGKILL)

    def events(self, *kinds: str) -> list[list[str]]:
        events = [line.split() for line in (self._folder / "events").read_text().split("\n")[:-1]]
        return [event for event in events if not kinds or event[0] in kinds]

    def await_progress(self) -> None:
        """Waits until every recipe has worked again, and every language has had a device."""
        before, kinds = len(self.events()), {"python", "node", "shell", "order", "down", "read", "job"}

        def missing() -> set[str]:
            return kinds - {event[0] for event in self.events()[before:]}

        assert eventually(lambda: not missing(), 3 * TIMEOUT), missing()


@pytest.fixture
def own_sandbox(kit: Kit) -> Iterator[Sandbox]:
    with kit.zookeeper() as zookeeper:
        yield Sandbox(zookeeper)


@pytest.mark.timeout(900)
def test_the_invariants_hold_through_signals_and_a_restart(own_sandbox: Sandbox, tmp_path: Path) -> None:
    fleet, zookeeper, ended = Fleet(own_sandbox.hosts, tmp_path), own_sandbox.zookeeper, set()
    try:
        fleet.await_progress()
        for round_ in range(6 if FULL else 1):
            for number, other in zip(
                (signal.SIGTERM, signal.SIGKILL), ("node", "shell")[:: (-1) ** round_], strict=True
            ):
                ended |= fleet.replace(number, f"host-{(number + round_) % 2 + 1}", other)
            fleet.await_progress()
            zookeeper.kill(0)
            zookeeper.start_node(0)
            zookeeper.wait_ready()
            fleet.await_progress()
    finally:
        fleet.close()

    assert fleet.events("overlap") == []
    assert {path for _, path in fleet.events("python", "node", "shell")} == {"/gpus/0", "/gpus/1"}

    orders = {(int(number) % 5 < 3, answer) for _, number, answer in fleet.events("order")}
    assert orders == {(True, "True"), (False, "False")}

    down = set()
    for kind, host in fleet.events("down", "up"):
        (down.add if kind == "down" else down.discard)(host)
        assert len(down) <= 1

    assert {exists for _, exists in fleet.events("read")} == {"True"}
    assert ["left", "False"] in fleet.events("left")

    runs, seconds = defaultdict(list), defaultdict(set)
    for _, name, due, started, pid in fleet.events("job"):
        assert float(started) > float(due) - 1
        runs[name, due].append(int(pid))
        seconds[name].add(float(due) % 60)
    assert all(len(own) == 1 for own in seconds.values())
    assert len(set.union(*seconds.values())) > 1
    # Only a run whose process has died may be repeated.
    assert all(set(pids[:-1]) <= ended for pids in runs.values())


def test_the_examples_run(sandbox: Sandbox, client: Client) -> None:
    def output(file: str, *arguments: str) -> str:
        command = ["node" if file.endswith(".mjs") else sys.executable, str(EXAMPLES / file), *arguments]
        environment = {**os.environ, "ZKCOORD_HOSTS": sandbox.hosts}
        return subprocess.check_output(command, env=environment, text=True, timeout=TIMEOUT)

    with client.mutex("/gpus/0"):
        assert output("pool.py") == output("pool.mjs") == "training on /gpus/1\n"
    assert output("order.py") == "ada-1 has an item\n" * 2 + "grace-1 has an item\nalan-1 is too late\n"
    assert output("shared_file.py") == "in use: weights\nstill there: False\n"
    for step, is_down in ("before", True), ("before", True), ("after", False):
        output("reboot.py", step, "rack-7")
        assert bool(client.value("/reboots/rack-7").get().data) == is_down
