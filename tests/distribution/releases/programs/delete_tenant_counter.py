"""Eight clients compete for a tenant's counter, which is then deleted. It must have its default at once, and must not
be listed after the clients have closed."""

import os
import uuid
from concurrent.futures import ThreadPoolExecutor

import zkcoord
from zkcoord_testkit import Kit

HOSTS = os.environ["ZKCOORD_HOSTS"]
USAGE = f"/usage-{uuid.uuid4().hex}"
TENANT = f"{USAGE}/acme"


def count(client):
    for _ in range(8):
        client.counter(TENANT).increment()


with Kit() as kit, kit.proxy(HOSTS) as proxy, zkcoord.connect(HOSTS) as owner:
    workers = [zkcoord.connect(proxy.address) for _ in range(8)]
    proxy.delay(0.015)
    with ThreadPoolExecutor(len(workers)) as pool:
        list(pool.map(count, workers))
    proxy.delay(0)
    assert owner.counter(TENANT).get() == 64
    with zkcoord.connect(HOSTS) as operator:
        operator.counter(TENANT).delete()
    assert owner.counter(TENANT, default=7).get() == 7
    for worker in workers:
        worker.close()
    assert owner.value(USAGE).children() == []
