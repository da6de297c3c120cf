"""The end of a program: its locks are released at once, and nothing is printed."""

import time

import pytest
from conftest import LATENESS, TIMEOUT, Proxied, Sandbox, eventually
from zkcoord import Client

BLOCKING = """
guard = zkcoord.connect(hosts, session_timeout=60).mutex("/lock").acquire()
"""
ASYNCIO = """
import asyncio
from zkcoord import aio
async def hold():
    client = await aio.connect(hosts, session_timeout=60)
    return await client.mutex("/lock").acquire()
guard = asyncio.run(hold())
"""
END = {
    "ends": ("", 0, ""),
    "exits": ("sys.exit(3)", 3, ""),
    "fails": ("1 / 0", 1, "ZeroDivisionError"),
}


@pytest.mark.parametrize("program", [BLOCKING, ASYNCIO], ids=["blocking", "asyncio"])
@pytest.mark.parametrize("end", END)
def test_locks_are_released_when_the_program_exits(
    sandbox: Sandbox, client: Client, program: str, end: str
) -> None:
    last, status, message = END[end]
    running = sandbox.run_python(program + last)
    out, err = running.communicate(timeout=TIMEOUT)
    assert (running.returncode, out) == (status, "")
    assert message in err if message else err == ""
    # At once and not after 60 seconds; the servers may lag a little.
    with client.mutex("/lock").acquire(timeout=20):
        pass


@pytest.mark.timed  # the exit waits half a second for several round trips
def test_pending_additions_are_written_when_the_program_exits(sandbox: Sandbox, client: Client) -> None:
    program = sandbox.run_python("""
        zkcoord.connect(hosts).striped_counter("/n", flush_interval=3600).add(5)
        client = zkcoord.connect(hosts)
        client.striped_counter("/n", flush_interval=3600).add(7)
    """)
    _, err = program.communicate(timeout=TIMEOUT)
    # The first client becomes unreachable before the exit.
    assert "ResourceWarning: never closed" in err
    assert eventually(lambda: client.striped_counter("/n").sum() == 12)


@pytest.mark.timed  # a waiting thread sleeps for three seconds before it raises ClosedError
def test_waiting_threads_and_tasks_neither_delay_the_exit_nor_print(sandbox: Sandbox, client: Client) -> None:
    with client.mutex("/lock"):
        program = sandbox.run_python("""
            import asyncio
            from zkcoord import aio
            client = zkcoord.connect(hosts, session_timeout=60)
            for _ in range(4):
                threading.Thread(target=client.mutex("/lock").acquire, daemon=True).start()
                threading.Thread(target=client.counter("/n").watch().next, daemon=True).start()
            async def wait():
                async with aio.connect(hosts, session_timeout=60) as client, client.mutex("/lock"):
                    pass
            threading.Thread(target=lambda: asyncio.run(wait()), daemon=True).start()
            sys.stdin.readline()
        """)
        sandbox.await_children("/lock", 6)
        ended = time.monotonic()
        out, err = program.communicate("\n", timeout=TIMEOUT)
        assert time.monotonic() - ended < 3
        assert (program.returncode, out, err) == (0, "", "")
        sandbox.await_children("/lock", 1)


def test_calls_after_the_exit_handler_raise_closed_error(sandbox: Sandbox) -> None:
    program = sandbox.run_python("""
        import atexit
        def at_exit():
            try:
                guard.release()
                client.counter("/n").get()
            except zkcoord.ClosedError as error:
                print(error.code)
        atexit._clear()
        atexit.register(at_exit)
        zkcoord._exit.install()
        client = zkcoord.connect(hosts, session_timeout=60)
        guard = client.mutex("/lock").acquire()
    """)
    out, err = program.communicate(timeout=TIMEOUT)
    assert (program.returncode, out, err) == (0, "CLOSED\n", "")


def test_a_silent_server_does_not_delay_the_exit(proxied: Proxied) -> None:
    program = proxied.run_python("""
        clients = [zkcoord.connect(hosts, session_timeout=60) for _ in range(5)]
        guards = [client.mutex(f"/lock/{number}").acquire() for number, client in enumerate(clients)]
        clients[0].striped_counter("/n", flush_interval=3600).add(1)
        print("ready", flush=True)
        sys.stdin.readline()
    """)
    assert program.stdout is not None
    assert program.stdout.readline() == "ready\n"
    proxied.proxy.stall()
    started = time.monotonic()
    out, err = program.communicate("\n", timeout=TIMEOUT)
    assert out == ""
    assert all(line.startswith("no server confirmed the close") for line in err.splitlines()), err
    assert time.monotonic() - started < 0.5 + LATENESS


@pytest.mark.unix("fork")
def test_the_exit_of_a_child_does_not_touch_the_session_of_its_parent(
    sandbox: Sandbox, client: Client
) -> None:
    program = sandbox.run_python("""
        client = zkcoord.connect(hosts, session_timeout=60)
        guard = client.mutex("/lock").acquire()
        if os.fork() == 0:
            with zkcoord.connect(hosts) as own:
                own.counter("/n").increment()
            sys.exit()  # runs all exit handlers
        assert os.wait()[1] == 0
        print("child ended", flush=True)
        sys.stdin.readline()
        guard.check()
        print(client.counter("/n").increment(), flush=True)
    """)
    assert program.stdout is not None
    assert program.stdout.readline() == "child ended\n"
    assert client.mutex("/lock").try_acquire() is None
    out, err = program.communicate("\n", timeout=TIMEOUT)
    assert (program.returncode, out, err) == (0, "2\n", "")
    with client.mutex("/lock").acquire(timeout=20):
        pass


@pytest.mark.parametrize("work", ["time.sleep(0.01)", "pass", "time.sleep(60)"])
def test_a_callback_that_never_returns_delays_the_exit_only_for_a_time(sandbox: Sandbox, work: str) -> None:
    program = sandbox.run_python(f"""
        def callback():
            print("called", flush=True)
            while True:
                {work}
        client = zkcoord.connect(hosts)
        guard = client.mutex("/lock").acquire()
        guard.on_lost(callback)
        with client.mutex("/other").acquire() as other:
            other.delete(guard.node)
        guard.lost.wait()
        sys.stdin.readline()
        sys.exit(3)
    """)
    assert program.stdout is not None
    assert program.stdout.readline() == "called\n"
    _, err = program.communicate("\n", timeout=TIMEOUT)
    assert program.returncode == 3
    assert all(line.startswith("lock lost") for line in err.splitlines()), err


def test_an_exit_within_a_function_that_has_a_guard_prints_nothing(sandbox: Sandbox) -> None:
    process = sandbox.run_python("""
        import warnings
        warnings.simplefilter("ignore", ResourceWarning)  # as by default
        def main():
            guard = zkcoord.connect(hosts).mutex("/lock").acquire()
            sys.exit(3)
        main()
    """)
    assert (process.communicate(timeout=TIMEOUT), process.returncode) == (("", ""), 3)


@pytest.mark.unix("signals")
def test_ctrl_c_ends_the_grace_period_of_an_exit(sandbox: Sandbox) -> None:
    program = sandbox.run_python("""
        signal.signal(signal.SIGINT, signal.default_int_handler)
        client, started = zkcoord.connect(hosts, session_timeout=60, grace_period=3600), threading.Event()
        def lead(guard):
            started.set()
            guard.lost.wait()
            os.kill(os.getpid(), signal.SIGINT)
            time.sleep(3600)
        threading.Thread(target=client.election("/leader").run, args=[lead], daemon=True).start()
        started.wait()
    """)
    assert "KeyboardInterrupt" in program.communicate(timeout=TIMEOUT)[1]
    sandbox.await_children("/leader", 0)


@pytest.mark.parametrize("loss", ["guard.delete(guard.node)", "guard.max_hold(0.001)"])
def test_an_exit_does_not_wait_for_a_function_that_has_lost_its_lock(sandbox: Sandbox, loss: str) -> None:
    program = sandbox.run_python(f"""
        client, lost = zkcoord.connect(hosts, session_timeout=60), threading.Event()
        def lead(guard):
            guard.on_lost(lost.set)
            {loss}
            time.sleep(15)  # less than the grace period
            print("still leading", flush=True)
        threading.Thread(target=client.election("/leader").run, args=[lead], daemon=True).start()
        lost.wait()
    """)
    assert (program.communicate(timeout=TIMEOUT)[0], program.returncode) == ("", 0)


@pytest.mark.unix("signals")
@pytest.mark.parametrize(("handler", "error"), [("sys.exit()", ""), ("1 / 0", "ZeroDivisionError")])
def test_other_signals_do_not_end_the_grace_period(sandbox: Sandbox, handler: str, error: str) -> None:
    program = sandbox.run_python(f"""
        client = zkcoord.connect(hosts, session_timeout=60, grace_period=3600)
        started, handled = threading.Event(), threading.Event()
        signal.signal(signal.SIGTERM, lambda *_: (handled.set(), {handler}))
        def lead(guard):
            started.set()
            guard.lost.wait()
            os.kill(os.getpid(), signal.SIGTERM)
            handled.wait()
            time.sleep(0.5)
            guard.create("/checkpoint", b"")
        threading.Thread(target=client.election("/leader").run, args=[lead], daemon=True).start()
        started.wait()
    """)
    errors = program.communicate(timeout=TIMEOUT)[1]
    assert "checkpoint" in sandbox.children("")
    assert error in errors if error else errors == ""


@pytest.mark.unix("signals")
def test_repeated_signals_do_not_extend_the_grace_period(sandbox: Sandbox) -> None:
    program = sandbox.run_python("""
        client, started = zkcoord.connect(hosts, session_timeout=60, grace_period=1), threading.Event()
        signal.signal(signal.SIGTERM, lambda *_: sys.exit())
        def lead(guard):
            started.set()
            guard.lost.wait()
            while True:
                os.kill(os.getpid(), signal.SIGTERM)
                time.sleep(0.1)
        threading.Thread(target=client.election("/leader").run, args=[lead], daemon=True).start()
        started.wait()
    """)
    assert "grace period" in program.communicate(timeout=TIMEOUT)[1]
