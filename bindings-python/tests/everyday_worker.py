"""Uses all recipes of examples/everyday until it is killed. Its arguments are a name and a number of jobs.

It appends what happens to the file ``events`` of the current folder.
"""

import asyncio
import itertools
import os
import sys
import threading
import time
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from pathlib import Path

import zkcoord
from order import order
from pool import run_on_any
from reboot import after_boot, before_reboot
from shared_file import using
from spread_jobs import spread_job
from zkcoord import aio

NAME, JOBS = sys.argv[1], int(sys.argv[2])
client = zkcoord.connect(os.environ["ZKCOORD_HOSTS"], session_timeout=8, connect_timeout=60)


def note(*words: object) -> None:
    with open("events", "a") as events:
        events.write(" ".join(map(str, words)) + "\n")


def retried(call: Callable[[], object]) -> object:
    while True:
        with suppress(zkcoord.ZkcoordError):
            return call()
        time.sleep(0.1)


def buy() -> None:
    # All workers send the same orders, five for each sale of three items.
    for number in itertools.count():
        sale = client.value(f"/sales/{number // 5}")
        note("order", number, retried(partial(order, sale, 3, f"key-{number}")))
        time.sleep(0.1)


def reboot() -> None:
    rack = client.value("/reboots/rack")
    while True:
        note("up", NAME)
        retried(partial(after_boot, rack, NAME.encode()))
        time.sleep(0.3)
        retried(partial(before_reboot, rack, NAME.encode()))
        note("down", NAME)
        time.sleep(0.2)


def read() -> None:
    file = Path("model")
    while True:
        with suppress(zkcoord.ZkcoordError), using(client.rw_lock("/files/model"), file):
            time.sleep(0.05)
            note("read", file.exists())
        note("left", file.exists())
        time.sleep(0.1)


async def train(path: str) -> None:
    await (await asyncio.create_subprocess_exec("./train", "python", path)).wait()


async def sync(name: str, guard: aio.Guard) -> None:
    assert guard.due is not None
    note("job", name, guard.due.timestamp(), time.time(), os.getpid())


async def use_pool(client: aio.Client) -> None:
    while True:
        try:
            await run_on_any(client, ["/gpus/0", "/gpus/1"], train, timeout=60)
        except* zkcoord.ZkcoordError:
            await asyncio.sleep(0.1)


async def main() -> None:
    for loop in (buy, reboot, read):
        threading.Thread(target=loop, daemon=True).start()
    async with aio.connect(os.environ["ZKCOORD_HOSTS"], session_timeout=8, connect_timeout=60) as client:
        jobs = (spread_job(client, name).serve(partial(sync, name)) for name in map(str, range(JOBS)))
        await asyncio.gather(use_pool(client), *jobs)


asyncio.run(main())
