"""What a release has pickled still loads, for example from a cache or a task queue.

To write a release's fixture, run this file with that release installed.
"""

import pickle
from datetime import UTC, datetime
from pathlib import Path

import pytest
import zkcoord
from zkcoord import aio, stats, testing

FIXTURES = Path(__file__).with_name("pickles")
TIME = datetime(2026, 1, 31, 2, tzinfo=UTC)


def _values() -> list[object]:
    contender = zkcoord.Contender("/lock/a", "web-1", 7, "holder", "write", "kazoo", TIME)
    series = zkcoord.Series({"name": "report"}, 3, 0.5, ((1.0, 2),))
    return [
        zkcoord.Access("/lock", {"create": "refused"}, 4),
        zkcoord.Decision(True, 10, 9, 0.0, 0.5, 1.0, False),
        zkcoord.InvalidArgument("too many", name="permits", value=9, kind="range"),
        zkcoord.JobStatus(TIME, None, 1.5, "web-1", True, TIME, False, True, False, 2, True),
        zkcoord.LockLost("lost"),
        zkcoord.Member("web-1", b"data", TIME, 7),
        zkcoord.Metrics((zkcoord.Metric("a.b", "a_b", "histogram", "s", "Waits.", (series,)),)),
        zkcoord.NoTurn("done", "web-1", TIME),
        zkcoord.ObjectInfo("/lock", "mutex", "web-1", TIME, 2, "detail"),
        zkcoord.Queue([contender], ["a warning"]),
        zkcoord.Sasl.digest("user", "password"),
        zkcoord.Stored(b"data", 3),
        zkcoord.SweepReport(True, *range(10)),
        zkcoord.Tls(ca="ca.pem", verify_hostname=False),
        zkcoord.Versioned(5, 3),
        stats.wait_stats((9, 1, 0.1, 0.2, 0.3, 0.4, (8, 0.5, 0.6, 0.7, 0.8), (0.9, 1.0))),
    ]


def _contents() -> dict[str, object]:
    """Returns the values, and all exported classes and functions. Pickle names their modules, even private ones."""
    exported = {
        f"{module.__name__}.{name}": getattr(module, name)
        for module in (zkcoord, aio, testing)
        for name in module.__all__
    }
    defined = {
        name: it for name, it in exported.items() if getattr(it, "__module__", "").startswith("zkcoord")
    }
    return defined | {type(value).__name__: value for value in _values()}


def _state(value: object) -> object:
    """Includes what ``==`` ignores, such as the warnings of a queue and the estimate of statistics."""
    return value if callable(value) else (repr(value), value.__reduce_ex__(4)[:3])


@pytest.mark.parametrize("release", ["0.1.5", "0.1.6"])
def test_the_pickles_of_a_release_load_whole(release: str) -> None:
    expected = _contents()
    loaded = pickle.loads((FIXTURES / f"{release}.pickle").read_bytes())
    for name, value in loaded.items():
        assert _state(value) == _state(expected[name]), name
    assert loaded["WaitStats"]._mean_and_stddev() == (0.9, 1.0)


if __name__ == "__main__":
    (FIXTURES / f"{zkcoord.__version__}.pickle").write_bytes(pickle.dumps(_contents()))
