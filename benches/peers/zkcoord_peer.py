"""zkcoord's Python package as a contestant."""

import itertools
import random
import sys
import time

import zkcoord
from contestant import Operation, serve

client = zkcoord.connect(sys.argv[1])
paths = itertools.count()


def permit_with_pauses(verb: str, path: str) -> Operation:
    """Returns an operation that gets one permit of a limiter, with a pause before each call."""
    _, method, permits, pause = verb.split("-")
    limiter = client.rate_limiter(path, permits=int(permits), per=1)

    def get_permit() -> None:
        while True:
            time.sleep(int(pause) / 1e6 * random.uniform(0.5, 1.5))
            if method == "acquire":
                limiter.acquire()
                return
            if limiter.check().allowed:
                return

    return get_permit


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
    if verb.startswith("limit-"):
        return permit_with_pauses(verb, path)
    if verb == "keys":
        keys = itertools.count()
        return lambda: client.once(path, key=str(next(keys))).run(lambda: None)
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
