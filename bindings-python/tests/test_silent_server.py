"""A timeout tells a silent server from a lock or a limit that is taken."""

import pytest
from conftest import TIMEOUT, Proxied
from zkcoord import AcquireTimeout, Client


def decisions(client: Client, result: str) -> int:
    lines = client.metrics_text().splitlines()
    return sum(int(line.split()[-1]) for line in lines if 'name="api"' in line and f'"{result}"' in line)


@pytest.mark.parametrize(("choice", "counts"), [("raise", (0, 1)), ("allow", (0, 1)), ("deny", (1, 0))])
def test_a_limiter_blames_a_silent_server(proxied: Proxied, choice, counts: tuple[int, int]) -> None:
    client = proxied.client()
    limiter = client.rate_limiter("/limit", permits=5, per=3600, on_unreachable=choice, name="api")
    limiter.acquire(timeout=TIMEOUT)
    proxied.proxy.hold_replies()
    with pytest.raises(AcquireTimeout, match="no server responded") as raised:
        limiter.acquire(timeout=0.5)
    proxied.proxy.hold_replies(False)
    assert raised.value.unreachable
    assert (decisions(client, "denied"), decisions(client, "error")) == counts


def test_an_exhausted_limiter_does_not_blame_the_server(client: Client) -> None:
    limiter = client.rate_limiter("/limit", permits=1, per=3600, name="api")
    limiter.acquire(timeout=TIMEOUT)
    with pytest.raises(AcquireTimeout, match="none become free") as raised:
        limiter.acquire(timeout=TIMEOUT)
    assert not raised.value.unreachable
    assert (decisions(client, "denied"), decisions(client, "error")) == (1, 0)


def test_every_lock_blames_a_silent_server(proxied: Proxied) -> None:
    client = proxied.client()
    proxied.proxy.hold_replies()
    for lock in (client.multi_mutex(["/a", "/b"]), client.mutex("/c"), client.semaphore("/d", permits=2)):
        with pytest.raises(AcquireTimeout) as raised:
            lock.acquire(timeout=0.05)
        assert raised.value.unreachable, raised.value
    proxied.proxy.hold_replies(False)
