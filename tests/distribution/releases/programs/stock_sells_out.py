"""Eight clients sell from a bounded counter while their connections are reset. Each item must be sold exactly once."""

import os
import uuid
from concurrent.futures import ThreadPoolExecutor

import zkcoord
from zkcoord_testkit import Kit

ITEMS = 120
HOSTS = os.environ["ZKCOORD_HOSTS"]
PATH = f"/stock-{uuid.uuid4().hex}"


def sell(proxy):
    sold = []
    with zkcoord.connect(proxy.address) as client:
        stock = client.counter(PATH, min=0)
        while True:
            try:
                sold.append(stock.decrement())
            except zkcoord.CounterOverflow:
                return sold
            if sold[-1] in (40, 80):
                proxy.reset()


with Kit() as kit, kit.proxy(HOSTS) as proxy, zkcoord.connect(HOSTS) as owner:
    owner.counter(PATH).set(ITEMS)
    proxy.delay(0.015)
    with ThreadPoolExecutor(8) as pool:
        sold = sorted(item for items in pool.map(sell, [proxy] * 8) for item in items)
    assert sold == list(range(ITEMS)), sold
    assert owner.counter(PATH).get() == 0
