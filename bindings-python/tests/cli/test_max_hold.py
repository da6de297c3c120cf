import signal

import pytest
from conftest import Sandbox
from zkcoord_command import run

pytestmark = [pytest.mark.slow, pytest.mark.unix("supervising a command")]


def test_a_command_that_ends_in_time_is_left_alone(sandbox: Sandbox) -> None:
    assert run(sandbox, "lock", "--max-hold", "1h", "/lock", "--", "echo", "done") == (0, "done\n", "")


def test_a_command_that_hangs_is_stopped(sandbox: Sandbox) -> None:
    ran = run(sandbox, "lock", "--max-hold", "100ms", "/lock", "--", "sleep", "600")
    assert (ran.code, "--max-hold is exceeded" in ran.err, sandbox.children("/lock")) == (143, True, [])


def test_a_command_that_ignores_sigterm_is_killed(sandbox: Sandbox) -> None:
    # Inherited, because the signal might arrive before a trap is set.
    before = signal.signal(signal.SIGTERM, signal.SIG_IGN)
    try:
        assert (
            run(sandbox, "lock", "--max-hold", "0.1", "--grace", "0.1", "/lock", "--", "sleep", "600").code
            == 137
        )
    finally:
        signal.signal(signal.SIGTERM, before)
