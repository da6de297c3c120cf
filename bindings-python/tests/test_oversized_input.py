"""Oversized input is refused at once in a short message, which shows no secret."""

import pytest
import zkcoord
from conftest import Sandbox
from zkcoord import Client, InvalidArgument


@pytest.mark.parametrize(
    "tail", ["/" + "x" * 40_000, "/" + "x" * 9000 + ",", "," + "x" * 9000 + ":port"], ids=len
)
def test_long_hosts(sandbox: Sandbox, tail: str) -> None:
    with pytest.raises(InvalidArgument, match=r"(16384|4096|255) bytes") as raised:
        zkcoord.connect(sandbox.hosts.partition("/")[0] + tail)
    assert len(str(raised.value)) < 300


@pytest.mark.parametrize("auth", [("s3cret\udc80", "digest"), ("digest", "s3cret" * 200_000)])
def test_no_part_of_auth_is_shown(sandbox: Sandbox, auth: tuple[str, str]) -> None:
    with pytest.raises(InvalidArgument) as raised:
        zkcoord.connect(sandbox.hosts, auth=auth)
    assert "s3cret" not in repr((raised.value, vars(raised.value), raised.value.__context__))


def test_many_locks(sandbox: Sandbox, client: Client) -> None:
    paths = [f"/orders/{number}" for number in range(30_000)]
    with pytest.raises(zkcoord.QuotaExceeded, match="30000 locks need"):
        client.multi_mutex(paths).acquire(timeout=1)
    assert sandbox.children("/orders") == []
    many = client.multi_mutex(paths[:1000])
    with sandbox.client().mutex(paths[0]), pytest.raises(zkcoord.AcquireTimeout, match="and 995 more"):
        many.acquire(timeout=0.1)
