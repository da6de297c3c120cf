"""A worker of the service with asyncio. ../service.test.mjs describes it."""

import asyncio
import signal
import time
from contextlib import suppress

import zkcoord
from main import GRACE, HOSTS, SESSION, STEP, process_batch, record, working_on
from zkcoord import aio


async def uninterrupted(coroutine):
    """Delays a cancellation until the coroutine has finished."""
    task = asyncio.create_task(coroutine)
    try:
        await asyncio.shield(task)
    finally:
        while not task.done():
            with suppress(asyncio.CancelledError):
                await asyncio.wait([task])
        task.result()


async def until_closed(run):
    with suppress(zkcoord.ClosedError):
        await run


async def main():
    async def consume(subject, guard):
        async def step():
            process_batch(subject, number)
            await asyncio.sleep(STEP)
            await guard.set_data(checkpoint, str(number).encode())

        with working_on(subject):
            checkpoint = f"/checkpoints/{subject}"
            number = int((await client.value(checkpoint).get()).data)
            while guard.is_held:
                number += 1
                await uninterrupted(step())

    async def run_jobs():
        async def job():
            with working_on(key):
                process_batch(key, 1)
                await asyncio.sleep(STEP)

        while True:
            key = f"job-{int(time.time())}"
            await client.once("/jobs", key=key).run(job, timeout=60)
            await asyncio.sleep(0.25)

    stop = asyncio.Event()
    asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, stop.set)
    # The client is closed first, which ends the tasks of the group.
    async with (
        asyncio.TaskGroup() as tasks,
        aio.connect(HOSTS, session_timeout=SESSION, grace_period=GRACE) as client,
    ):
        record("session", client.session_id)
        print("ready", flush=True)
        for run in (
            client.shards("/shards", 64).run(consume, on_error=lambda shard, _: record("error", shard)),
            client.election("/leader").run(lambda guard: consume("leader", guard)),
            run_jobs(),
        ):
            tasks.create_task(until_closed(run))
        await stop.wait()
    record("losses", client.metrics().value("zkcoord.lock.losses"))


if __name__ == "__main__":
    asyncio.run(main())
