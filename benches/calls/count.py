"""Prints how many functions of the package and its native module each operation calls. See README.md."""

import asyncio
import os
import sys
from collections.abc import Awaitable, Callable, Iterator
from contextlib import contextmanager
from types import FrameType

import zkcoord
import zkcoord.aio

HOSTS = os.environ["ZKCOORD_HOSTS"]
PACKAGE = os.path.dirname(zkcoord.__file__)
# Some repetitions renew a lease, fetch permits or end a time slice, so the cheapest counts.
REPETITIONS = 30


@contextmanager
def counting(counts: list[int]) -> Iterator[None]:
    """Appends the number of calls that the package makes or gets inside the block."""
    calls = 0

    def note(frame: FrameType, event: str, function: object) -> None:
        nonlocal calls
        is_native = event == "c_call" and "zkcoord" in repr(function)
        calls += is_native or (event == "call" and frame.f_code.co_filename.startswith(PACKAGE))

    sys.setprofile(note)
    try:
        yield
    finally:
        sys.setprofile(None)
    counts.append(calls)


def blocking(client: zkcoord.Client) -> None:
    """Prints the counts of the blocking API."""
    mutex, counter = client.mutex("/python/lock", linger=60), client.counter("/python/add")
    limiter = client.rate_limiter("/python/grant", permits=1_000_000, per=1)

    def lock() -> None:
        with mutex:
            pass

    operations: dict[str, Callable[[], object]] = {
        "lock": lock,
        "add": counter.increment,
        "grant": limiter.check,
    }
    for name, operation in operations.items():
        counts: list[int] = []
        for _ in range(REPETITIONS):
            with counting(counts):
                operation()
        print("python", name, min(counts))


async def in_loop() -> None:
    """Prints the counts of asyncio."""
    async with zkcoord.aio.connect(HOSTS) as client:
        mutex, counter = client.mutex("/asyncio/lock", linger=60), client.counter("/asyncio/add")
        limiter = client.rate_limiter("/asyncio/grant", permits=1_000_000, per=1)

        async def lock() -> None:
            async with mutex:
                pass

        operations: dict[str, Callable[[], Awaitable[object]]] = {
            "lock": lock,
            "add": counter.increment,
            "grant": limiter.check,
        }
        for name, operation in operations.items():
            counts: list[int] = []
            for _ in range(REPETITIONS):
                await asyncio.sleep(0.002)  # begins a new time slice
                with counting(counts):
                    await operation()
            print("asyncio", name, min(counts))


with zkcoord.connect(HOSTS) as connected:
    blocking(connected)
asyncio.run(in_loop())
