"""Works on whichever of two GPUs is free first. See docs/everyday.md."""

import asyncio
import os
from collections.abc import Awaitable, Callable

from zkcoord import aio


async def run_on_any(
    client: aio.Client, paths: list[str], work: Callable[[str], Awaitable[None]], timeout: float
) -> None:
    """Calls ``work`` with the first of the paths that is free, and holds its mutex meanwhile."""

    async def claim(path: str) -> None:
        async with client.mutex(path).acquire(timeout) as guard, guard.cancel_on_loss():
            for other in claims - {asyncio.current_task()}:
                other.cancel()  # leaves that queue, or releases that lock
            await work(path)

    async with asyncio.TaskGroup() as tasks:
        claims = {tasks.create_task(claim(path)) for path in paths}


async def train(path: str) -> None:
    """Stands for the work on one GPU."""
    print("training on", path)


async def main() -> None:
    """Runs the example."""
    async with aio.connect(os.environ.get("ZKCOORD_HOSTS", "localhost:2181")) as client:
        await run_on_any(client, ["/gpus/0", "/gpus/1"], train, timeout=3600)


if __name__ == "__main__":
    asyncio.run(main())
