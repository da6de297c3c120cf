"""zkcoord's Python package as a contestant."""

import itertools
import sys

import zkcoord
from contestant import Operation, serve

client = zkcoord.connect(sys.argv[1])
paths = itertools.count()


def operation_of(verb: str, path: str, number: int) -> Operation:
    """Returns an operation that adds to a counter, takes a limiter's permit, or acquires and releases a lock."""
    if verb.endswith("-new"):
        return lambda: operation_of(verb.removesuffix("-new"), f"{path}/{next(paths)}", number)()
    if verb == "add-known":
        return lambda: client.counter(f"{path}/{next(paths) % 64}").increment()
    if verb == "service-add":
        return lambda: client.counter(f"{path}/{number}").increment(timeout=60)
    if verb == "service-lock":
        return lambda: client.mutex(f"{path}/{number}").acquire(timeout=60).release(timeout=60)
    if verb == "permit":
        return client.rate_limiter(path, permits=100, per=3600).try_acquire
    if verb == "add":
        return client.counter(path).increment
    if verb in ("semaphore", "pool"):
        semaphore = client.semaphore(path, permits=1000 if verb == "pool" else 4)
        return lambda: semaphore.acquire().release()
    if verb == "multi":
        locks = client.multi_mutex([f"{path}/{child}" for child in range(20)])
        return lambda: locks.acquire().release()
    if verb == "read":
        reader = client.rw_lock(path).read
        return lambda: reader.acquire().release()
    mutex = client.mutex(path if verb == "lock" else f"{path}/{number}")
    return lambda: mutex.acquire().release()


if __name__ == "__main__":
    serve(operation_of)
