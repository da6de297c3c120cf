import asyncio
from typing import Any

import pytest
import zkcoord
from conftest import TIMEOUT, Sandbox, eventually
from zkcoord import Client, SweepReport, aio


def test_the_options_arrive(client: Client) -> None:
    client.once("/jobs", key="a").run(dict)
    assert client.sweep("/").deleted == 0
    assert client.sweep("/", once_older_than=3600).deleted == 0
    seen: list[SweepReport] = []
    assert eventually(lambda: client.sweep("/", dry_run=True, once_older_than=0).once_keys == 1)
    report = client.sweep("/jobs", once_older_than=0, on_progress=seen.append, timeout=TIMEOUT)
    assert report == SweepReport(False, report.examined, 1, 0, 0, 0, 1, 0, 0, 0, 0)
    assert eventually(lambda: bool(seen))
    assert 0 < seen[0].examined <= report.examined


def test_empty_directories_are_deleted_on_request(client: Client) -> None:
    with client.mutex("/lock") as guard:
        guard.create("/free", b"")
        guard.create("/free/child", b"")
        guard.delete("/free/child")
        assert client.sweep("/").deleted == 0
        assert client.sweep("/", empty_directories=True).directories == 1


async def test_a_sweep_is_awaited(sandbox: Sandbox) -> None:
    async with aio.connect(sandbox.hosts) as client:
        await client.counter("/runs").add(1)
        seen: asyncio.Queue[SweepReport] = asyncio.Queue()
        report = await client.sweep("/", dry_run=True, on_progress=seen.put_nowait)
        assert (report.dry_run, report.deleted) == (True, 0)
        assert (await asyncio.wait_for(seen.get(), TIMEOUT)).dry_run


@pytest.mark.parametrize(
    "given", [{"dry_run": "no"}, {"once_older_than": -1}, {"empty_directories": 1}, {"on_progress": 1}]
)
def test_a_bad_option_is_refused(client: Client, given: dict[str, Any]) -> None:
    with pytest.raises(zkcoord.InvalidArgument, match=next(iter(given))):
        client.sweep("/", **given)
