"""What Python adds to the core's run loops: threads, contexts, exceptions, the log and the exit."""

import contextlib
import contextvars
import logging
import sys
import threading

import pytest
import zkcoord
from conftest import SHORT_SESSION_TIMEOUT, TIMEOUT, Background, eventually


def warnings(caplog):
    return [record.getMessage() for record in caplog.records if record.levelno >= logging.WARNING]


def test_the_exit_of_the_interpreter_waits_for_a_leader_and_a_job(sandbox, client):
    program = sandbox.run_python("""
        client, started, told = zkcoord.connect(hosts, session_timeout=20), threading.Barrier(3), threading.Event()

        def lead(guard):
            started.wait()
            guard.lost.wait()
            told.set()
            guard.create("/checkpoint", b"last")

        def job():
            started.wait()
            told.wait()

        threading.Thread(target=client.election("/leader").run, args=[lead], daemon=True).start()
        threading.Thread(target=client.once("/job").run, args=[job, 30], daemon=True).start()
        started.wait()
    """)
    assert program.communicate(timeout=TIMEOUT) == ("", "")
    assert client.value("/checkpoint").get().data == b"last"
    assert client.once("/job").status().last_success is not None


def test_functions_that_close_their_client_do_not_wait_for_each_other(client, caplog):
    both = threading.Barrier(2)

    def work(shard, guard):
        both.wait(TIMEOUT)
        client.close()

    with pytest.raises(zkcoord.ClosedError):
        client.shards("/closing", 2).run(work)
    assert not [line for line in warnings(caplog) if "/closing/" in line]


def test_a_failure_and_an_overrun_are_logged_while_the_run_still_waits(sandbox, caplog):
    shards = sandbox.client(SHORT_SESSION_TIMEOUT).shards("/shards", 2)
    both, go_on = threading.Barrier(2), threading.Event()

    def work(shard, guard):
        both.wait(TIMEOUT)
        if shard == 1:
            raise OSError("the disk\nis full \udc80" + "!" * 100_000)
        go_on.wait(2 * TIMEOUT)

    running = Background(lambda: shards.run(work))
    assert eventually(lambda: any("after its grace period" in line for line in warnings(caplog)))
    (failure,) = (line for line in warnings(caplog) if r"OSError: the disk\nis full" in line)
    assert len(failure) < 2000
    go_on.set()
    with pytest.raises(OSError, match="the disk"):
        running.finish()
    # A handler that writes UTF-8 would lose the whole record if its traceback had the lone surrogate.
    assert rb"is full \udc80" in caplog.text.encode().partition(b"Traceback")[2]


def test_a_close_that_no_server_confirms_is_logged(proxied, caplog):
    client = proxied.client()
    session = f"session={client.session_id:#x}"
    proxied.proxy.hold_requests()
    client.close()
    assert eventually(
        lambda: any("confirmed the close" in line and session in line for line in warnings(caplog))
    )


@pytest.mark.parametrize("recipe", ["election", "shards"])
def test_on_error_cannot_swallow_an_exit_and_ends_the_run_if_it_raises(client, recipe):
    run = (client.election("/leader") if recipe == "election" else client.shards("/shards", 1)).run
    with pytest.raises(SystemExit):
        run(lambda *_: sys.exit(3), on_error=lambda *_: None)
    with pytest.raises(KeyError):
        run(lambda *_: 1 / 0, on_error=lambda *_: {}["handler"])
    with pytest.raises(zkcoord.InvalidArgument, match="on_error"):
        run(lambda *_: None, on_error="ignore")


def test_no_shard_waits_for_the_thread_of_another_to_start(client, monkeypatch):
    shards, starting, start = client.shards("/shards", 4), threading.Barrier(4), threading.Thread.start

    def slow_start(thread):
        starting.wait(TIMEOUT)
        start(thread)

    monkeypatch.setattr(threading.Thread, "start", slow_start)
    shards.run(lambda shard, guard: shards.leave())
    assert not starting.broken


def test_a_close_ends_nested_runs_while_the_outer_function_still_has_its_grace(sandbox, client):
    started = threading.Event()

    def lead(guard):
        with pytest.raises(zkcoord.ClosedError):
            client.shards("/shards", 1).run(lambda shard, inner: (started.set(), inner.lost.wait()))
        with pytest.raises(zkcoord.ClosedError):
            client.once("/job").run(lambda: None, TIMEOUT)
        guard.create("/checkpoint", b"")

    leading = Background(lambda: client.election("/leader").run(lead))
    assert started.wait(TIMEOUT)
    client.close()
    with pytest.raises(zkcoord.ClosedError):
        leading.finish()
    assert "checkpoint" in sandbox.children("")


@pytest.mark.parametrize(("grace_period", "timeout"), [(0, None), (3600, 0.4)])
def test_the_grace_period_and_the_timeout_bound_a_close(sandbox, grace_period, timeout):
    client = zkcoord.connect(sandbox.hosts, session_timeout=60, grace_period=grace_period)

    def close():
        with contextlib.suppress(zkcoord.AcquireTimeout):
            client.close(timeout=timeout)

    rival = sandbox.client().mutex("/lock")
    with client.mutex("/lock"):
        closing = threading.Thread(target=contextvars.Context().run, args=[close])
        closing.start()
        closing.join(20)  # the default is 22.5 s
        assert not closing.is_alive()
        with pytest.raises(zkcoord.AcquireTimeout):
            rival.acquire(timeout=0.3)
    rival.acquire(timeout=20).release()


def test_a_close_tells_blocks_after_the_last_job_and_then_admits_nested_ones_only(sandbox):
    client = zkcoord.connect(sandbox.hosts, session_timeout=60, grace_period=3600)
    started, told = threading.Barrier(3), threading.Event()

    def elsewhere(fn):
        return Background(lambda: contextvars.Context().run(fn))

    def step():
        with client.mutex("/inner") as inner:
            started.wait(TIMEOUT)
            return told.wait(TIMEOUT) and not inner.lost.wait(0.1)

    def lead(guard):
        started.wait(TIMEOUT)
        guard.lost.wait()
        told.set()

    running = elsewhere(lambda: client.once("/job").run(lambda: elsewhere(step).finish(), TIMEOUT))
    leading = elsewhere(lambda: client.election("/leader").run(lead))
    started.wait(TIMEOUT)
    with client.mutex("/outer") as outer:
        closing = elsewhere(client.close)
        assert running.finish()
        assert outer.lost.wait(TIMEOUT)
        with pytest.raises(zkcoord.ClosedError):
            elsewhere(client.mutex("/new").locked(pytest.fail)).finish()
        with client.mutex("/new").acquire(TIMEOUT) as nested:
            nested.create("/checkpoint", b"")
    closing.finish()
    with pytest.raises(zkcoord.ClosedError):
        leading.finish()


@pytest.mark.unix("signals")
def test_a_close_in_a_signal_handler_does_not_hold_up_the_function_that_it_interrupts(sandbox):
    program = sandbox.run_python("""
        client = zkcoord.connect(hosts, session_timeout=20, grace_period=3600)
        signal.signal(signal.SIGTERM, lambda *_: client.close())
        started, cleaned_up = threading.Event(), threading.Event()

        def job():
            started.set()
            print(cleaned_up.wait(10))

        def lead(guard):
            signal.raise_signal(signal.SIGTERM)
            cleaned_up.set()

        threading.Thread(target=client.once("/job").run, args=[job, 30]).start()
        started.wait()
        try:
            client.election("/leader").run(lead)
        except zkcoord.ClosedError:
            pass
    """)
    assert program.communicate(timeout=TIMEOUT) == ("True\n", "")


@pytest.mark.unix("signals")
@pytest.mark.parametrize("stop", ["stop()", "signal.raise_signal(signal.SIGTERM)"])
def test_a_close_within_a_function_flushes_before_it_returns(sandbox, client, stop):
    program = sandbox.run_python(f"""
        client = zkcoord.connect(hosts, session_timeout=20, grace_period=60)
        hits = client.striped_counter("/hits", flush_interval=3600)

        def stop(*_):
            client.close()
            signal.raise_signal(signal.SIGKILL)

        signal.signal(signal.SIGTERM, stop)
        client.election("/leader").run(lambda guard: (hits.add(100), {stop}))
    """)
    assert program.communicate(timeout=TIMEOUT) == ("", "")
    assert client.striped_counter("/hits").sum() == 100


def test_a_loop_that_restarts_serve_ends_with_its_client(client):
    jobs = [client.once(path, every=60) for path in ("/one", "/other")]
    client.close()
    for job in jobs:
        job.serve(pytest.fail)
        with pytest.raises(zkcoord.ClosedError):
            job.serve(pytest.fail)


def test_a_close_does_not_wait_for_a_generator_that_its_caller_has_suspended(client):
    @client.mutex("/lock").locked()
    def rows():
        yield from range(3)

    with contextlib.closing(rows()) as suspended:
        next(suspended)
        client.close()
        assert client.state == "closed"


def test_a_close_leaves_a_leader_the_lock_that_it_holds_on_another_thread(sandbox):
    client = zkcoord.connect(sandbox.hosts, session_timeout=60, grace_period=3600)
    started, kept = threading.Event(), []

    def step(guard):
        with client.mutex("/inner") as inner:
            started.set()
            kept.append(guard.lost.wait(TIMEOUT) and not inner.lost.wait(0.1))

    def lead(guard):
        Background(lambda: contextvars.Context().run(step, guard)).finish()

    leading = Background(lambda: client.election("/leader").run(lead))
    assert started.wait(TIMEOUT)
    client.close()
    with pytest.raises(zkcoord.ClosedError):
        leading.finish()
    assert kept == [True]


def test_a_job_that_returns_during_an_outage_has_not_overrun(proxied, caplog):
    client = proxied.client(SHORT_SESSION_TIMEOUT)
    with pytest.raises(zkcoord.ZkcoordError):
        client.once("/returned").run(proxied.proxy.hold_requests, TIMEOUT)
    client.close()
    assert not [line for line in warnings(caplog) if "grace period" in line and "/returned" in line]


@pytest.mark.parametrize("recipe", ["election", "shards"])
@pytest.mark.parametrize("link", ["__cause__", "__context__", "group", "quoted", "unrelated"])
def test_only_an_error_that_an_outage_caused_is_retried(proxied, recipe, link):
    client, calls = proxied.client(), []
    loop = client.election("/leader") if recipe == "election" else client.shards("/shards", 1)

    def work(*_):
        calls.append(None)
        if len(calls) > 1:
            raise ValueError("a bad row")
        proxied.proxy.hold_replies()
        with pytest.raises(zkcoord.AcquireTimeout) as outage:
            client.counter("/visits").get(timeout=0.05)
        proxied.proxy.hold_replies(False)
        error = ValueError(f"no visits: {outage.value}" if link == "quoted" else "a bad row")
        setattr(error, link, outage.value)
        raise ExceptionGroup("a batch", [outage.value]) if link == "group" else error

    with pytest.raises(ValueError, match="a bad row"):
        loop.run(work)
    assert len(calls) == (1 if link == "unrelated" else 2)
