"""An event loop that cannot watch a pipe, like the default one of Windows."""

import asyncio
import gc
import threading

from conftest import TIMEOUT, Sandbox
from zkcoord import aio


class Loop(asyncio.SelectorEventLoop):
    def add_reader(self, *_: object) -> None:
        raise NotImplementedError


def test_calls_complete_and_no_thread_outlives_the_loop(sandbox: Sandbox) -> None:
    async def count() -> list[int]:
        async with aio.connect(sandbox.hosts) as client, client.mutex("/lock"):
            gc.collect()
            return await asyncio.gather(*(client.counter("/n").increment() for _ in range(300)))

    before = set(threading.enumerate())
    with asyncio.Runner(loop_factory=Loop) as runner:
        assert sorted(runner.run(count())) == list(range(1, 301))
        (thread,) = (each for each in set(threading.enumerate()) - before if each.name == "zkcoord-aio")
    gc.collect()
    thread.join(TIMEOUT)
    assert not thread.is_alive()
