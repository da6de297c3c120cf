"""A service closes its client while 16 threads take four mutexes, over a link with a round trip of 30 ms.

Every block that has begun must store its result, and no lock may be left for the session timeout to free.
"""

import os
import threading
import uuid
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress

import zkcoord
from zkcoord_testkit import Kit

hosts, root = os.environ["ZKCOORD_HOSTS"], f"/close-under-requests-{uuid.uuid4()}"
paths = [f"{root}/lock-{number}" for number in range(4)]
begun: list[str] = []
is_busy = threading.Event()


def serve(client: zkcoord.Client, path: str) -> None:
    with suppress(zkcoord.ClosedError, zkcoord.LockLost):
        while True:
            with client.mutex(path):
                begun.append(path)
                if len(begun) >= 12:
                    is_busy.set()
                client.counter(f"{path}-results").add(1)


with Kit() as kit, zkcoord.connect(hosts) as other, ThreadPoolExecutor(16) as pool:
    proxy = kit.proxy(hosts.split(",")[0])
    proxy.delay(0.015)
    with zkcoord.connect(proxy.address, session_timeout=30, grace_period=15) as client:
        threads = [pool.submit(serve, client, path) for path in paths * 4]
        assert is_busy.wait(20)
    for thread in threads:
        thread.result()
    for path in paths:
        with other.mutex(path).acquire(timeout=10):
            assert other.counter(f"{path}-results").get() == begun.count(path)
