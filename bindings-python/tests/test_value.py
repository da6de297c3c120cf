"""Values, blocking and with asyncio."""

import pytest
import zkcoord
from conftest import TIMEOUT, Sandbox
from zkcoord import Client, InvalidArgument, Stored, aio


def test_a_value_is_set_read_and_deleted(client: Client) -> None:
    value = client.value("/config/a")
    with value.watch() as contents:
        assert (value.get(), next(contents)) == (None, None)
        assert value.compare_and_set(None, b"")
        assert next(contents) == Stored(b"", 0)
    value.set(bytearray(b"\0\xff"), timeout=TIMEOUT)
    assert not value.compare_and_set(0, b"late")
    assert value.get() == value.get(stale=True) == Stored(data=b"\0\xff", version=1)
    assert client.value("/config").children() == ["a"]
    assert [value.delete(0), value.delete(1), value.delete()] == [False, True, False]


async def test_asyncio_has_the_same_calls(sandbox: Sandbox) -> None:
    async with aio.connect(sandbox.hosts) as client:
        value = client.value("/config/a")
        await value.set(b"one")
        assert await value.compare_and_set(0, b"two")
        assert await client.value("/config").children() == ["a"]
        async with value.watch() as contents:
            assert await anext(contents) == await value.get() == Stored(b"two", 1)
            assert await value.delete()
            assert await anext(contents) is None


def test_bad_arguments_are_named(client: Client) -> None:
    value = client.value("/a")
    for name, call in [
        ("path", lambda: client.value("a")),
        ("data", lambda: value.set("text")),  # type: ignore[arg-type]
        ("data", lambda: value.set(bytes(1_000_001))),
        ("version", lambda: value.compare_and_set(b"old", b"new")),  # type: ignore[arg-type]
        ("version", lambda: value.delete(2**31)),
    ]:
        with pytest.raises(InvalidArgument) as raised:
            call()
        assert raised.value.name == name
    with value.watch() as contents, pytest.raises(zkcoord.AcquireTimeout, match="value /a"):
        assert contents.next(timeout=TIMEOUT) is None
        contents.next(timeout=0)
