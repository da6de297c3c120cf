import gc
import queue
from datetime import UTC, datetime, timedelta

import pytest
import zkcoord
from conftest import TIMEOUT, Sandbox, eventually
from zkcoord import Client


def test_members_join_update_and_leave(sandbox: Sandbox, client: Client) -> None:
    group = client.group("/group")
    with group.watch() as lists:
        assert next(lists) == []
        with group.join("web-1", bytearray(b"\x00\xff")) as membership:
            (member,) = lists.next(timeout=TIMEOUT)
            assert (member.name, member.data, member.session_id) == ("web-1", b"\x00\xff", client.session_id)
            assert abs(member.since - datetime.now(UTC)) < timedelta(minutes=5)
            assert repr(membership) == "<zkcoord.Membership /group 'web-1' joined>"
            membership.update(b"ready")
            assert [member.data for member in group.members()] == [b"ready"]
            assert [found.kind for found in client.inspect_all("/")] == ["group"]
            with pytest.raises(zkcoord.AcquireTimeout, match="has that name"):
                sandbox.client().group("/group").join("web-1", timeout=0)
    assert (membership.is_joined, group.members()) == (False, [])
    with pytest.raises(zkcoord.ClosedError, match="the member has left"):
        membership.update(b"")


def test_a_member_learns_that_it_was_out(sandbox: Sandbox, client: Client) -> None:
    changes: queue.Queue[bool] = queue.Queue()
    with client.group("/group").join("web-1") as membership:
        membership.on_change(changes.put)
        sandbox.zookeeper.expire(client.session_id)
        assert eventually(lambda: membership.rejoins == 1)
        assert [changes.get(timeout=TIMEOUT) for _ in range(3)] == [True, False, True]


def test_a_member_stays_without_its_object(sandbox: Sandbox, client: Client) -> None:
    group = client.group("/group")
    group.join("web-1")
    gc.collect()
    with pytest.raises(zkcoord.WouldDeadlock):
        group.join("web-1")
    client.close()
    sandbox.await_children("/group", 0)


def test_bad_arguments_are_named(client: Client) -> None:
    group = client.group("/group")
    with pytest.raises(zkcoord.InvalidArgument, match='path "group"'):
        client.group("group")
    with pytest.raises(zkcoord.InvalidArgument, match='name "a/b"'):
        group.join("a/b")
    with pytest.raises(zkcoord.InvalidArgument, match="name 7"):
        group.join(7)  # type: ignore[arg-type]
    with pytest.raises(zkcoord.InvalidArgument, match="must be bytes-like"):
        group.join("a", "text")  # type: ignore[arg-type]
