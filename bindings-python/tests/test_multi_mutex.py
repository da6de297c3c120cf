import pytest
import zkcoord
from conftest import Sandbox
from zkcoord import Client


def test_all_mutexes_are_acquired_and_released(sandbox: Sandbox, client: Client) -> None:
    both = client.multi_mutex(["/b", "/a", "/b"])
    with both.acquire(timeout=20) as guard:
        assert guard.node.startswith("/a/")
        assert [len(sandbox.children(path)) for path in ("/a", "/b")] == [1, 1]
        nodes = [f"{path}/{sandbox.children(path)[0]}" for path in ("/a", "/b")]
        stats = [sandbox.observer.exists(sandbox.root + node) for node in nodes]
        assert guard.tokens == [(node, stat.czxid) for node, stat in zip(nodes, stats, strict=True) if stat]
        assert guard.token == guard.tokens[0][1] <= guard.tokens[1][1]
        assert [guard.token_of(path) for path in ("/a", "/b")] == [token for _, token in guard.tokens]
        assert client.mutex("/a").try_acquire() is None
        assert both.try_acquire() is None
    with both, pytest.raises(zkcoord.AcquireTimeout, match="/a"):
        both.acquire(timeout=0)
    assert sandbox.children("/a") == sandbox.children("/b") == []
    assert (both.stats().count, both.stats().timeouts) == (2, 1)


def test_repr(client: Client) -> None:
    assert repr(client.multi_mutex(("/b", "/a"))) == "<zkcoord.MultiMutex /b /a>"
