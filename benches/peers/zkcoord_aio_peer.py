"""zkcoord's asyncio classes as a contestant."""

import asyncio
import sys
import time

from contestant import score
from zkcoord import aio

TIMEOUT = 60
# For each verb the limiter's permits and period, and the decision that counts.
CHECKS = {
    "service-check": (100_000, 86_400, True),
    "service-refuse": (1, 86_400, False),
    "service-local": (1_000_000, 1, True),
}


async def laps(client: aio.Client, verb: str, seconds: float, path: str, number: int) -> list[float]:
    """Repeats the operation and returns the time of each, in seconds."""
    mutex, counter = client.mutex(path), client.counter(path)
    key = path if verb == "service-local" else f"{path}/{number}"
    times = []
    start = time.perf_counter()
    end = start + seconds
    while start < end:
        if verb == "add":
            await counter.increment()
        elif verb == "lock":
            await (await mutex.acquire()).release()
        elif verb == "service-lock":
            async with client.mutex(key).acquire(timeout=TIMEOUT):
                pass
        elif verb == "service-add":
            await client.counter(key).add(1, timeout=TIMEOUT)
        else:
            permits, per, expected = CHECKS[verb]
            decision = await client.rate_limiter(key, permits=permits, per=per).check(timeout=TIMEOUT)
            if decision.allowed != expected:
                continue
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
            members = (laps(client, verb, float(seconds), path, number) for number in range(int(crew)))
            done = await asyncio.gather(*members)
            print(score(done, time.perf_counter() - start), flush=True)


if __name__ == "__main__":
    asyncio.run(main())
