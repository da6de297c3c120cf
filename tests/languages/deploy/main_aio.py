"""A worker with long batches, in asyncio. deploy.test.mjs describes it."""

import asyncio
import contextlib
import signal

from main import BATCH_MS, HOSTS, SHARDS, record
from zkcoord import aio


async def uninterrupted(step):
    task = asyncio.ensure_future(step)
    try:
        return await asyncio.shield(task)
    finally:
        while not task.done():
            with contextlib.suppress(asyncio.CancelledError):
                await asyncio.wait([task])
        task.result()  # raises the step's own error, even after a cancellation


async def main():
    async def work(shard, guard):
        async def batch():
            record("begin", shard, position)
            await asyncio.sleep(int(BATCH_MS) / 1000)
            record("end", shard, position)
            await guard.set_data(path, str(position).encode())

        path = f"/positions/{shard}"
        position = int((await client.value(path).get()).data)
        while guard.is_held:
            position += 1
            await uninterrupted(batch())

    async with aio.connect(HOSTS) as client:
        shards = client.shards("/shards", int(SHARDS))
        asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, shards.leave)
        print("ready", flush=True)
        await shards.run(work)


asyncio.run(main())
