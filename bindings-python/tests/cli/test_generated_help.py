"""The completions and the manual page."""

import json
import re
import shlex
import shutil
import subprocess
from pathlib import Path

import pytest
from conftest import TIMEOUT
from zkcoord_command import call

COMPLETIONS = {
    "zkcoord lo": ["lock"],
    "zkcoord --hosts zk1 lock /a --sha": ["--shared"],
    "zkcoord lock --scheme k": ["kazoo"],
    "zkcoord counter /n wa": ["watch"],
    "zkcoord counter --sha": [],
    "zkcoord lock /a -- true --sha": [],
}


@pytest.mark.parametrize("shell", ["bash", "fish"])
@pytest.mark.unix("a shell")
def test_a_shell_completes_commands_options_and_choices(shell: str, tmp_path: Path) -> None:
    if not shutil.which(shell):
        pytest.skip(f"{shell} is not installed")
    for line, expected in COMPLETIONS.items():
        ask = {
            "bash": f"COMP_WORDS=({line}); COMP_CWORD={line.count(' ')}; _zkcoord; printf '%s\\n' ${{COMPREPLY[*]}}",
            "fish": f"complete -C {shlex.quote(line)}",
        }
        script = call(None, "completions", shell).out + ask[shell]
        # fish writes to its user's folders.
        home = [f"{name}={tmp_path}" for name in ("HOME", "XDG_CONFIG_HOME", "XDG_DATA_HOME")]
        ran = subprocess.run(
            ["env", *home, shell, "-c", script], capture_output=True, text=True, cwd=tmp_path, timeout=TIMEOUT
        )
        assert (re.findall(r"^\S+", ran.stdout, re.MULTILINE), ran.stderr) == (expected, ""), line


@pytest.mark.parametrize("command", [["manual"], ["completions", "zsh"]])
def test_every_option_of_every_command_is_described(command: list[str]) -> None:
    text = call(None, *command).out.replace("\\-", "-")
    names = re.findall(r"^    ([a-z]+)\b", call(None, "--help").out, re.MULTILINE)
    assert "lock" in names
    for name in names:
        assert f".SS zkcoord {name} " in text or f"    {name}) " in text
        for option in re.findall(r"^  (--[a-z-]+)", call(None, name, "--help").out, re.MULTILINE):
            assert option in text


def test_the_manual_page_describes_the_json_of_an_error() -> None:
    section = call(None, "manual").out.partition(".SH JSON")[2]
    error = json.loads(call(None, "--json", "lock").err)["error"]
    assert [field for field in error if f'"{field}":' in section] == ["code", "message"]
