"""Blocks whose methods a user's test has patched."""

from unittest.mock import patch

from zkcoord import Client, Guard


def test_the_exit_of_a_guard_can_be_spied_on(client: Client) -> None:
    spy = patch.object(Guard, "__exit__", autospec=True, side_effect=Guard.__exit__)
    with spy as exited, client.mutex("/lock").acquire() as guard:
        assert guard.is_held
    exited.assert_called_once_with(guard, None, None, None)
    assert not guard.is_held
