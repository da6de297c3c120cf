"""The metrics of a client, and the names of counters, limits and jobs. The core tests what is counted."""

import math

import pytest
import zkcoord
from conftest import Sandbox
from zkcoord import aio


def test_the_figures_arrive(client: zkcoord.Client) -> None:
    with client.mutex("/lock", name="a").acquire():
        assert 'zkcoord_lock_held{kind="mutex",name="a"} 1\n' in client.metrics_text()
        metrics = client.metrics()
    assert metrics.value("zkcoord.lock.held", name="a") == metrics.value("zkcoord_lock_held") == 1
    assert metrics.value("zkcoord.lock.held", name="b") == 0
    acquires = metrics.metrics[0]
    assert (acquires.name, acquires.type, acquires.unit) == (
        "zkcoord.lock.acquire.duration",
        "histogram",
        "s",
    )
    acquired = acquires.series[0]
    assert acquired.labels == {"kind": "mutex", "name": "a", "result": "acquired"}
    assert (acquired.value, acquired.buckets[-1], acquired.sum > 0) == (1, (math.inf, 1), True)
    with pytest.raises(zkcoord.InvalidArgument, match="metric"):
        metrics.value("held")


@pytest.mark.parametrize(
    "kind", ["counter", "striped_counter", "window_counter", "rate_limiter", "miss_guard", "once"]
)
async def test_the_name_arrives(sandbox: Sandbox, kind: str) -> None:
    async with aio.connect(sandbox.hosts) as other:
        for client in (sandbox.client(), other):
            make = getattr(client, kind)
            make("/a", name="é")
            assert f'kind="{kind}",name="é"' in client.metrics_text()
            for bad in (7, "x" * 1025):
                with pytest.raises(zkcoord.InvalidArgument, match="name"):
                    make("/a", name=bad)
