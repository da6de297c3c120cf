"""Functions that are registered with an object do not keep that object alive."""

import gc
from typing import Any

import pytest
import zkcoord
from conftest import FULL, TIMEOUT, Sandbox, eventually
from zkcoord import Client


def test_a_client_whose_listener_refers_to_it_is_closed_when_nobody_uses_it(sandbox: Sandbox) -> None:
    client: Any = zkcoord.connect(sandbox.hosts)
    client.on_state(lambda _, client=client: client.session_id)
    with pytest.warns(ResourceWarning, match="never closed"):
        del client
        gc.collect()


def test_a_listener_is_called_although_its_lost_guard_is_not_used_any_more(
    sandbox: Sandbox, client: Client
) -> None:
    calls: list[int] = []
    rounds = 50 if FULL else 8
    for number in range(rounds):
        guard = client.mutex("/lock").acquire()
        guard.on_lost(lambda number=number: calls.append(number))  # type: ignore[misc]
        sandbox.observer.delete(sandbox.root + guard.node)
        assert guard.lost.wait(TIMEOUT)
        if number % 2:
            guard.release()
        del guard
    assert eventually(lambda: len(calls) == rounds), calls
    assert sorted(calls) == list(range(rounds))
