import logging
from typing import Any

import pytest
import zkcoord
from conftest import TIMEOUT, Proxied, Sandbox, eventually
from zkcoord import Client


def test_a_loss_is_a_warning_of_the_logger_zkcoord(
    sandbox: Sandbox, client: Client, caplog: pytest.LogCaptureFixture
) -> None:
    caplog.set_level(logging.INFO, "zkcoord")
    with client.mutex("/lock").acquire() as guard:
        sandbox.observer.delete(sandbox.root + guard.node)
        assert guard.lost.wait(TIMEOUT)

    def lines() -> list[tuple[str, int, str]]:
        return [record for record in caplog.record_tuples if guard.node in record[2]]

    assert eventually(lambda: len(lines()) == 1)
    name, level, message = lines()[0]
    assert (name, level) == ("zkcoord", logging.WARNING)
    assert message.startswith("lock lost node=/lock/")
    assert "deleted by somebody else" in message


def test_connections_are_information(proxied: Proxied, caplog: pytest.LogCaptureFixture) -> None:
    caplog.set_level(logging.INFO, "zkcoord")
    with zkcoord.connect(proxied.hosts) as client:
        session = client.session_id
        proxied.proxy.refuse()
        for text in ("connected, with a new session", "the connection is lost; connecting again"):
            assert eventually(lambda text=text: text in caplog.text), text  # type: ignore[misc]
        assert {record.levelno for record in caplog.records} == {logging.INFO}
        # In hexadecimal, as in the logs of ZooKeeper.
        assert caplog.text.count(f"session={session:#x}\n") == 2
    assert eventually(lambda: "no server confirmed the close" in caplog.text)


def test_no_line_contains_a_secret(proxied: Proxied, caplog: pytest.LogCaptureFixture) -> None:
    """At the level with the most lines, and with everything that fails."""
    caplog.set_level(logging.DEBUG, "zkcoord")
    client = zkcoord.connect(proxied.hosts, auth=("digest", "user:S3CRET"), acl="creator")
    client.mutex("/lock").acquire().release()
    bad: list[Any] = [("nothing", "user:S3CRET"), ("x509", b"S3CRET")]
    for auth in bad:
        with pytest.raises(zkcoord.ZkcoordError):
            zkcoord.connect(proxied.hosts, auth=auth, acl="open", connect_timeout=1)
    proxied.proxy.refuse()
    assert eventually(lambda: client.state == "suspended")
    assert eventually(lambda: any("could not reconnect" in line for line in caplog.messages))
    client.close()
    assert "S3CRET" not in caplog.text


def test_a_program_without_a_configured_log_prints_warnings(sandbox: Sandbox) -> None:
    program = sandbox.run_python("""
        import logging, threading
        logged = threading.Event()
        logging.lastResort.flush = logged.set
        client = zkcoord.connect(hosts)
        guard = client.mutex("/lock").acquire()
        client.reentrant_mutex("/other").acquire().delete(guard.node)
        guard.lost.wait()
        guard.release()
        logged.wait()
    """)
    out, err = program.communicate(timeout=TIMEOUT)
    assert "lock lost" in err
    assert out == ""


@pytest.mark.parametrize(
    ("setting", "stream"),
    [
        ("pass", "err"),
        ("logger.addHandler(logging.StreamHandler(sys.stdout))", "out"),
        ("logger.addHandler(logging.NullHandler())", None),
        ("logger.setLevel(logging.CRITICAL)", None),
        ("logging.disable()", None),
    ],
)
def test_a_disabled_logger_honours_its_own_settings(sandbox, setting, stream):
    program = sandbox.run_python(f"""
        import logging.config, sys, threading
        from zkcoord._runtime import log
        logging.config.dictConfig(dict(version=1))
        logger, logged, write = logging.getLogger("zkcoord"), threading.Event(), log._log
        log._log = lambda level, line: (write(level, line), "lock lost" in line and logged.set())
        {setting}
        client = zkcoord.connect(hosts)
        guard = client.mutex("/lock").acquire()
        client.reentrant_mutex("/other").acquire().delete(guard.node)
        guard.lost.wait()
        guard.release()
        logged.wait()
        job = client.once("/job", every=3600)
        job.serve(lambda guard: (job.leave(), dict()["customer"]))
    """)
    printed = dict(zip(["out", "err"], program.communicate(timeout=TIMEOUT), strict=True))
    for text in ("lock lost", "KeyError"):
        assert [name for name in printed if text in printed[name]] == ([stream] if stream else []), printed


def test_a_loss_under_another_exception_is_counted_and_logged(sandbox, client, caplog):
    def block():
        with client.mutex("/lock", name="exiting") as guard:
            sandbox.observer.delete(sandbox.root + guard.node)
            raise SystemExit(0)

    with pytest.raises(SystemExit):
        block()
    assert client.metrics().value("zkcoord.lock.losses", name="exiting") == 1
    assert eventually(lambda: "lock lost" in caplog.text)


def test_the_failures_of_an_event_loop_share_one_thread_and_barely_delay_the_exit(sandbox: Sandbox) -> None:
    program = sandbox.run_python("""
        import asyncio, logging, threading, time
        from zkcoord import aio

        class Mail(logging.Handler):
            def emit(self, record):
                if record.exc_info:
                    print("mail", flush=True)
                    time.sleep(1)

        async def main():
            async with aio.connect(hosts) as client:
                shards, failed = client.shards("/shards", count=64), set()

                def note(shard, error):
                    failed.add(shard)
                    if len(failed) == 64:
                        shards.leave()

                await shards.run(lambda shard, guard: 1 / 0, on_error=note)
            print("threads", sum(thread.name == "zkcoord-log" for thread in threading.enumerate()), flush=True)

        logging.getLogger().addHandler(Mail())
        asyncio.run(main())
    """)
    out, _ = program.communicate(timeout=TIMEOUT)
    assert "threads 1" in out
    assert 0 < out.partition("threads")[2].count("mail") <= 3
