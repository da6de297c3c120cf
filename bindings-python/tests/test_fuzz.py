import subprocess
import sys
from pathlib import Path

import pytest
from conftest import FULL, SEED, Sandbox

pytestmark = pytest.mark.slow


@pytest.mark.timeout(360)
def test_no_argument_hangs_or_ends_the_process_or_is_a_bug(sandbox: Sandbox) -> None:
    """In a process of its own, which could otherwise take the other tests with it. See fuzz_program.py."""
    program = Path(__file__).with_name("fuzz_program.py")
    seed, rounds = SEED, 30 if FULL else 2
    command = [sys.executable, str(program), sandbox.hosts, str(seed), str(rounds)]
    ran = subprocess.run(command, capture_output=True, text=True, timeout=300)
    calls = ran.stdout.splitlines()
    assert ran.returncode == 0, f"{ran.stderr[-5000:]}\nseed {seed}, the last call: {calls[-1:]}"
    assert len(calls) > 100
