"""Requests share a mutex, and a third of them are cancelled at every stage of their wait.

The others must hold it one at a time and keep their context variables, and the mutex must be free afterwards.
"""

import asyncio
import os
import uuid
from contextvars import ContextVar

from zkcoord import aio

REQUESTS = 90
request: ContextVar[int] = ContextVar("request")
inside: set[int] = set()


async def handle(mutex: aio.Mutex, number: int) -> int:
    request.set(number)
    async with mutex:
        assert not inside, f"{number} entered beside {inside}"
        inside.add(number)
        try:
            await asyncio.sleep(0.001)
            assert request.get() == number
        finally:
            inside.remove(number)
    return request.get()


async def main() -> None:
    async with aio.connect(os.environ["ZKCOORD_HOSTS"]) as client:
        mutex = client.mutex(f"/cancelled-requests-{uuid.uuid4()}")
        tasks = [asyncio.create_task(handle(mutex, number)) for number in range(REQUESTS)]
        for number in range(0, REQUESTS, 3):
            if number:
                await asyncio.wait([tasks[number - 1]])
            await asyncio.sleep(number % 4 / 1000)
            tasks[number].cancel()
        for number, outcome in enumerate(await asyncio.gather(*tasks, return_exceptions=True)):
            is_cancelled = number % 3 == 0 and isinstance(outcome, asyncio.CancelledError)
            assert is_cancelled or outcome == number, outcome
        async with mutex.acquire(timeout=10):
            pass


asyncio.run(main())
