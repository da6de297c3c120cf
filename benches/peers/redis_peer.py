"""redis-py's Lock, and the moving window of the package limits, as a contestant."""

import itertools
import os

import limits
import redis
from contestant import Operation, serve

client = redis.Redis(port=int(os.environ["BENCH_REDIS"]))
storage = limits.storage.RedisStorage("redis://", connection_pool=client.connection_pool)
users = itertools.count()


def operation_of(verb: str, path: str, _number: int) -> Operation:
    """Returns an operation that takes a permit of a new user, or that acquires and releases a lock."""
    if verb == "permit-new":
        limiter, limit = limits.strategies.MovingWindowRateLimiter(storage), limits.parse("100/hour")
        return lambda: limiter.hit(limit, path, str(next(users)))
    # Tries again after 1 ms. The default is 100 ms.
    lock = client.lock(path, timeout=60, sleep=0.001)

    def cycle() -> None:
        lock.acquire()
        lock.release()

    return cycle


if __name__ == "__main__":
    client.ping()
    serve(operation_of)
