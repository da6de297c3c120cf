"""The mailbox of ``zkcoord why`` is no part of the lock in whose directory it is."""

from collections.abc import Iterator

import pytest
from conftest import TIMEOUT, Background, Sandbox
from kazoo.client import KazooClient
from zkcoord import Client
from zkcoord_command import call

MAILBOX = "_zkcoord-why-0000000000-lock-999999999"


@pytest.fixture
def asker(sandbox: Sandbox) -> Iterator[KazooClient]:
    kazoo = KazooClient(sandbox.hosts, timeout=TIMEOUT)
    kazoo.start(TIMEOUT)
    yield kazoo
    kazoo.stop()
    kazoo.close()


def reports(sandbox: Sandbox, client: Client, path: str) -> list[object]:
    checks = call(sandbox, "doctor", "--json", path).json()["checks"]
    metrics = call(sandbox, "metrics", path).out.splitlines()
    return [
        call(sandbox, "inspect", path),
        call(sandbox, "ls", "-r", "/"),
        call(sandbox, "ls", "/"),
        client.identify(path),
        [check for check in checks if "queue" in check.values()],
        [line for line in metrics if line.startswith(("zkcoord_object_holders", "zkcoord_object_waiters"))],
    ]


@pytest.mark.slow
@pytest.mark.parametrize("path", ["/mutex", "/semaphore", "/curator", "/free"])
def test_no_report_changes(sandbox: Sandbox, client: Client, asker: KazooClient, path: str) -> None:
    # Beside a contender of Curator, any other child gets a warning.
    contender = "/curator/_c_0b7c1f3e-52a4-4c1d-9a57-3f1e6d2c8b90-lock-0000000000"
    asker.create(contender, b"java", ephemeral=True, makepath=True)
    asker.delete(asker.create("/free/lock-", sequence=True, makepath=True))
    with client.mutex("/mutex"), client.semaphore("/semaphore", 2):
        sandbox.await_children("/semaphore/locks", 0)
        before = reports(sandbox, client, path)
        asker.create(f"{path}/{MAILBOX}", b"an answer", ephemeral=True)
        assert reports(sandbox, client, path) == before
        assert client.sweep(path, empty_directories=True).refused == 0
        assert MAILBOX in sandbox.children(path)


def test_no_caller_waits_for_it(sandbox: Sandbox, client: Client, asker: KazooClient) -> None:
    for path in ("/mutex", "/semaphore"):
        asker.create(f"{path}/{MAILBOX}", ephemeral=True, makepath=True)
    with client.mutex("/mutex").acquire(timeout=TIMEOUT):
        waiter = Background(lambda: sandbox.client().mutex("/mutex").acquire(timeout=TIMEOUT).release())
        sandbox.await_children("/mutex", 3)
    waiter.finish()
    sandbox.client().semaphore("/semaphore", 1).acquire(timeout=TIMEOUT).release()


def test_it_does_not_keep_a_job_running(sandbox: Sandbox, client: Client, asker: KazooClient) -> None:
    job = client.once("/job")
    job.run(lambda: None)
    # What a process leaves that dies during the run.
    with sandbox.client().once("/running").begin():
        asker.set("/job/record", asker.get("/running/record")[0])
    asker.create(f"/job/lock/{MAILBOX}", ephemeral=True, makepath=True)
    assert not job.status().running


def test_a_question_uses_one_sequence_number(sandbox: Sandbox, client: Client, asker: KazooClient) -> None:
    """The alert for a stuck mutex takes three."""
    with client.mutex("/a"):
        asker.delete(asker.create(f"/a/{MAILBOX}", ephemeral=True))
        out = call(sandbox, "metrics", "/a").out
    assert 'zkcoord_object_sequence_numbers_used{kind="mutex",path="/a"} 2\n' in out
