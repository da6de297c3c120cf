"""Copies of objects and results."""

import copy
import dataclasses
import pickle

import pytest
from zkcoord import AcquireTimeout, Client


def test_statistics_have_only_their_public_fields(client: Client) -> None:
    mutex = client.mutex("/lock")
    for _ in range(3):
        with mutex, pytest.raises(AcquireTimeout):
            mutex.acquire(timeout=0.05)
    stats = mutex.stats()
    assert list(dataclasses.asdict(stats)) == ["count", "timeouts", "mean", "stddev", "p50", "p99", "holds"]
    for copied in (copy.deepcopy(stats), pickle.loads(pickle.dumps(stats))):
        assert (copied, copied.success_probability(0.05)) == (stats, stats.success_probability(0.05))


def test_locks_and_counters_have_shallow_copies(client: Client) -> None:
    with copy.copy(client.mutex("/lock")), copy.copy(client.rw_lock("/sides")).read:
        assert copy.copy(client.counter("/n")).increment() == 1
