"""Users' tests replace the classes with those of unittest.mock."""

from unittest.mock import create_autospec

import pytest
from zkcoord import aio

# These have the method only to refuse.
ENTERED = sorted(
    {name for name in aio.__all__ if hasattr(getattr(aio, name), "__aenter__")} - {"Once", "NoTurn"}
)


@pytest.mark.parametrize("name", ENTERED)
async def test_an_autospec_can_be_entered_and_passes_exceptions_on(name: str) -> None:
    mock = create_autospec(getattr(aio, name), instance=True)
    with pytest.raises(KeyError):
        async with mock:
            raise KeyError
    mock.__aexit__.assert_awaited_once()


async def test_an_autospec_checks_the_arguments_of_acquire() -> None:
    mutex = create_autospec(aio.Mutex, instance=True)
    async with mutex.acquire(timeout=5) as guard:
        await guard.set_data("/report", b"")
    with pytest.raises(TypeError):
        mutex.acquire(time_out=5)
