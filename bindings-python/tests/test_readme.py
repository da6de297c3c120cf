"""Runs the Python code of the main README: the first program, and the table of uses."""

import re

import pytest
from conftest import TIMEOUT, Sandbox
from documents import ROOT, blocks, noted
from zkcoord import Client

(PROGRAM,) = blocks("../README")
USES = re.findall(r"\| `(client\..*?)` \|", (ROOT / "README.md").read_text())


def test_the_program_prints_a_token_and_the_count(sandbox: Sandbox) -> None:
    assert "localhost:2181" in PROGRAM
    running = sandbox.run_python(noted(PROGRAM).replace('"localhost:2181"', "hosts"))
    output, errors = running.communicate(timeout=TIMEOUT)
    assert re.fullmatch(r"writing the report, with fencing token \d+\nreports so far: 1\n", output), errors


def test_the_table_has_fourteen_uses() -> None:
    assert len(USES) == 14


@pytest.mark.parametrize("use", USES)
def test_each_use_runs(client: Client, use: str) -> None:
    calls: list[object] = []
    names = dict.fromkeys(("lead", "query"), lambda *arguments: calls.append(arguments))
    values = {"client": client, "path": "/path", "key": "user-1", "name": "worker-1", "data": b"on"}
    values["paths"] = ["/first", "/second"]
    if "(work)" in use:
        # A worker runs until it leaves or its function fails.
        with pytest.raises(ZeroDivisionError):
            eval(use, {**values, "work": lambda shard, guard: shard / 0})
    elif ".serve(" in use:
        # A job is served until its client is closed.
        eval(use.replace("0 2", "* * *"), {**values, "job": lambda guard: client.close()})
        assert client.state == "closed"
    else:
        eval(use, values | names)
    assert len(calls) == ("(lead)" in use or "query" in use)
