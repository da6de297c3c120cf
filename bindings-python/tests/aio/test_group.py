import asyncio

import pytest
from conftest import TIMEOUT, Sandbox
from zkcoord import aio

from .conftest import eventually


async def test_members_join_update_and_leave(client: aio.Client) -> None:
    group, changes = client.group("/group"), list[bool]()
    async with group.watch() as lists:
        assert await anext(lists) == []
        async with group.join("web-1", b"starting") as membership:
            membership.on_change(changes.append)
            await membership.update(b"ready")
            (member,) = await lists.next(timeout=TIMEOUT)
            assert (member.name, member.data) == ("web-1", b"ready")
    assert await group.members() == []
    assert await eventually(lambda: changes == [True, False])


async def test_a_cancelled_join_does_not_take_the_name_later(sandbox: Sandbox, client: aio.Client) -> None:
    group = client.group("/group")
    with sandbox.client().group("/group").join("web-1"), pytest.raises(TimeoutError):
        await asyncio.wait_for(group.join("web-1", b"cancelled"), 0.1)
    async with group.join("web-1", b"next", timeout=TIMEOUT):
        assert [member.data for member in await group.members()] == [b"next"]
