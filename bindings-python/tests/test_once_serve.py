"""The scheduler in the process."""

import subprocess
import sys
from contextlib import ExitStack
from datetime import timedelta

import pytest
import zkcoord
from conftest import TIMEOUT, eventually

REPLICA = """
import signal, sys, time, zkcoord
job, signals = zkcoord.connect(sys.argv[1]).once("/job", every=3600), []
stop = job.leave if sys.argv[2] == "leave" else sys.exit
signal.signal(signal.SIGTERM, lambda *_: signals.append(stop()))

def work(guard):
    print("started", flush=True)
    while not signals:
        time.sleep(0.01)

job.serve(work)
"""


@pytest.mark.parametrize(("handler", "is_repeated"), [("leave", False), ("exit", True)])
@pytest.mark.unix("signals")
def test_sigterm_finishes_the_run_or_leaves_it_to_another_host(sandbox, client, handler, is_repeated):
    command = [sys.executable, "-c", REPLICA, sandbox.hosts, handler]
    with ExitStack() as stack:
        replica = stack.enter_context(subprocess.Popen(command, stdout=subprocess.PIPE))
        stack.callback(replica.kill)
        assert replica.stdout.readline() == b"started\n"
        replica.terminate()
        assert replica.wait(TIMEOUT) == 0
    assert bool(client.once("/job", every=3600).run(lambda: True, TIMEOUT)) is is_repeated


def test_a_failure_is_logged_and_retried_until_the_handler_raises(client, caplog):
    errors = []

    def handle(error):
        errors.append(error)
        if len(errors) == 2:
            raise error

    with pytest.raises(ZeroDivisionError):
        client.once("/job", every=3600).serve(lambda _: 1 / 0, on_error=handle)
    assert len(errors) == 2
    assert eventually(lambda: caplog.text.count("a job failed") == 2)


def test_every_loop_logs_a_failure_once_as_an_error_with_its_exception(client, caplog):
    def fail(*_):
        raise KeyError("customer")

    def give_up(*arguments):
        raise arguments[-1]

    job, election, shards = client.once("/job", every=3600), client.election("/e"), client.shards("/s", 1)
    for loop in (job.serve, election.run, shards.run):
        caplog.clear()
        with pytest.raises(KeyError) as caught:
            loop(fail, on_error=give_up)
        logged = [(it.levelname, it.exc_info[1]) for it in caplog.records if "customer" in it.getMessage()]
        assert logged == [("ERROR", caught.value)]


@pytest.mark.parametrize(
    "setup",
    [
        "",
        "logging.basicConfig()",
        "logging.basicConfig(level=logging.CRITICAL)",
        "import logging.config; logging.config.dictConfig({'version': 1})",
    ],
)
def test_stderr_shows_the_traceback_of_a_failed_job_once(sandbox, setup):
    program = f"""
        import logging
        {setup}
        job = zkcoord.connect(hosts).once("/job", every=3600)
        def write_report(guard):
            job.leave()
            raise KeyError("customer")
        job.serve(write_report)
    """
    _, stderr = sandbox.run_python(program).communicate(timeout=TIMEOUT)
    assert stderr.count("in write_report") == 1, stderr


def test_a_log_handler_does_not_block_the_event_loop(sandbox):
    program = """
        import asyncio, logging, threading
        from zkcoord import aio
        has_ended = threading.Event()
        class Slow(logging.Handler):
            def emit(self, record):
                print(has_ended.wait(5), repr(record.exc_info[1]))
        logging.root.addHandler(Slow(logging.ERROR))
        async def main():
            async with aio.connect(hosts) as client:
                job = client.once("/job", every=3600)
                async def write_report(guard):
                    job.leave()
                    raise KeyError("customer")
                await job.serve(write_report)
            has_ended.set()
        asyncio.run(main())
    """
    assert sandbox.run_python(program).communicate(timeout=TIMEOUT) == ("True KeyError('customer')\n", "")


def test_a_job_that_exits_with_0_has_succeeded(client):
    job = client.once("/job", every=3600)
    with pytest.raises(SystemExit):
        job.serve(lambda _: sys.exit(0))
    assert job.status().last_success


def test_the_options_arrive(client):
    assert client.once("/job", schedule="0 9 29 2 *", max_delay=timedelta(seconds=1)).run(lambda: 1) is None
    with pytest.raises(zkcoord.InvalidArgument, match="needs a schedule or a period"):
        client.once("/job", key="a").serve(print)
