"""Processes whose descriptors are beyond the 1,023 that select() takes."""

import subprocess
import sys

import pytest
from conftest import TIMEOUT, Sandbox

pytestmark = pytest.mark.unix("resource limits")

PRELUDE = """
import os, resource, sys
resource.setrlimit(resource.RLIMIT_NOFILE, (2048, 2048))
files = [os.dup(1) for _ in range(1100)]
"""


def _run(program: str, *arguments: str) -> None:
    subprocess.run([sys.executable, "-c", PRELUDE + program, *arguments], check=True, timeout=3 * TIMEOUT)


def test_the_command_line_supervises_a_command(sandbox: Sandbox) -> None:
    program = "from zkcoord.cli import main; sys.exit(main())"
    _run(program, "lock", "--hosts", sandbox.hosts, "/lock", "--", "true")


def test_a_server_for_tests_starts() -> None:
    _run("from zkcoord.testing import ZooKeeper\nwith ZooKeeper(): pass")
