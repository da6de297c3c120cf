"""Runs the Python code of the documentation: each program in a process of its own, and the snippets with a client."""

import ast
import asyncio
import inspect
import os
import re
import subprocess
import sys
import threading
from pathlib import Path
from types import CodeType
from typing import Any

import pytest
import zkcoord
from conftest import TIMEOUT, Sandbox
from documents import ROOT, blocks, noted
from zkcoord import Client, aio


def _is_program(block: str) -> bool:
    return block.startswith("import ") and ("import zkcoord" in block or "from zkcoord" in block)


PROGRAMS = list(filter(_is_program, blocks("python")))
# The other pages have tests of their own.
PAGES = [
    page.stem
    for page in sorted((ROOT / "docs").glob("*.md"))
    if page.stem not in ("frameworks", "tls-and-acls", "tutorial")
]
SNIPPETS = [
    pytest.param(block, id=f"{page}: {block.strip().splitlines()[0]}")
    for page in PAGES
    for block in blocks(page)
    if not _is_program(block)
]


def _run(sandbox: Sandbox, program: str) -> "subprocess.Popen[str]":
    return sandbox.reaped(
        subprocess.Popen(
            [sys.executable, "-W", "error", "-c", noted(program)],
            env={**os.environ, "ZKCOORD_HOSTS": sandbox.hosts},
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            text=True,
        )
    )


def test_the_programs_print_what_they_claim(sandbox: Sandbox, client: Client) -> None:
    assert len(PROGRAMS) == 2
    for program in PROGRAMS:
        running = _run(sandbox, program)
        assert running.communicate(timeout=TIMEOUT) == ("writing, with a fencing token\n", "")
    with client.mutex("/locks/report"):
        waiting = [_run(sandbox, program) for program in PROGRAMS]
        for running in waiting:
            assert running.communicate(timeout=TIMEOUT) == (
                "the lock is busy, or ZooKeeper is unreachable\n",
                "",
            )


@pytest.mark.parametrize(
    ("page", "output"), [("lost-locks", "refused a late write\nfinal\n"), ("testing", "")]
)
def test_the_program_of_a_page_runs(sandbox: Sandbox, page: str, output: str) -> None:
    (program,) = filter(_is_program, blocks(page))
    running = _run(sandbox, program)
    # One of them starts a server.
    assert running.communicate(timeout=3 * TIMEOUT) == (output, "")
    assert running.returncode == 0


def test_the_program_of_the_groups_sees_another_member(sandbox: Sandbox, client: Client) -> None:
    running = _run(sandbox, next(filter(_is_program, blocks("groups"))))
    with client.group("/workers").join("other", b"ready"):
        assert running.communicate(timeout=TIMEOUT) == ("two workers are ready\n", "")


def test_workers_process_each_order_once(
    sandbox: Sandbox, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("ORDERS", str(tmp_path / "orders.db"))
    (program,) = filter(_is_program, blocks("shards"))
    for running in [_run(sandbox, program) for _ in range(2)]:
        assert running.communicate(timeout=3 * TIMEOUT) == ("200 orders were processed once\n", "")


@pytest.mark.parametrize("snippet", SNIPPETS)
def test_the_snippets_run(sandbox: Sandbox, client: Client, snippet: str) -> None:
    code = compile(noted(snippet), "documentation", "exec", ast.PyCF_ALLOW_TOP_LEVEL_AWAIT)
    names: dict[str, Any] = {
        "client": client,
        "asyncio": asyncio,
        "hosts": sandbox.hosts,
        "old_lock": threading.Lock(),
        "query": lambda key: None,
        "pytest": pytest,
        "rows": [1, 2],
        "schedule": lambda fence: names["election"].resign(),
        "write": lambda *row, fence: fence,
        "write_report": lambda **_: None,
        "zkcoord": zkcoord,
    }
    if not code.co_flags & inspect.CO_COROUTINE:
        exec(code, names)
        return

    async def run(code: CodeType) -> None:
        async with aio.connect(sandbox.hosts) as client:
            await eval(code, {**names, "client": client})

    asyncio.run(run(code))


@pytest.mark.parametrize("page", ["cli", "operations", "servers"])
def test_the_commands_run(sandbox: Sandbox, page: str, tmp_path: Path) -> None:
    report = tmp_path / "make-report"
    report.write_text("#!/bin/sh\n")
    report.chmod(0o755)
    script = "".join(map(noted, blocks(page, "sh"))).replace("zk1:2181,zk2:2181,zk3:2181", sandbox.hosts)
    # Ends with Ctrl-C only.
    script = re.sub(r"(.* --watch \S+).*", r"timeout --signal=INT 2 \1 || [ $? = 124 ]", script)
    path = f"{Path(sys.executable).parent}:{os.environ['PATH']}"
    ran = subprocess.run(
        ["sh", "-e", "-c", script],
        cwd=tmp_path,
        env={**os.environ, "ZKCOORD_HOSTS": sandbox.hosts, "PATH": path},
        capture_output=True,
        text=True,
        timeout=3 * TIMEOUT,
    )
    assert ran.returncode == 0, ran.stdout + ran.stderr


def test_the_tutorial_quotes_a_service_whose_tests_pass() -> None:
    folder = ROOT / "examples/tutorial"
    code = noted("".join(file.read_text() for file in folder.glob("*.py")))
    assert [block for block in blocks("tutorial") if block not in code] == []
    ran = subprocess.run([sys.executable, "-m", "pytest", folder], capture_output=True, text=True)
    assert ran.returncode == 0, ran.stdout + ran.stderr
