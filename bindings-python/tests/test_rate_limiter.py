import pytest
import zkcoord
from conftest import Proxied, Sandbox, eventually
from zkcoord import Client


def test_all_clients_share_the_permits(sandbox: Sandbox, client: Client) -> None:
    limiter = client.rate_limiter("/a/limit", permits=5, per=3600)
    other = sandbox.client().rate_limiter("/a/limit", permits=5, per=3600)
    assert limiter.acquire(5) is None  # type: ignore[func-returns-value]
    assert limiter.try_acquire() is False
    assert other.try_acquire() is False


def test_a_call_that_cannot_succeed_in_time_fails(client: Client) -> None:
    limiter = client.rate_limiter("/limit", permits=1, per=3600)
    limiter.acquire(timeout=0)
    for timeout in (0, 0.1, 60):
        with pytest.raises(zkcoord.AcquireTimeout) as caught:
            limiter.acquire(timeout=timeout)
        assert isinstance(caught.value, TimeoutError)
    assert limiter.stats().count == 1


def test_the_burst_limits_the_permits_at_once(client: Client) -> None:
    limiter = client.rate_limiter("/limit", permits=10, per=3600, burst=2)
    with pytest.raises(zkcoord.InvalidArgument, match=r"permits .*3.*: must be from 1 to 2"):
        limiter.try_acquire(3)
    assert limiter.try_acquire(2) is True
    assert limiter.try_acquire() is False


def test_a_decision_tells_what_is_left_and_when_to_come_back(client: Client) -> None:
    limiter = client.rate_limiter("/limit", permits=3, per=3600)
    decision = limiter.check(2)
    assert decision
    assert decision.allowed is True
    assert (decision.limit, decision.remaining, decision.retry_after, decision.per) == (3, 1, 0, 3600)
    assert 3500 < decision.reset_after < 3700
    assert limiter.peek().allowed is True
    refused = limiter.check(2)
    assert not refused
    assert 3500 < refused.retry_after < 3700
    assert limiter.try_acquire() is True
    limiter.reset()
    assert limiter.try_acquire(3) is True


def test_an_update_changes_the_limit(client: Client) -> None:
    limiter = client.rate_limiter("/limit", permits=5, per=3600)
    limiter.acquire(2)
    limiter.update(permits=0.5, per=60)
    decision = limiter.peek()
    assert (decision.limit, decision.per) == (1, 120)
    limiter.update(burst=4)
    assert limiter.peek(2).allowed is True


def test_a_fraction_of_a_permit_is_a_longer_period(client: Client) -> None:
    decision = client.rate_limiter("/limit", permits=0.1).check()
    assert (decision.allowed, decision.limit, decision.per) == (True, 1, 10)


def test_without_a_server_the_caller_chooses(proxied: Proxied) -> None:
    client = proxied.client()
    allow = client.rate_limiter("/limit", permits=1, per=3600, on_unreachable="allow")
    deny = client.rate_limiter("/limit", permits=1, per=3600, on_unreachable="deny")
    assert allow.try_acquire() is True
    assert allow.try_acquire() is False
    proxied.proxy.refuse()
    assert eventually(lambda: client.state == "suspended")
    assert (allow.check().allowed, deny.check().allowed) == (True, False)
    allow.acquire()
    with pytest.raises(zkcoord.AcquireTimeout):
        deny.acquire()


def test_it_raises_closed_error_after_the_client_is_closed(client: Client) -> None:
    limiter = client.rate_limiter("/limit")
    client.close()
    for operate in (limiter.acquire, limiter.try_acquire):
        with pytest.raises(zkcoord.ClosedError):
            operate()


def test_repr(client: Client) -> None:
    limiter = client.rate_limiter("/a/limit", permits=10, per=2)
    assert repr(limiter) == "<zkcoord.RateLimiter /a/limit permits=10 per=2>"
