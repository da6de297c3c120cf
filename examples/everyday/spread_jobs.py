"""Serves 200 jobs that each run once a minute, spread over its seconds. Ends at Ctrl-C. See docs/everyday.md."""

import asyncio
import os
import zlib
from functools import partial

import zkcoord
from zkcoord import aio


def spread_job(client: aio.Client, name: str) -> aio.Once:
    """Returns a job that is due once a minute, at a second that depends on its name."""
    second = zlib.crc32(name.encode()) % 60  # not hash(), which differs between processes
    path = zkcoord.key_path("/jobs/sync", name)
    return client.once(path, schedule=f"{second} * * * * *", tz="UTC", max_delay=5)


async def sync(name: str, guard: aio.Guard) -> None:
    """Stands for the work of one job."""
    print(name, guard.due, flush=True)


async def main() -> None:
    """Runs the example."""
    names = [f"tenant-{number}" for number in range(200)]
    async with aio.connect(os.environ.get("ZKCOORD_HOSTS", "localhost:2181")) as client:
        await asyncio.gather(*(spread_job(client, name).serve(partial(sync, name)) for name in names))


if __name__ == "__main__":
    asyncio.run(main())
