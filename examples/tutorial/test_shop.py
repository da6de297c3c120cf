"""Tests two instances of the shop against an in-memory server. Run them with `pytest`."""

import time
from concurrent.futures import ThreadPoolExecutor

import pytest
import zkcoord
from fastapi.testclient import TestClient
from shop import Shop, create_app, pay
from zkcoord.testing import MemoryServer

PAYMENT = "/orders/7/payment"


@pytest.fixture
def server():
    with MemoryServer() as server:
        yield server


@pytest.fixture
def shops(server, tmp_path):
    with zkcoord.connect(server.hosts) as first, zkcoord.connect(server.hosts) as second:
        yield [Shop(client, str(tmp_path / "shop.db"), timeout=30) for client in (first, second)]


@pytest.fixture(autouse=True)
def apps(shops):
    return [TestClient(create_app(shop)) for shop in shops]


def test_concurrent_requests_get_one_receipt(apps):
    with ThreadPoolExecutor() as pool:
        receipts = set(pool.map(lambda app: app.post(PAYMENT).json()["receipt"], apps * 2))
    assert len(receipts) == 1


def test_a_late_write_is_rejected(server, shops):
    first, second = shops

    def stall(order):
        server.expire(first.client.session_id)
        pay(second, order)
        return "late"

    first.charge = stall
    assert pay(first, 7) is None
    assert pay(second, 7) != "late"


def test_the_instances_share_each_limit(apps):
    assert [app.post(PAYMENT).status_code for app in apps * 3] == [200] * 5 + [429]
    assert apps[0].post(PAYMENT, headers={"user": "../ada"}).status_code == 200


def test_an_outage_is_a_503(server, shops, apps):
    shops[0].timeout = 0.2
    server.stop()
    assert apps[0].post(PAYMENT).status_code == 503


def test_one_instance_writes_each_report(shops, apps):
    for shop in shops:
        shop.schedule = "* * * * * *"  # every second
    started = time.monotonic()
    with apps[0], apps[1]:
        while (reports := len(shops[0].sql("SELECT * FROM reports"))) < 4:
            assert time.monotonic() - started < 60
            time.sleep(0.05)
        assert reports <= time.monotonic() - started + 1
    assert [shop.client.state for shop in shops] == ["closed", "closed"]
