"""A release reports a certain loss that the program was never told of, in both APIs."""

from collections.abc import AsyncIterator, Callable, Iterator
from typing import Any

import pytest
import zkcoord
from conftest import SESSION_TIMEOUT, TIMEOUT, Sandbox, eventually
from zkcoord import Client, aio


@pytest.fixture(params=["deleted", "expired"])
def lose(request: pytest.FixtureRequest, sandbox: Sandbox) -> Callable[[], None]:
    """Takes ``/lock`` from its holder, and does not wait until the holder's client knows."""

    def lose() -> None:
        if request.param == "deleted":
            sandbox.observer.delete(f"{sandbox.root}/lock/{sandbox.children('/lock')[0]}")
        else:
            sandbox.expire_holder("/lock")
            sandbox.await_children("/lock", 0)

    return lose


@pytest.fixture
async def awaited(sandbox: Sandbox) -> AsyncIterator[aio.Client]:
    async with aio.connect(sandbox.hosts, session_timeout=SESSION_TIMEOUT) as client:
        yield client


def reports_the_loss() -> Any:
    return pytest.raises(zkcoord.LockLost, match="lock /lock/")


def test_only_the_first_release_raises(client: Client, lose: Callable[[], None]) -> None:
    guard = client.mutex("/lock").acquire()
    lose()
    with reports_the_loss():
        guard.release()
    guard.release()


def test_the_end_of_a_block_raises(client: Client, lose: Callable[[], None]) -> None:
    with reports_the_loss(), client.mutex("/lock"):
        lose()


def test_a_block_that_outlasts_its_max_hold_raises(sandbox: Sandbox, client: Client) -> None:
    with reports_the_loss(), client.mutex("/lock").acquire(max_hold=TIMEOUT) as guard:
        guard.max_hold(0.001)
        sandbox.await_children("/lock", 0)


def test_a_block_that_was_told_raises_nothing(client: Client, lose: Callable[[], None]) -> None:
    with client.mutex("/lock") as guard:
        lose()
        assert eventually(lambda: not guard.is_held)


def test_the_exception_of_a_block_is_not_hidden(client: Client, lose: Callable[[], None]) -> None:
    with pytest.raises(KeyError), client.mutex("/lock"):
        lose()
        raise KeyError


def test_a_decorated_function_raises(client: Client, lose: Callable[[], None]) -> None:
    with reports_the_loss():
        client.mutex("/lock").locked(lose)()


def test_a_decorated_generator_raises(client: Client, lose: Callable[[], None]) -> None:
    @client.mutex("/lock").locked
    def rows() -> Iterator[int]:
        yield 1
        lose()

    with reports_the_loss():
        list(rows())


async def test_an_awaited_release_raises(awaited: aio.Client, lose: Callable[[], None]) -> None:
    guard = await awaited.mutex("/lock").acquire()
    lose()
    with reports_the_loss():
        await guard.release()
    await guard.release()


async def test_the_end_of_an_async_block_raises(awaited: aio.Client, lose: Callable[[], None]) -> None:
    with reports_the_loss():
        async with awaited.mutex("/lock"):
            lose()


async def test_the_exception_of_an_async_block_is_not_hidden(
    awaited: aio.Client, lose: Callable[[], None]
) -> None:
    with pytest.raises(KeyError):
        async with awaited.mutex("/lock"):
            lose()
            raise KeyError


async def test_a_decorated_async_function_raises(awaited: aio.Client, lose: Callable[[], None]) -> None:
    @awaited.mutex("/lock").locked
    async def work() -> None:
        lose()

    with reports_the_loss():
        await work()
