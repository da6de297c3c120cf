"""Commands are started as by flock, and orphans are collected as by tini."""

import os
import shutil
import signal
import subprocess
from pathlib import Path

import pytest
from conftest import REFUSING, TIMEOUT, Sandbox, eventually
from zkcoord import Client
from zkcoord_command import Running, await_end, call, environment, run, state, words

pytestmark = [pytest.mark.slow, pytest.mark.unix("supervising a command")]


def script(folder: Path, contents: bytes) -> str:
    file = folder / "job"
    file.write_bytes(contents)
    file.chmod(0o755)
    return str(file)


def test_a_script_without_an_interpreter_runs_in_sh_and_dies_with_zkcoord(
    sandbox: Sandbox, tmp_path: Path
) -> None:
    running = Running(
        sandbox, "lock", "/lock", "--", script(tmp_path, b'echo "$$ $1"; exec sleep 600\n'), "a b"
    )
    pid, _, argument = running.line().partition(" ")
    assert argument == "a b"
    running.signal(signal.SIGKILL)
    running.finish()
    await_end(int(pid))
    sandbox.expire_holder("/lock")


@pytest.mark.parametrize(
    ("contents", "code", "cause"),
    [
        (b"#!/bin/sh\r\necho ran\r\n", 127, "CRLF"),
        (b"\xef\xbb\xbf#!/bin/sh\necho ran\n", 126, "byte order mark"),
    ],
)
def test_a_script_from_windows_is_named_as_such(
    sandbox: Sandbox, tmp_path: Path, contents: bytes, code: int, cause: str
) -> None:
    script(tmp_path, contents)
    ran = run(sandbox, "lock", "/lock", "--", "job", PATH=f"{tmp_path}:{os.environ['PATH']}")
    assert (ran.code, ran.out, cause in ran.err) == (code, "", True), ran


def children(pid: int) -> list[int]:
    return [int(child) for child in Path(f"/proc/{pid}/task/{pid}/children").read_text().split()]


def test_the_first_process_of_a_container_collects_orphans_while_it_waits(
    sandbox: Sandbox, client: Client
) -> None:
    container = ["unshare", "--map-root-user", "--pid", "--fork", "--kill-child"]
    if not shutil.which("unshare") or subprocess.run([*container, "true"], capture_output=True).returncode:
        pytest.skip("this machine allows no PID namespace")
    # As an entry point does that starts a helper first.
    entry = [*container, "sh", "-c", '(sleep 600 &); exec "$@"', "sh"]
    with client.mutex("/lock").acquire(timeout=TIMEOUT):
        command = [*entry, *words("lock", "/lock", "--", "sh", "-c", "exit 7")]
        process = sandbox.reaped(subprocess.Popen(command, env=environment(sandbox)))
        sandbox.await_children("/lock", 2)
        (orphan,) = children(*children(process.pid))
        os.kill(orphan, signal.SIGKILL)
        assert eventually(lambda: state(orphan) is None)
    assert process.wait(TIMEOUT) == 7


def test_a_missing_shell_is_named_before_the_lock_is_requested(monkeypatch: pytest.MonkeyPatch) -> None:
    access = os.access
    monkeypatch.setattr(os, "access", lambda path, mode: path != "/bin/sh" and access(path, mode))
    ran = call(None, "lock", "--hosts", REFUSING, "/lock", "--", "true")
    assert (ran.code, "needs /bin/sh" in ran.err) == (69, True)
