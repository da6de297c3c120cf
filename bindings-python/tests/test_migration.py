"""Runs the service of docs/migration.md before and after its migration, as one fleet."""

import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest
import zkcoord
from conftest import SHORT_SESSION_TIMEOUT, TIMEOUT, Sandbox, eventually
from documents import blocks, noted
from kazoo.client import KazooClient
from kazoo.exceptions import NoNodeError
from zkcoord_testkit import Kit, ZooKeeper

# test_mixed_fencing.py runs the other blocks.
BEFORE, AFTER, EXITING_LEADER, LATCH = blocks("migration")[:4]
ORDERS = 30
# The functions that the page leaves to the reader. Creating a directory fails if another host is shipping too.
APPLICATION = """
os.chdir({folder!r})
# kazoo's election fails after stop(), and a daemon thread that prints during the exit can abort Python.
threading.excepthook = lambda _: None

def orders():
    input()
    yield from range({orders})
    print("shipped", flush=True)
    input()

def ship(order):
    os.mkdir("shipping")
    time.sleep(0.02)
    os.rmdir("shipping")

def send_reminders():
    open("{name}.led", "w").close()
    time.sleep(0.02)
"""


@pytest.fixture(scope="module")
def zookeeper(kit: Kit) -> Iterator[ZooKeeper]:
    """A server that deletes empty containers promptly."""
    with kit.zookeeper(java_options=["-Dznode.container.checkIntervalMs=200"]) as zookeeper:
        yield zookeeper


@pytest.mark.parametrize("programs", [(BEFORE, AFTER), (AFTER, BEFORE)], ids=["kazoo leads", "zkcoord leads"])
def test_a_mixed_fleet_has_one_holder_one_leader_and_one_count(
    sandbox: Sandbox, tmp_path: Path, programs: tuple[str, str]
) -> None:
    # Step 1 of the rollout.
    sandbox.observer.create_all(f"{sandbox.root}/locks/stock")
    fleet: list[subprocess.Popen[str]] = []
    for name, program in zip(("first", "second"), programs, strict=True):
        application = APPLICATION.format(folder=str(tmp_path), orders=ORDERS, name=name)
        fleet.append(sandbox.run_python(application + noted(program)))
        sandbox.await_children("/leader", len(fleet))
    for host in fleet:
        print(file=host.stdin, flush=True)
    for host in fleet:
        assert host.stdout
        assert host.stdout.readline() == "shipped\n", host.communicate(timeout=TIMEOUT)
    assert sandbox.client().counter("/counters/shipped", format="text").get() == 2 * ORDERS

    assert not (tmp_path / "second.led").exists()
    for name, host in zip(("first", "second"), fleet, strict=True):
        assert eventually((tmp_path / f"{name}.led").exists)
        _, errors = host.communicate("\n", timeout=TIMEOUT)
        assert host.returncode == 0, errors


def test_a_ported_leader_ends_its_threads_after_a_loss(sandbox: Sandbox) -> None:
    work = "def send_reminders_forever():\n    print('leading', flush=True)\n    threading.Event().wait()\n"
    leader = sandbox.run_python(work + noted(EXITING_LEADER))
    assert leader.stdout
    assert leader.stdout.readline() == "leading\n"
    sandbox.expire_holder("/leader")
    assert leader.stdout.readline() == "", "it leads again, and its first thread still runs"
    assert leader.wait(TIMEOUT) == 0


@pytest.mark.unix("a shell")
def test_the_command_keeps_the_directory_of_a_kazoo_lock(sandbox: Sandbox) -> None:
    (command,) = blocks("migration", "sh")
    command = noted(command).replace("zk1:2181", sandbox.hosts).replace("python3", sys.executable)
    subprocess.run(["sh", "-c", command], check=True, timeout=TIMEOUT)
    kazoo = KazooClient(sandbox.hosts, timeout=TIMEOUT)
    kazoo.start(TIMEOUT)
    try:
        prepared, unprepared = kazoo.Lock("/locks/stock"), kazoo.Lock("/locks/other")
        for lock in (prepared, unprepared):
            with sandbox.client().mutex(lock.path, scheme="kazoo"):
                assert not lock.acquire(blocking=False)
        assert eventually(lambda: not kazoo.exists(unprepared.path))
        with pytest.raises(NoNodeError):
            unprepared.acquire()
        assert prepared.acquire(timeout=TIMEOUT)
    finally:
        kazoo.stop()
        kazoo.close()


@pytest.mark.slow
def test_a_ported_latch_leads_again_after_a_restart_and_an_expiry(kit):
    with (
        kit.zookeeper() as server,
        zkcoord.connect(server.hosts, session_timeout=SHORT_SESSION_TIMEOUT) as client,
    ):
        reminders = []

        def await_leadership(leads):
            assert eventually(lambda: names["election"].is_leader == leads)

        def ticks():
            await_leadership(True)
            yield "first"
            server.kill(0)
            await_leadership(False)
            yield "outage"
            server.start_node(0)
            await_leadership(True)
            yield "restarted"
            node = names["election"].leader().node
            server.expire(client.session_id)
            assert eventually(lambda: (leader := names["election"].leader()) and leader.node != node)
            await_leadership(True)
            yield "expired"

        names = {"client": client, "ticks": ticks, "send_reminders": lambda: reminders.append(names["tick"])}
        exec(noted(LATCH), names)
        assert reminders == ["first", "restarted", "expired"]
        assert eventually(lambda: names["election"].leader() is None)
