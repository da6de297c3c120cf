"""A client's waiters need more than half of its budget of nodes, and some are cancelled. All others must get their
locks, and those of the mutex in the order of their calls."""

import asyncio
import os
import uuid

import zkcoord.aio

ROOT = f"/waiters-{uuid.uuid4().hex}"
WAITERS = 55


async def main():
    async with await zkcoord.aio.connect(os.environ["ZKCOORD_HOSTS"], max_ephemeral_bytes=40_000) as client:
        mutex, rw_lock = client.mutex(f"{ROOT}/mutex"), client.rw_lock(f"{ROOT}/rw")
        semaphore, pair = client.semaphore(f"{ROOT}/pool", 1), client.multi_mutex([f"{ROOT}/a", f"{ROOT}/b"])
        blockers = [await lock.acquire() for lock in (mutex, rw_lock.write, semaphore, pair)]
        served = {lock: [] for lock in (mutex, rw_lock.read, semaphore, pair)}

        async def use(lock, number):
            async with await lock.acquire():
                served[lock].append(number)

        tasks = {(lock, n): asyncio.create_task(use(lock, n)) for n in range(WAITERS) for lock in served}
        while len(await mutex.inspect()) < 3:
            await asyncio.sleep(0.01)
        for (_, number), task in tasks.items():
            if number % 5 == 0:
                task.cancel()
        for guard in blockers:
            await guard.release()
        await asyncio.gather(*(task for (_, number), task in tasks.items() if number % 5))
        expected = [number for number in range(WAITERS) if number % 5]
        assert served[mutex] == expected, served[mutex]
        assert all(sorted(numbers) == expected for numbers in served.values())


asyncio.run(asyncio.wait_for(main(), 25))
