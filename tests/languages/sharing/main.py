"""Deposits by work that shares a thread. ../sharing.test.mjs describes the output."""

import asyncio
import sys
import time
import warnings
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from contextvars import copy_context

import zkcoord
from zkcoord import aio

DEPOSITS, WORK, TIMEOUT = 4, 0.2, 60
LOCKS = {
    "mutex": lambda client, path: client.mutex(path),
    "write": lambda client, path: client.rw_lock(path).write,
    "semaphore": lambda client, path: client.semaphore(path, permits=1),
    "multi": lambda client, path: client.multi_mutex([path, f"{path}-2"]),
    "reentrant": lambda client, path: client.reentrant_mutex(path),
}


class Account:
    balance = deposits = 0

    def deposit(self):
        before = self.balance
        time.sleep(WORK)
        self.balance, self.deposits = before + 1, self.deposits + 1

    async def deposit_async(self):
        await asyncio.to_thread(self.deposit)


async def requests(request):
    """Starts overlapping requests. Those whose acquire fails make no deposit."""
    tasks = []
    for _ in range(DEPOSITS):
        tasks.append(asyncio.create_task(request()))
        await asyncio.sleep(WORK / 4)
    for outcome in await asyncio.gather(*tasks, return_exceptions=True):
        assert outcome is None or isinstance(outcome, (zkcoord.WouldDeadlock, zkcoord.AcquireTimeout)), (
            outcome
        )


async def dispatcher(lock, _, account):
    def work(guard):
        with guard:
            account.deposit()

    with ThreadPoolExecutor(DEPOSITS) as pool:
        for _ in range(DEPOSITS):
            pool.submit(work, lock.acquire(timeout=TIMEOUT))


async def asyncio_dispatcher(_, lock, account):
    async def work(guard):
        async with guard:
            await account.deposit_async()

    async with asyncio.TaskGroup() as tasks:
        for _ in range(DEPOSITS):
            tasks.create_task(work(await lock.acquire(timeout=TIMEOUT)))


async def thread_pool(lock, _, account):
    async def request():
        guard = await asyncio.wrap_future(pool.submit(lock.acquire, timeout=TIMEOUT))
        await account.deposit_async()
        try:
            guard.release()
        except zkcoord.InvalidArgument:
            # A reentrant mutex reports here that two requests have shared it.
            assert isinstance(lock, zkcoord.ReentrantMutex)

    with ThreadPoolExecutor(1) as pool:
        await requests(request)


async def dependency(lock, _, account):
    """Enters each block on the same pool thread, in the request's context, as FastAPI does."""

    async def request():
        with ExitStack() as stack:
            enter = lambda: stack.enter_context(lock.acquire(timeout=TIMEOUT))  # noqa: E731
            await asyncio.wrap_future(pool.submit(copy_context().run, enter))
            await account.deposit_async()

    with ThreadPoolExecutor(1) as pool:
        await requests(request)


async def blocking_coroutines(lock, _, account):
    async def request():
        with lock.acquire(timeout=1):
            await account.deposit_async()

    await asyncio.gather(*(request() for _ in range(2)), return_exceptions=True)


async def coroutines(_, lock, account):
    async def request():
        async with lock.acquire(timeout=TIMEOUT):
            await account.deposit_async()

    await requests(request)


WAYS = {
    "dispatcher": dispatcher,
    "asyncio dispatcher": asyncio_dispatcher,
    "thread pool": thread_pool,
    "FastAPI dependency": dependency,
    "blocking coroutines": blocking_coroutines,
    "coroutines": coroutines,
}


async def main(hosts):
    with zkcoord.connect(hosts) as blocking:
        async with aio.connect(hosts) as client:
            for name, way in WAYS.items():
                for kind, make in LOCKS.items():
                    path, account = f"/python/{way.__name__}/{kind}", Account()
                    await way(make(blocking, path), make(client, path), account)
                    print(name, kind, account.deposits, account.balance, sep=",")


warnings.simplefilter("ignore", RuntimeWarning)
asyncio.run(main(sys.argv[1]))
