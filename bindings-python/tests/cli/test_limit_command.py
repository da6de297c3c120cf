import pytest
from conftest import Sandbox
from zkcoord import Client
from zkcoord_command import call


def test_show_set_unset_and_reset(sandbox: Sandbox, client: Client) -> None:
    client.rate_limiter("/l", permits=5, per=3600).acquire(3)
    assert call(sandbox, "limit", "/l") == (0, "5 per 3600 s: 2 free\n", "")
    lowered = call(sandbox, "limit", "--json", "/l", "set", "--permits", "1").json()
    assert (lowered["limit"], lowered["per"], lowered["remaining"]) == (1, 3600, 0)
    assert lowered["retry_after"] > 3000
    assert lowered["detail"] == "1 per 3600 s by an update"
    assert call(sandbox, "limit", "/l", "unset") == (0, "5 per 3600 s: 2 free\n", "")
    assert call(sandbox, "limit", "/l", "reset") == (0, "5 per 3600 s: 5 free\n", "")


def test_a_limiter_that_is_not_in_use_gets_no_limit_of_the_command(sandbox: Sandbox, client: Client) -> None:
    assert call(sandbox, "limit", "--json", "/l", "reset").json()["limit"] is None
    assert sandbox.observer.exists(sandbox.root + "/l") is None
    assert call(sandbox, "limit", "/l", "--per", "1h") == (0, "not in use, per 3600 s by an update\n", "")
    decision = client.rate_limiter("/l", permits=5, per=60).check()
    assert (decision.limit, decision.per) == (5, 3600)


def test_a_pause_lasts_until_a_reset(sandbox: Sandbox, client: Client) -> None:
    unused = call(sandbox, "limit", "/l", "pause", "2h")
    assert unused.code != 0
    assert "no stored limit" in unused.err
    client.rate_limiter("/l", permits=5, per=3600).acquire()
    paused = call(sandbox, "limit", "--json", "/l", "pause", "2h").json()
    assert (paused["limit"], paused["remaining"]) == (5, 0)
    assert paused["retry_after"] == pytest.approx(7200, abs=300)
    assert call(sandbox, "limit", "/l", "reset") == (0, "5 per 3600 s: 5 free\n", "")


def test_another_object_is_refused(sandbox: Sandbox, client: Client) -> None:
    with client.mutex("/lock"):
        ran = call(sandbox, "limit", "/lock", "set", "--permits", "1")
    assert (ran.code, ran.out) == (65, "")
    assert "its kind is mutex" in ran.err


@pytest.mark.parametrize(
    ("words", "message"),
    [
        (["set"], "give --permits"),
        (["pause"], "give a duration"),
        (["pause", "32d"], "from 0 to 31 days"),
        (["reset", "5"], "takes no duration"),
        (["reset", "--burst", "2"], "takes none of"),
        (["set", "--permits", "many"], "must be a number"),
        (["set", "--permits", "0.01", "--per", "31d"], "less than one permit in 31 days"),
    ],
)
def test_invalid_usage(sandbox: Sandbox, words: list[str], message: str) -> None:
    ran = call(sandbox, "limit", "/l", *words)
    assert ran.code == 64
    assert message in ran.err
