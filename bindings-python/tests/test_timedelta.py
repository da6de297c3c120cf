"""A timedelta in place of seconds."""

import inspect
from datetime import timedelta

import pytest
import zkcoord
import zkcoord.aio
import zkcoord.testing
from conftest import TIMEOUT, Sandbox
from zkcoord import Client


def test_a_timedelta_counts_as_its_seconds(sandbox: Sandbox) -> None:
    long, short = timedelta(seconds=TIMEOUT), timedelta(milliseconds=50)
    with zkcoord.connect(
        sandbox.hosts, session_timeout=timedelta(seconds=19), connect_timeout=long
    ) as client:
        assert client.session_timeout == 19
        limiter = client.rate_limiter("/limit", per=timedelta(days=1, milliseconds=500))
        assert limiter.check(timeout=long).per == 86_400.5
        with client.mutex("/lock").acquire(long, max_hold=long) as guard:
            assert not guard.lost.wait(timedelta(0))
            with pytest.raises(zkcoord.AcquireTimeout):
                client.mutex("/lock").acquire(short)
            guard.max_hold(short)
            assert guard.lost.wait(long)


def test_a_negative_timedelta_is_out_of_range(client: Client) -> None:
    with pytest.raises(zkcoord.InvalidArgument) as caught:
        client.once("/job", every=timedelta(seconds=-1))
    assert (caught.value.name, caught.value.kind) == ("every", "range")


@pytest.mark.parametrize("module", [zkcoord, zkcoord.aio, zkcoord.testing])
def test_every_argument_in_seconds_is_annotated_with_timedelta(module: object) -> None:
    owners = [module, *(member for _, member in inspect.getmembers(module, inspect.isclass))]
    times = {
        f"{function.__qualname__}({argument})": str(annotation)
        for owner in owners
        for name, function in inspect.getmembers(owner, inspect.isfunction)
        if not name.startswith("_") or function is zkcoord.testing.ZooKeeper.__init__
        for argument, annotation in function.__annotations__.items()
        if "float" in str(annotation) and argument not in ("permits", "return")
    }
    assert times
    assert [name for name, annotation in times.items() if "timedelta" not in annotation] == []
