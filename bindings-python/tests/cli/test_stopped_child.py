"""A command that is only stopped has not ended, whatever ``waitid`` reports."""

import subprocess
import sys

import pytest
from conftest import TIMEOUT

pytestmark = pytest.mark.unix("supervising a command")

AS_ON_MACOS = """
import os, signal
from zkcoord.cli.process_group import ProcessGroup

waitid = os.waitid
os.waitid = lambda kind, id, flags: waitid(kind, id, flags | os.WSTOPPED)
group = ProcessGroup(["sleep", "60"], os.environ, lambda: None)
group.signal(signal.SIGSTOP)
waitid(os.P_PID, group.id, os.WSTOPPED | os.WNOWAIT)
group.reap()
group.signal(signal.SIGKILL)
assert group.code is None
"""


def test_reaping_does_not_wait_for_a_stopped_command() -> None:
    subprocess.run([sys.executable, "-c", AS_ON_MACOS], check=True, timeout=TIMEOUT)
