import json
import signal

import pytest
from conftest import Sandbox
from zkcoord import Client
from zkcoord_command import Running, call


def test_members_are_listed_in_order_with_harmless_data(sandbox: Sandbox, client: Client) -> None:
    group = client.group("/group")
    assert call(sandbox, "members", "/group") == (0, "the group /group has no members\n", "")
    with group.join("web-2", b"10.0.0.7:80"), group.join("web-1", b"\x1b[2J\xff" + b"x" * 1000):
        header, first, second = (line.split() for line in call(sandbox, "members", "/group").out.splitlines())
        assert (header, first[0], first[-1]) == (["NAME", "SINCE", "DATA"], "web-2", "10.0.0.7:80")
        assert second[-1] == r"\x1b[2J\xff" + "x" * 92 + "..."
        members = call(sandbox, "members", "--json", "/group").json()["members"]
        assert [member["data"] for member in members] == ["10.0.0.7:80", None]
        assert members[0]["data_base64"] == "MTAuMC4wLjc6ODA="
        assert call(sandbox, "ls", "/").out.split()[-7:] == ["group", "/group", "-", "-", "0", "2", "members"]


@pytest.mark.unix("signals")
def test_watch_prints_the_members_after_each_change(sandbox: Sandbox, client: Client) -> None:
    following = Running(sandbox, "members", "--json", "--watch", "/group")
    assert json.loads(following.line()) == {"path": "/group", "members": []}
    with client.group("/group").join("web-1"):
        assert [member["name"] for member in json.loads(following.line())["members"]] == ["web-1"]
    assert json.loads(following.line())["members"] == []
    following.signal(signal.SIGINT)
    assert following.finish() == (130, "", "")
