"""kazoo as a contestant."""

import functools
import itertools
import sys
import threading

from contestant import Operation, serve
from kazoo.client import KazooClient
from kazoo.retry import KazooRetry

# Retries soon and forever. With the defaults most of several writers of a counter fail.
client = KazooClient(
    sys.argv[1], command_retry=KazooRetry(max_tries=-1, delay=0.001, backoff=1, max_delay=0.01)
)
# The retry policy belongs to the client.
backoff_client = KazooClient(
    sys.argv[1], command_retry=KazooRetry(max_tries=-1, delay=0.005, backoff=2, max_delay=0.05)
)
paths = itertools.count()
# A new object would check that its node exists.
known_counter = functools.cache(client.Counter)
known_lock = functools.cache(client.Lock)
known_semaphore = functools.cache(client.Semaphore)
local_mutex, local_permits = threading.Lock(), threading.Semaphore(4)


def behind_local_lock(verb: str, operation: Operation) -> Operation:
    """Makes the threads of this process wait for each other here, instead of at the server."""
    local = local_permits if verb == "semaphore" else local_mutex

    def in_turn() -> None:
        with local:
            operation()

    return in_turn


def operation_of(verb: str, path: str, number: int) -> Operation:
    """Returns an operation that adds to a counter, or that acquires and releases a lock or a permit."""
    if verb.startswith("local-"):
        verb = verb.removeprefix("local-")
        return behind_local_lock(verb, operation_of(verb, path, number))
    if verb == "backoff-add":
        patient = backoff_client.Counter(path)
        return behind_local_lock(verb, lambda: patient.__add__(1))
    if verb == "one-add":
        return lambda: known_counter(path).__add__(1)
    if verb.startswith("one-"):
        known = known_lock(path, "kazoo") if verb == "one-lock" else known_semaphore(path, max_leases=4)
        return lambda: known.acquire() and known.release
    if verb.endswith("-new"):
        return lambda: operation_of(verb.removesuffix("-new"), f"{path}/{next(paths)}", number)()
    if verb == "add-known":
        return lambda: known_counter(f"{path}/{next(paths) % 64}").__add__(1)
    if verb == "service-add":
        return lambda: known_counter(f"{path}/{number}").__add__(1)
    timeout = 60 if verb == "service-lock" else None
    if verb == "add":
        counter = client.Counter(path)
        return lambda: counter.__add__(1)
    if verb in ("semaphore", "pool"):
        lock = client.Semaphore(path, max_leases=1000 if verb == "pool" else 4)
    elif verb == "read":
        lock = client.ReadLock(path, "kazoo")
    else:
        lock = client.Lock(path if verb == "lock" else f"{path}/{number}", "kazoo")

    def cycle() -> None:
        lock.acquire(timeout=timeout)
        lock.release()

    return cycle


if __name__ == "__main__":
    client.start()
    backoff_client.start()
    serve(functools.cache(operation_of))
