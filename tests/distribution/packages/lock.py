"""Takes a lock through the installed package, over TLS if ZKCOORD_TLS_HOSTS is set."""

import asyncio
import os

import zkcoord
from zkcoord import aio

secure = os.environ.get("ZKCOORD_TLS_HOSTS")
hosts = secure or os.environ["ZKCOORD_HOSTS"]
files = {name: os.environ.get(f"ZKCOORD_TLS_{name.upper()}") for name in ("ca", "cert", "key")}
tls = zkcoord.Tls(**files) if secure else None


async def in_asyncio() -> None:
    async with (
        aio.connect(hosts, tls=tls) as client,
        client.mutex("/packages/lock").acquire(timeout=60) as guard,
    ):
        guard.check()


with zkcoord.connect(hosts, tls=tls) as client, client.mutex("/packages/lock").acquire(timeout=60) as guard:
    print(f"Python: token {guard.token}{', over TLS' if secure else ''}")
with asyncio.Runner(loop_factory=asyncio.SelectorEventLoop) as runner:
    runner.run(in_asyncio())
