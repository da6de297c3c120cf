"""Only a turn that was granted can be entered, because ``with`` cannot skip its block."""

import dataclasses
import pickle
from contextlib import AsyncExitStack, ExitStack

import pytest
from conftest import Sandbox
from zkcoord import Client, aio

REFUSAL = r"cannot be entered.*if turn := job\.begin\(\)"


def test_neither_a_job_nor_a_skipped_turn_can_be_entered(client: Client) -> None:
    client.once("/done").run(lambda: None)
    for refused in (client.once("/due"), client.once("/done").begin()):
        with pytest.raises(TypeError, match=REFUSAL), refused:
            pytest.fail("the block ran")
        with pytest.raises(TypeError, match=REFUSAL):
            ExitStack().enter_context(refused)
    assert client.once("/due").status().by is None


async def test_nor_can_they_in_asyncio(sandbox: Sandbox) -> None:
    async with aio.connect(sandbox.hosts) as client:
        done = client.once("/done")
        await done.run(lambda: None)
        for refused in (client.once("/due"), await done.begin(), done.begin()):
            with pytest.raises(TypeError, match=REFUSAL):
                async with refused:
                    pytest.fail("the block ran")
        with pytest.raises(TypeError, match=REFUSAL):
            await AsyncExitStack().enter_async_context(done)


def test_a_skipped_turn_is_a_plain_value(client: Client) -> None:
    job = client.once("/job")
    job.run(lambda: None)
    turn = job.begin()
    assert list(dataclasses.asdict(turn)) == ["why", "by", "since", "guard"]
    assert pickle.loads(pickle.dumps(turn)) == turn == job.begin()
