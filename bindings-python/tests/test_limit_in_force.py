"""The limit in force is one that somebody wants, and a decision without a server says so."""

import re

import pytest
from conftest import TIMEOUT, Proxied, Sandbox, eventually
from zkcoord import Client, InvalidArgument


@pytest.mark.parametrize("call", ["check", "peek"])
def test_the_limit_of_a_removed_canary_lapses(sandbox: Sandbox, client: Client, call: str) -> None:
    stable = client.rate_limiter("/limit", permits=10, per=3600)
    assert stable.check(timeout=TIMEOUT)

    def deploy_canary() -> bool:
        with sandbox.client() as canary:
            return canary.rate_limiter("/limit", permits=1, per=3600).check(timeout=TIMEOUT).limit == 1

    assert eventually(deploy_canary)
    # Moving the last write back saves the wait.
    node = client.value("/limit")
    stored = node.get()
    assert stored
    node.set(re.sub(rb"(?<=written at )\d+", lambda time: b"%d" % (int(time[0]) - 20_000_000), stored.data))
    decision = getattr(stable, call)(timeout=TIMEOUT)
    assert (decision.allowed, decision.limit) == (True, 10)


def test_a_handle_without_numbers_uses_the_stored_limit(sandbox: Sandbox, client: Client) -> None:
    script = sandbox.client()
    for call in ("acquire", "try_acquire", "check", "reserve"):
        with pytest.raises(InvalidArgument, match="no stored limit"):
            getattr(script.rate_limiter("/sms"), call)(1, timeout=TIMEOUT)
    assert client.rate_limiter("/sms", permits=20, per=86400).check(timeout=TIMEOUT).limit == 20
    for one in (script, client, sandbox.client()):
        decision = one.rate_limiter("/sms").check(timeout=TIMEOUT)
        assert (decision.limit, decision.per) == (20, 86400)
    assert eventually(
        lambda: sandbox.client().rate_limiter("/sms", permits=100).check(timeout=TIMEOUT).limit == 100
    )


@pytest.mark.parametrize("choice", ["allow", "deny"])
def test_degraded_decisions_are_visible(proxied: Proxied, caplog: pytest.LogCaptureFixture, choice) -> None:
    client = proxied.client()
    limiter = client.rate_limiter("/limit", permits=5, per=3600, on_unreachable=choice, name="api")
    assert not limiter.check(timeout=TIMEOUT).degraded
    proxied.proxy.refuse()
    proxied.proxy.cut()
    assert eventually(lambda: client.state != "connected")
    for decision in (limiter.check(), limiter.peek()):
        assert (decision.allowed, decision.degraded) == (choice == "allow", True)
    limiter.try_acquire()
    client.miss_guard("/misses", on_unreachable=choice, name="api").load("key", str, timeout=0)
    for kind, count in (("rate_limiter", 3), ("miss_guard", 1)):
        assert f'zkcoord_limit_degraded_total{{kind="{kind}",name="api"}} {count}\n' in client.metrics_text()
    assert eventually(lambda: "node=/misses" in caplog.text)
    assert caplog.text.count("on_unreachable decided") == 2
    proxied.proxy.refuse(False)


def test_an_update_gives_a_limit_to_a_handle_without_numbers(client: Client) -> None:
    limiter = client.rate_limiter("/sms")
    limiter.reset(timeout=TIMEOUT)
    limiter.update(permits=2, timeout=TIMEOUT)
    with pytest.raises(InvalidArgument, match="has permits but no period"):
        limiter.try_acquire(timeout=TIMEOUT)
    limiter.update(per=3600, timeout=TIMEOUT)
    assert [limiter.try_acquire(timeout=TIMEOUT) for _ in range(3)] == [True, True, False]
    limiter.update(timeout=TIMEOUT)
    with pytest.raises(InvalidArgument, match="no stored limit"):
        limiter.try_acquire(timeout=TIMEOUT)


def test_a_limit_with_only_a_period_says_what_it_lacks(client):
    limiter = client.rate_limiter("/sms")
    limiter.update(per=60, timeout=TIMEOUT)
    with pytest.raises(InvalidArgument, match="has a period but no permits"):
        limiter.pause(1, timeout=TIMEOUT)


def test_one_changed_limit_warns_once_for_all_users(sandbox, client, caplog):
    caplog.set_level("INFO", "zkcoord")
    client.rate_limiter("/users/last").update(permits=7, per=60, timeout=TIMEOUT)
    for user in range(5):
        client.rate_limiter(f"/users/{user}").update(permits=10, per=60, timeout=TIMEOUT)
    service = sandbox.client()
    for user in [*range(5), "last"]:
        service.rate_limiter(f"/users/{user}", permits=20, per=60).check(timeout=TIMEOUT)
    assert eventually(lambda: "/users/last" in caplog.text)
    warned = [it.getMessage() for it in caplog.records if it.levelname == "WARNING"]
    assert [line.partition("node=")[2].split()[0] for line in warned] == ["/users/0", "/users/last"]
