"""zkcoord's asyncio classes as a contestant."""

import asyncio
import sys
import time

from contestant import score
from zkcoord import aio


async def laps(client: aio.Client, verb: str, seconds: float, path: str) -> list[float]:
    """Repeats the operation and returns the time of each, in seconds."""
    mutex, counter = client.mutex(path), client.counter(path)
    times = []
    start = time.perf_counter()
    end = start + seconds
    while start < end:
        if verb == "add":
            await counter.increment()
        else:
            await (await mutex.acquire()).release()
        times.append(time.perf_counter() - start)
        start = time.perf_counter()
    return times


async def main() -> None:
    """Serves the harness until stdin closes."""
    async with aio.connect(sys.argv[1]) as client:
        print("ready", flush=True)
        while line := await asyncio.to_thread(sys.stdin.readline):
            _, verb, crew, seconds, path = line.split()
            start = time.perf_counter()
            done = await asyncio.gather(*(laps(client, verb, float(seconds), path) for _ in range(int(crew))))
            print(score(done, time.perf_counter() - start), flush=True)


if __name__ == "__main__":
    asyncio.run(main())
