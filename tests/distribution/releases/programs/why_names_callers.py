"""A program takes a mutex through a wrapper, and another under `asyncio.wait_for`.

`zkcoord why` must name the line of each acquire, and that of the wrapper's caller.
"""

import asyncio
import os
import re
import subprocess
import sys
import uuid

import zkcoord
from zkcoord import aio

hosts, path = os.environ["ZKCOORD_HOSTS"], f"/why-names-callers-{uuid.uuid4()}"


def expect_functions(*names: str) -> None:
    command = [sys.executable, "-m", "zkcoord", "why", path]
    for _ in range(5):  # on a loaded machine, the holder's answer may come too late
        report = subprocess.run(command, capture_output=True, text=True, check=False).stdout
        if found := re.findall(r"why_names_callers\.py:\d+ in (\S+)", report):
            break
    assert tuple(found[: len(names)]) == names, report


def take(client: zkcoord.Client) -> zkcoord.Guard:
    return client.mutex(path).acquire(timeout=10)


def transfer() -> None:
    with zkcoord.connect(hosts) as client, take(client):
        expect_functions("take", "transfer")


async def refund() -> None:
    async with aio.connect(hosts) as client, await asyncio.wait_for(client.mutex(path).acquire(), 10):
        await asyncio.to_thread(expect_functions, "refund")


transfer()
asyncio.run(refund())
