"""A command line that names a command loads no other."""

import re
import subprocess
import sys

import pytest
from conftest import TIMEOUT
from zkcoord_command import call

PROGRAM = """
import atexit, sys
from zkcoord.cli import main
atexit.register(lambda: print(*sys.modules, file=sys.stderr))
main()
"""


def listed(*arguments: str) -> list[str]:
    return re.findall(r"^    ([a-z]+)\b", call(None, *arguments).out, re.MULTILINE)


@pytest.mark.parametrize("before", [[], ["--json", "--identity", "doctor"]])
def test_only_the_named_command_is_loaded(before: list[str]) -> None:
    line = [sys.executable, "-c", PROGRAM, *before, "lock", "--help"]
    ran = subprocess.run(line, capture_output=True, text=True, timeout=TIMEOUT, check=True)
    assert [name for name in listed("--help") if f"zkcoord.cli.{name}" in ran.stderr.split()] == ["lock"]


def test_the_help_before_a_command_lists_all_commands() -> None:
    assert "doctor" in listed("--help", "lock")
    assert "doctor" in listed("--json", "-h", "lock")


def test_the_help_begins_with_the_commands() -> None:
    usage, _description, first, *_ = call(None, "--help").out.split("\n\n")
    assert (usage, first.split()[:3]) == (
        "usage: zkcoord [options] COMMAND ...",
        ["commands:", "COMMAND", "lock"],
    )
