"""Twelve clients are closed while they add to one counter. Each add must return its own value, or fail as closed
without having been applied."""

import os
import threading
import uuid
from concurrent.futures import ThreadPoolExecutor

import zkcoord
from zkcoord_testkit import Kit

CLIENTS = 12
HOSTS = os.environ["ZKCOORD_HOSTS"]
PATH = f"/requests-{uuid.uuid4().hex}"
busy = threading.Event()


def count(client):
    values = []
    try:
        while True:
            values.append(client.counter(PATH).increment())
            if values[-1] >= 60:
                busy.set()
    except zkcoord.ClosedError:
        return values


with Kit() as kit, kit.proxy(HOSTS) as proxy, zkcoord.connect(HOSTS) as owner:
    owner.counter(PATH).add(0)
    clients = [zkcoord.connect(proxy.address) for _ in range(CLIENTS)]
    proxy.delay(0.015)
    with ThreadPoolExecutor(2 * CLIENTS) as pool:
        results = pool.map(count, clients)
        was_busy = busy.wait(20)
        list(pool.map(zkcoord.Client.close, clients))
        values = sorted(value for result in results for value in result)
    assert was_busy
    assert values == list(range(1, owner.counter(PATH).get() + 1)), values
