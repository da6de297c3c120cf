"""Half of the clients of a busy counter are cut off in the middle of their adds. The others must go on, and each add
must count once after the network has healed."""

import os
import threading
import time
import uuid
from concurrent.futures import ThreadPoolExecutor

import zkcoord
from zkcoord_testkit import Kit

HOSTS = os.environ["ZKCOORD_HOSTS"]
PATH = f"/orders-{uuid.uuid4().hex}"
stop = threading.Event()


def count(proxy):
    values = []
    with zkcoord.connect(proxy.address) as client:
        while not stop.is_set():
            values.append(client.counter(PATH).increment())
    return values


def wait_for_adds(counter, adds):
    target, deadline = counter.get() + adds, time.monotonic() + 15
    while counter.get() < target:
        assert time.monotonic() < deadline, "the counter stands still"
        time.sleep(0.05)


with Kit() as kit, kit.proxy(HOSTS) as healthy, kit.proxy(HOSTS) as failing, zkcoord.connect(HOSTS) as owner:
    counter = owner.counter(PATH)
    counter.add(0)
    healthy.delay(0.01)
    failing.delay(0.01)
    with ThreadPoolExecutor(10) as pool:
        results = pool.map(count, [healthy, failing] * 5)
        try:
            wait_for_adds(counter, 50)
            failing.stall()
            wait_for_adds(counter, 30)
        finally:
            failing.stall(False)
            stop.set()
        values = sorted(value for result in results for value in result)
    assert values == list(range(1, counter.get() + 1)), values
