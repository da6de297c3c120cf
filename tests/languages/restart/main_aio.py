"""A holder in asyncio that takes one long step. ../restart.test.mjs describes it."""

import asyncio
import logging
import sys

from zkcoord import aio

logging.getLogger("zkcoord").setLevel(logging.ERROR)  # warnings about the outage are expected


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
        if sys.argv[3:]:
            guard.check()


asyncio.run(main())
