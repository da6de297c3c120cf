"""``zkcoord lock --skip-ok`` hides a busy lock, and nothing else."""

import json

import pytest
from conftest import Proxied, Sandbox
from zkcoord import Client
from zkcoord_command import Running, call, run

pytestmark = [pytest.mark.slow, pytest.mark.unix("supervising a command")]


@pytest.mark.parametrize("waiting", [[], ["--try"], ["--timeout", "3"]])
def test_a_busy_lock_is_skipped_silently(sandbox: Sandbox, client: Client, waiting: list[str]) -> None:
    with client.mutex("/lock"):
        assert run(sandbox, "lock", "--skip-ok", *waiting, "/lock", "--", "echo", "ran") == (0, "", "")


def test_json_reports_the_skip(sandbox: Sandbox, client: Client) -> None:
    with client.semaphore("/lock", 1):
        ran = call(sandbox, "lock", "--skip-ok", "--json", "--permits", "1", "/lock", "--", "true")
    assert (ran.code, json.loads(ran.err)) == (0, {"event": "skipped", "why": "held"})


def test_the_failure_of_the_command_is_passed_on(sandbox: Sandbox) -> None:
    assert run(sandbox, "lock", "--skip-ok", "/lock", "--", "sh", "-c", "exit 75").code == 75


def test_an_outage_is_not_skipped(proxied: Proxied) -> None:
    with proxied.client().mutex("/lock"):
        waiting = Running(proxied, "lock", "--skip-ok", "--timeout", "4", "/lock", "--", "true")
        proxied.await_children("/lock", 2)
        proxied.proxy.refuse()
        proxied.proxy.cut()
        assert waiting.finish().code == 75
        proxied.proxy.refuse(False)
