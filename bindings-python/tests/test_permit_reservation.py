"""Reservations and pauses of a rate limiter."""

import gc
import math
import weakref
from datetime import timedelta
from typing import Any

import pytest
import zkcoord
from conftest import TIMEOUT, Sandbox
from zkcoord import Client


def test_a_reservation_is_charged_its_real_cost(sandbox: Sandbox, client: Client) -> None:
    limiter = client.rate_limiter("/tokens", permits=1000, per=3600)
    cheap, costly = limiter.reserve(400), limiter.reserve(100, timeout=TIMEOUT)
    assert (cheap.permits, cheap.degraded) == (400, False)
    cheap.settle(20, timeout=TIMEOUT)
    costly.settle(700, timeout=TIMEOUT)
    with pytest.raises(zkcoord.InvalidArgument, match="already settled"):
        cheap.settle(0)
    assert sandbox.client().rate_limiter("/tokens").peek(timeout=TIMEOUT).remaining == 280


def test_a_dropped_reservation_leaves_only_its_count(client: Client) -> None:
    limiter = client.rate_limiter("/tokens", permits=1000, per=3600)
    dropped = weakref.ref(limiter.reserve(400))
    gc.collect()
    assert dropped() is None
    assert limiter.peek(timeout=TIMEOUT).remaining == 600


@pytest.mark.parametrize("value", [-1, math.nan, "5", None, 2**64])
def test_bad_arguments_change_nothing(client: Client, value: Any) -> None:
    limiter = client.rate_limiter("/tokens", permits=1000, per=3600)
    reservation = limiter.reserve(400)
    for name, call in (
        ("permits", limiter.reserve),
        ("used", reservation.settle),
        ("duration", limiter.pause),
    ):
        with pytest.raises(zkcoord.InvalidArgument) as caught:
            call(value)
        assert caught.value.name == name
    reservation.settle(0, timeout=TIMEOUT)
    assert limiter.peek(timeout=TIMEOUT).remaining == 1000


def test_a_pause_stops_all_clients_and_the_error_tells_for_how_long(sandbox: Sandbox, client: Client) -> None:
    with pytest.raises(zkcoord.InvalidArgument, match="no stored limit"):
        client.rate_limiter("/limit").pause(1)
    client.rate_limiter("/limit", permits=5, per=1).pause(timedelta(hours=1))
    with pytest.raises(zkcoord.AcquireTimeout) as caught:
        sandbox.client().rate_limiter("/limit").reserve(1, timeout=TIMEOUT)
    assert caught.value.retry_after == pytest.approx(3600, abs=300)
    with client.mutex("/lock"), pytest.raises(zkcoord.AcquireTimeout) as caught:
        sandbox.client().mutex("/lock").acquire(timeout=0.01)
    assert caught.value.retry_after is None
