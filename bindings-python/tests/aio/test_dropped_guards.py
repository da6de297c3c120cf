"""Garbage collection keeps the lock of a guard that a task has received and never entered, and of no other."""

import asyncio
import gc
from collections.abc import Callable
from typing import Any

import pytest
import zkcoord
from conftest import TIMEOUT, Sandbox
from opentelemetry.sdk.trace import TracerProvider
from zkcoord import aio
from zkcoord.aio import _bridge
from zkcoord.opentelemetry import instrument

from .conftest import await_children

KEPT = "was never released, so the lock stays held until the client closes"
LOCKS: dict[str, Callable[[Any], Any]] = {
    "mutex": lambda client: client.mutex("/lock"),
    "reentrant": lambda client: client.reentrant_mutex("/lock"),
    "semaphore": lambda client: client.semaphore("/lock", 1),
    "multi": lambda client: client.multi_mutex(["/lock", "/other"]),
}


@pytest.fixture(params=["plain", "traced"])
def holder(request: pytest.FixtureRequest, client: aio.Client) -> aio.Client:
    if request.param == "traced":
        instrument(client, tracer_provider=TracerProvider())
    return client


@pytest.mark.parametrize("method", ["acquire", "try_acquire"])
@pytest.mark.parametrize("kind", LOCKS)
async def test_a_dropped_guard_keeps_its_lock_until_the_client_closes(
    sandbox: Sandbox, holder: aio.Client, kind: str, method: str
) -> None:
    rival = LOCKS[kind](sandbox.client())
    with pytest.warns(RuntimeWarning, match=KEPT):
        await getattr(LOCKS[kind](holder), method)()
    with pytest.raises(zkcoord.AcquireTimeout):
        rival.acquire(timeout=0.1)
    await holder.close()
    rival.acquire(timeout=TIMEOUT).release()


@pytest.mark.parametrize("method", ["acquire", "try_acquire"])
@pytest.mark.parametrize("kind", LOCKS)
async def test_the_result_of_a_task_that_only_acquires_is_released(
    sandbox: Sandbox, holder: aio.Client, kind: str, method: str
) -> None:
    with pytest.warns(RuntimeWarning, match="is not kept, so the lock is released"):
        await asyncio.wait([asyncio.create_task(getattr(LOCKS[kind](holder), method)())])
        await asyncio.sleep(0)
    LOCKS[kind](sandbox.client()).acquire(timeout=TIMEOUT).release()


async def test_a_dropped_turn_keeps_other_clients_from_running_the_job(
    sandbox: Sandbox, client: aio.Client
) -> None:
    with pytest.warns(RuntimeWarning, match=KEPT):
        await client.once("/job").begin(TIMEOUT)
    assert sandbox.client().once("/job").begin(timeout=0.2).why == "running"


@pytest.mark.parametrize("refers_to_guard", [False, True])
async def test_a_dropped_guard_keeps_its_listeners(
    sandbox: Sandbox, client: aio.Client, refers_to_guard: bool
) -> None:
    revoked, lost = asyncio.Event(), asyncio.Event()
    guard = await client.mutex("/lock").acquire()
    node = guard.node
    guard.on_revoke(revoked.set)
    guard.on_lost(lambda _=refers_to_guard and guard: lost.set())
    with pytest.warns(RuntimeWarning, match=KEPT) as warned:
        del guard
        gc.collect()
    warned.clear()
    gc.collect()
    async with asyncio.timeout(TIMEOUT):
        assert await client.request_revoke(node)
        await revoked.wait()
        sandbox.observer.delete(sandbox.root + node)
        await lost.wait()


async def test_a_guard_whose_block_is_abandoned_is_released_and_stops_listening(
    sandbox: Sandbox, client: aio.Client
) -> None:
    guard = await client.mutex("/lock").acquire().__aenter__()
    guard.on_lost(print)
    with pytest.warns(RuntimeWarning, match="is not kept, so the lock is released"):
        del guard
    await await_children(sandbox, "/lock", 0)
    assert not _bridge._loop_completions()._waiting
