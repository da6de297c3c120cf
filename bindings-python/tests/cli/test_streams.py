"""The command line with standard streams that are closed, full, or cannot encode what is printed."""

import os
import subprocess
from pathlib import Path

import pytest
import zkcoord
from conftest import TIMEOUT, Sandbox
from zkcoord import Client
from zkcoord_command import Running, environment, words

pytestmark = pytest.mark.slow


def shell(
    sandbox: Sandbox, redirection: str, *arguments: str, **more: str
) -> subprocess.CompletedProcess[str]:
    """Runs the command line in a shell with the redirection."""
    command = [
        "sh",
        "-c",
        f'exec "$@" {redirection}',
        "sh",
        *(os.fsdecode(word) for word in words(*arguments)),
    ]
    return subprocess.run(
        command, env=environment(sandbox, **more), capture_output=True, text=True, timeout=TIMEOUT
    )


@pytest.mark.parametrize("redirection", ["<&-", ">&-", "2>&-", "<&- >&- 2>&-", ">/dev/full", "2>/dev/full"])
@pytest.mark.unix("a shell")
def test_a_locked_command_runs_whatever_its_streams_are(
    sandbox: Sandbox, tmp_path: Path, redirection: str
) -> None:
    made = tmp_path / "made"
    for options in ([], ["--json", "--verbose"]):
        ran = shell(sandbox, redirection, "lock", *options, "/l", "--", "touch", str(made))
        assert (ran.returncode, made.exists()) == (0, True), ran.stderr
        assert "bug" not in ran.stderr
        made.unlink()


@pytest.mark.parametrize("redirection", [">/dev/full", ">&-"])
@pytest.mark.unix("a shell")
def test_a_result_that_cannot_be_written_is_reported(
    sandbox: Sandbox, client: Client, redirection: str
) -> None:
    for arguments in (
        ["counter", "/n", "add", "5"],
        ["counter", "/n", "watch"],
        ["inspect", "/l"],
        ["--help"],
    ):
        ran = shell(sandbox, redirection, *arguments)
        assert ran.returncode == 71, ran
        assert "could not be written to stdout" in ran.stderr
        assert len(ran.stderr.splitlines()) == 1, ran.stderr
    assert client.counter("/n").get() == 5


@pytest.mark.unix("a shell")
def test_a_command_that_needs_more_files_than_allowed_is_not_run(sandbox: Sandbox) -> None:
    command = words("lock", "/lock", "--", "echo", "run")
    limited = ["sh", "-c", 'ulimit -n 10; exec "$@"', "sh", *command]
    ran = subprocess.run(limited, env=environment(sandbox), capture_output=True, text=True, timeout=TIMEOUT)
    assert (ran.returncode, ran.stdout, ran.stderr) == (
        126,
        "",
        "zkcoord: error: echo: Too many open files\n",
    )


@pytest.mark.unix("a shell")
def test_a_full_stderr_does_not_change_the_exit_code(sandbox: Sandbox) -> None:
    assert shell(sandbox, "2>/dev/full", "lock", "/l", "--", "no-such-command").returncode == 127
    assert shell(sandbox, "2>/dev/full", "inspect").returncode == 64


def test_a_reader_that_ends_ends_the_command_as_others(sandbox: Sandbox, client: Client) -> None:
    watching = Running(sandbox, "counter", "/n", "watch")
    assert watching.line() == "0"
    assert watching.process.stdout is not None
    watching.process.stdout.close()
    client.counter("/n").add()
    assert watching.process.wait(TIMEOUT) == 141
    assert watching.process.stderr is not None
    assert watching.process.stderr.read() == ""


@pytest.mark.unix("a shell")
def test_an_identity_is_printed_under_any_locale(sandbox: Sandbox) -> None:
    coding = {"PYTHONIOENCODING": "ascii", "PYTHONUTF8": "0", "PYTHONCOERCECLOCALE": "0", "LC_ALL": "C"}
    with zkcoord.connect(sandbox.hosts, identity="grün") as holder, holder.mutex("/l").acquire():
        ran = shell(sandbox, "", "inspect", "/l", **coding)
    assert ran.returncode == 0, ran.stderr
    assert r"gr\xfcn" in ran.stdout
