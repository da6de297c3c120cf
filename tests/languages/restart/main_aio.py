"""A holder in asyncio that never looks at its guard. ../README.md describes it."""

import asyncio
import sys

from zkcoord import aio


async def main() -> None:
    async with (
        aio.connect(sys.argv[1]) as client,
        client.mutex(sys.argv[2]).acquire() as guard,
    ):
        # A block that has ended no longer listens.
        async with guard.cancel_on_loss():
            pass
        print("locked", flush=True)
        await asyncio.to_thread(sys.stdin.read)


asyncio.run(main())
