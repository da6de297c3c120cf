"""Jobs that end by ``sys.exit()``, as the commands of click and argparse do."""

import os
import signal
import sys
from collections.abc import Callable
from functools import partial
from typing import Any

import pytest
from conftest import TIMEOUT, Sandbox
from zkcoord import Client, aio

CODES = pytest.mark.parametrize(("code", "counts"), [(0, True), (None, True), (1, False), ("failed", False)])


def is_done(client: Client, path: str) -> bool:
    return client.once(path).run(lambda: "ran") is None


@CODES
def test_the_exit_code_of_a_job_decides(client: Client, code: int | str | None, counts: bool) -> None:
    with pytest.raises(SystemExit):
        client.once("/run").run(lambda: sys.exit(code))
    with pytest.raises(SystemExit), client.once("/block").begin():
        sys.exit(code)
    assert is_done(client, "/run") is is_done(client, "/block") is counts


@CODES
async def test_it_decides_in_asyncio(
    sandbox: Sandbox, client: Client, code: int | str | None, counts: bool
) -> None:
    async with aio.connect(sandbox.hosts) as other:
        with pytest.raises(SystemExit):
            await other.once("/run").run(lambda: sys.exit(code))
        with pytest.raises(SystemExit):
            async with await other.once("/block").begin():
                sys.exit(code)
    assert is_done(client, "/run") is is_done(client, "/block") is counts


@pytest.mark.unix("signals")
def test_a_job_that_exits_after_ctrl_c_has_failed(client: Client) -> None:
    with pytest.raises(SystemExit), client.once("/job").begin():
        try:
            signal.default_int_handler(signal.SIGINT, None)
        except KeyboardInterrupt:
            sys.exit(0)
    assert not is_done(client, "/job")


@pytest.mark.parametrize(("name", "counts"), [("SIGTERM", False), ("SIGUSR1", True)])
@pytest.mark.unix("signals")
def test_a_cleanup_after_a_signal_to_shut_down_is_no_success(client: Client, name: str, counts: bool) -> None:
    number = getattr(signal, name)

    def work() -> None:
        try:
            signal.raise_signal(number)
        except SystemExit:
            # This job begins after the signal, so nothing interrupts it.
            with pytest.raises(SystemExit):
                client.once("/cleanup").run(sys.exit, TIMEOUT)
            sys.exit(0)

    before = signal.signal(number, lambda *_: sys.exit(0))
    try:
        with pytest.raises(SystemExit):
            client.once("/job").run(work, TIMEOUT)
    finally:
        signal.signal(number, before)
    assert (is_done(client, "/job"), is_done(client, "/cleanup")) == (counts, True)


def _forgets_its_arguments(number: int, frame: object) -> None:
    del number, frame
    sys.exit(0)


def _removes_itself(number: int, _frame: object) -> None:
    signal.signal(number, signal.SIG_DFL)
    sys.exit(0)


@pytest.mark.parametrize("handler", [partial(lambda *_: sys.exit()), _forgets_its_arguments, _removes_itself])
@pytest.mark.unix("signals")
def test_a_job_that_a_signal_handler_ends_has_failed(client: Client, handler: Callable[..., Any]) -> None:
    before = signal.signal(signal.SIGUSR1, handler)
    try:
        with pytest.raises(SystemExit):
            client.once("/job").run(lambda: os.kill(os.getpid(), signal.SIGUSR1))
    finally:
        signal.signal(signal.SIGUSR1, before)
    assert not is_done(client, "/job")


@pytest.mark.unix("signals")
def test_an_exit_for_an_unknown_signal_uses_no_attempt(client: Client) -> None:
    job = client.once("/job", attempts=1)
    before = signal.signal(signal.SIGTERM, _forgets_its_arguments)
    try:
        with pytest.raises(SystemExit):
            job.run(lambda: signal.raise_signal(signal.SIGTERM))
    finally:
        signal.signal(signal.SIGTERM, before)
    assert job.run(lambda: "ran") == "ran"


@pytest.mark.unix("fork")
def test_the_exit_of_a_forked_child_is_not_the_end_of_the_job(sandbox: Sandbox, client: Client) -> None:
    program = sandbox.run_python("""
        import warnings
        warnings.simplefilter("ignore", DeprecationWarning)  # of fork() with threads
        with zkcoord.connect(hosts) as client, client.once("/job").begin():
            if os.fork() == 0:
                sys.exit(0)
            sys.exit(f"the child ended with {os.wait()[1]}")
    """)
    assert program.communicate(timeout=TIMEOUT) == ("", "the child ended with 0\n")
    assert not is_done(client, "/job")
