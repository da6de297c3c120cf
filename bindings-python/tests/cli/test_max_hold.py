import signal

import pytest
from conftest import TIMEOUT, Sandbox
from zkcoord_command import Running, call, run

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


def test_a_job_that_hangs_is_stopped_and_stays_due(sandbox: Sandbox) -> None:
    job = ["once", "--every", "1h", "--skip-ok", "/job"]
    hung = run(sandbox, *job, "--max-hold", "100ms", "--", "sleep", "600")
    assert (hung.code, "--max-hold is exceeded" in hung.err) == (143, True)
    assert run(sandbox, *job, "--", "echo", "done") == (0, "done\n", "")


def test_a_leader_hands_over_and_queues_again(sandbox: Sandbox) -> None:
    first = Running(sandbox, "elect", "--json", "--max-hold", "100ms", "/leader", "--", "sleep", "600")
    first.await_event("max_hold")
    with sandbox.client().mutex("/leader").acquire(TIMEOUT) as guard:
        sandbox.await_children("/leader", 2)
    while first.await_event("acquired")["token"] < guard.token:
        pass
    first.signal(signal.SIGTERM)
    assert first.finish().code == 143


@pytest.mark.parametrize("command", [["lock"], ["elect"], ["once", "--every", "1h"]])
def test_a_limit_of_zero_is_refused(sandbox: Sandbox, command: list[str]) -> None:
    ran = call(sandbox, *command, "--max-hold", "0", "/a", "--", "true")
    assert (ran.code, "--max-hold 0: must be more than 0" in ran.err) == (64, True)
