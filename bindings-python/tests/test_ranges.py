"""Ranges and defaults are those of the core."""

import inspect
from functools import partial

import pytest
import zkcoord
import zkcoord.aio
from conftest import Sandbox
from zkcoord import Client, _zkcoord


def test_a_number_that_does_not_fit_gets_the_range_of_the_core(sandbox: Sandbox, client: Client) -> None:
    for call, names in [
        (
            partial(zkcoord.connect, sandbox.hosts),
            ["session_timeout", "connect_timeout", "max_ephemeral_bytes"],
        ),
        (partial(client.miss_guard, "/a"), ["threshold", "window", "hold", "load_timeout"]),
        (partial(client.window_counter, "/a"), ["window", "buckets"]),
        (partial(client.rate_limiter, "/a"), ["permits", "per", "burst"]),
        (client.rate_limiter("/a").update, ["permits", "per", "burst"]),
        (client.rate_limiter("/a").acquire, ["permits"]),
        (partial(client.semaphore, "/a"), ["permits"]),
        (partial(client.shards, "/a"), ["count"]),
        (partial(client.once, "/a"), ["every"]),
        (client.mutex("/a").acquire, ["max_hold"]),
    ]:
        for name in names:
            problems = []
            for value in (0, -1, -(10**400)):  # only 0 fits every type
                with pytest.raises(zkcoord.InvalidArgument) as caught:
                    call(**{name: value})
                assert (caught.value.name, caught.value.kind) == (name, "range")
                problems.append(str(caught.value).rpartition(": ")[2].partition(" for a window")[0])
            assert len(set(problems)) == 1, (name, problems)


@pytest.mark.parametrize("module", [zkcoord, zkcoord.aio])
@pytest.mark.parametrize(("function", "option", "value"), _zkcoord.defaults())
def test_a_signature_has_the_default_of_the_core(
    module: object, function: str, option: str, value: object
) -> None:
    signature = inspect.signature(getattr(module if function == "connect" else module.Client, function))
    assert signature.parameters[option].default == {"true": True, "false": False}.get(value, value)
