import inspect
import signal
import subprocess
from pathlib import Path

import pytest
from conftest import TIMEOUT, Proxied, Sandbox, eventually
from zkcoord import Client, aio

pytestmark = pytest.mark.unix("signals")

WAITER = """
    with zkcoord.connect(hosts) as client:
        try:
            client.mutex("/lock").acquire({timeout})
        except KeyboardInterrupt:
            print("interrupted", flush=True)
            sys.exit(7)
"""


def _interrupt(program: "subprocess.Popen[str]") -> tuple[int, str, str]:
    program.send_signal(signal.SIGINT)
    out, err = program.communicate(timeout=TIMEOUT)
    return program.returncode, out, err


@pytest.mark.parametrize("timeout", ["", "timeout=60"])
def test_ctrl_c_ends_a_wait_and_leaves_the_queue(sandbox: Sandbox, client: Client, timeout: str) -> None:
    with client.mutex("/lock"):
        program = sandbox.run_python(WAITER.format(timeout=timeout))
        sandbox.await_children("/lock", 2)
        assert _interrupt(program) == (7, "interrupted\n", "")
        sandbox.await_children("/lock", 1)


def test_an_interrupted_wait_leaves_the_queue_while_the_program_continues(
    sandbox: Sandbox, client: Client
) -> None:
    with client.mutex("/lock") as guard:
        program = sandbox.run_python("""
            client = zkcoord.connect(hosts, session_timeout=60)
            try:
                client.mutex("/lock").acquire()
            except KeyboardInterrupt:
                print("interrupted", flush=True)
            time.sleep(60)
        """)
        sandbox.await_children("/lock", 2)
        program.send_signal(signal.SIGINT)
        assert program.stdout is not None
        assert program.stdout.readline() == "interrupted\n"
        sandbox.await_children("/lock", 1)
        guard.check()
    program.kill()
    program.communicate()


# Every blocking call, by class and method, of objects made before the server stops answering.
PREPARED = """
misses, striped = client.miss_guard("/misses"), client.striped_counter("/striped", flush_interval=3600)
counter, window, limiter = client.counter("/n"), client.window_counter("/window"), client.rate_limiter("/limit", per=1)
mutex, both, semaphore = client.mutex("/lock"), client.multi_mutex(["/a", "/b"]), client.semaphore("/s", 3)
values, reentrant = counter.watch(), client.reentrant_mutex("/reentrant")
job, election = client.once("/job"), client.election("/leader")
leaders = election.watch()
group = client.group("/group")
lists = group.watch()
tokens = client.rate_limiter("/tokens", per=3600)
value = client.value("/value")
striped.add(1)
"""
CALLS = """{
    "Client.access": lambda: client.access("/held"),
    "Client.identify": lambda: client.identify("/"),
    "Client.inspect_all": lambda: client.inspect_all("/"),
    "Client.request_revoke": lambda: client.request_revoke(guard.node),
    "Client.sweep": lambda: client.sweep("/"),
    "Counter.add": counter.add,
    "Counter.compare_and_set": lambda: counter.compare_and_set(0, 1),
    "Counter.decrement": counter.decrement,
    "Counter.delete": counter.delete,
    "Counter.get": counter.get,
    "Counter.get_and_set": lambda: counter.get_and_set(1),
    "Counter.increment": counter.increment,
    "Counter.repair": lambda: counter.repair(3),
    "Counter.reserve": lambda: counter.reserve(3),
    "Counter.set": lambda: counter.set(3),
    "Counter.versioned": counter.versioned,
    "CounterWatch.next": values.next,
    "Election.leader": election.leader,
    "Election.run": lambda: election.run(id),
    "Group.join": lambda: group.join("other"),
    "Group.members": group.members,
    "GroupWatch.next": lists.next,
    "Guard.create": lambda: guard.create("/new", b""),
    "Guard.delete": lambda: guard.delete("/new"),
    "Guard.set_data": lambda: guard.set_data("/lock", b""),
    "LeaderWatch.next": leaders.next,
    "Lost.wait": other.lost.wait,
    "Membership.update": lambda: membership.update(b"new"),
    "Membership.leave": membership.leave,
    "MissGuard.forget": lambda: misses.forget("key"),
    "MissGuard.load": lambda: misses.load("key", len),
    "MultiMutex.acquire": both.acquire,
    "MultiMutex.try_acquire": both.try_acquire,
    "Mutex.acquire": mutex.acquire,
    "Mutex.inspect": mutex.inspect,
    "Mutex.try_acquire": mutex.try_acquire,
    "Once.begin": lambda: job.begin(timeout=None),
    "Once.forget": job.forget,
    "Once.pause": job.pause,
    "Once.resume": job.resume,
    "Once.run": lambda: job.run(dict, timeout=None),
    "Once.serve": lambda: client.once("/served", every=60).serve(id),
    "Once.status": job.status,
    "Once.trigger": job.trigger,
    "RateLimiter.acquire": limiter.acquire,
    "RateLimiter.check": limiter.check,
    "PermitReservation.settle": lambda: reservation.settle(0),
    "RateLimiter.pause": lambda: limiter.pause(1),
    "RateLimiter.peek": limiter.peek,
    "RateLimiter.reserve": lambda: limiter.reserve(1),
    "RateLimiter.reset": limiter.reset,
    "RateLimiter.try_acquire": limiter.try_acquire,
    "RateLimiter.update": lambda: limiter.update(permits=7),
    "ReentrantMutex.acquire": reentrant.acquire,
    "ReentrantMutex.inspect": reentrant.inspect,
    "ReentrantMutex.try_acquire": reentrant.try_acquire,
    "Semaphore.acquire": semaphore.acquire,
    "Semaphore.inspect": semaphore.inspect,
    "Semaphore.try_acquire": semaphore.try_acquire,
    "Shards.owners": client.shards("/shards", 2).owners,
    "Shards.run": lambda: client.shards("/shards", 2).run(max),
    "StripedCounter.flush": striped.flush,
    "StripedCounter.sum": striped.sum,
    "StripedCounter.sum_then_reset": striped.sum_then_reset,
    "Turn.withdraw": turn.withdraw,
    "UniqueNumbers.next": lambda: counter.block(3).next(),
    "Value.children": value.children,
    "Value.compare_and_set": lambda: value.compare_and_set(0, b""),
    "Value.delete": value.delete,
    "Value.get": value.get,
    "Value.set": lambda: value.set(b""),
    "ValueWatch.next": lambda: value.watch().next(),
    "WindowCounter.add": window.add,
    "WindowCounter.count": window.count,
    "WindowCounter.reset": window.reset,
    "connect": lambda: zkcoord.connect(hosts, connect_timeout=60),
    "Guard.release": guard.release,
    "Client.close": client.close,
}"""
BLOCKING = """
client = zkcoord.connect(hosts, session_timeout=60)
guard, other = client.mutex("/held").acquire(), client.mutex("/other").acquire()
turn = client.once("/turn").begin()
{prepared}
membership = group.join("own")
reservation = tokens.reserve(1)
calls = {calls}
print("ready", flush=True)
sys.stdin.readline()
for name, call in calls.items():
    try:
        print(name, flush=True)
        print(call(), flush=True)
    except KeyboardInterrupt:
        print("interrupted", flush=True)
os._exit(0)
"""
ASYNCIO = """
import asyncio
from zkcoord import aio
async def prepare():
    client = await aio.connect(hosts, session_timeout=60)
    turn = await client.once("/turn").begin()
    return client, turn, await client.mutex("/held").acquire(), await client.mutex("/other").acquire()
client, turn, guard, other = asyncio.run(prepare())
{prepared}
async def iterate():
    async for value in values:
        print(value, flush=True)
async def wait(call):
    await call()
reservation = asyncio.run(tokens.reserve(1))
membership = asyncio.run(group.join("own"))
calls = {calls}
calls = {{"iterate": iterate, "Guard.wait_lost": other.wait_lost, **calls}}
print("ready", flush=True)
sys.stdin.readline()
for name, call in calls.items():
    try:
        print(name, flush=True)
        print(asyncio.run(wait(call)), flush=True)
    except KeyboardInterrupt:
        print("interrupted", flush=True)
os._exit(0)
"""


@pytest.mark.parametrize("api", ["blocking", "asyncio"])
def test_ctrl_c_ends_every_blocking_call(proxied: Proxied, api: str) -> None:
    template = BLOCKING if api == "blocking" else ASYNCIO.replace("zkcoord.connect", "aio.connect")
    calls = CALLS if api == "blocking" else CALLS.replace("zkcoord.connect", "aio.connect")
    program = proxied.run_python(template.format(prepared=PREPARED, calls=calls))
    assert program.stdin is not None
    assert program.stdout is not None
    assert program.stdout.readline() == "ready\n"
    proxied.proxy.stall()
    program.stdin.write("\n")
    program.stdin.flush()
    interrupted = []
    while name := program.stdout.readline().rstrip():
        assert eventually(lambda: _is_asleep(program)), name
        program.send_signal(signal.SIGINT)
        assert program.stdout.readline() == "interrupted\n", name
        interrupted.append(name)
    _, err = program.communicate(timeout=TIMEOUT)
    assert (program.returncode, err) == (0, "")
    assert _awaitable_methods() - {"Guard.wait_lost"} <= set(interrupted)


def _is_asleep(program: "subprocess.Popen[str]") -> bool:
    """Returns whether the main thread waits."""
    return Path(f"/proc/{program.pid}/stat").read_text().rsplit(")", 1)[1].split()[0] == "S"


def _awaitable_methods() -> set[str]:
    """Returns the awaitable methods of the asyncio API. test_parity.py compares them with the blocking API."""
    classes = {name: getattr(aio, name) for name in aio.__all__ if inspect.isclass(getattr(aio, name))}
    return {
        f"{name}.{method}"
        for name, of in classes.items()
        if name not in ("Awaiting", "CancelOnLoss")
        for method, function in inspect.getmembers(of, inspect.isfunction)
        if method[0] != "_"
        and (inspect.iscoroutinefunction(function) or "Awaiting" in str(function.__annotations__["return"]))
    }


def test_ctrl_c_ends_the_wait_for_a_value(sandbox: Sandbox) -> None:
    program = sandbox.run_python("""
        with zkcoord.connect(hosts) as client, client.counter("/n").watch() as values:
            try:
                for value in values:
                    print(value, flush=True)
            except KeyboardInterrupt:
                sys.exit(7)
    """)
    assert program.stdout is not None
    assert program.stdout.readline() == "0\n"
    assert _interrupt(program) == (7, "", "")


def test_ctrl_c_in_a_block_releases_the_lock_and_ends_the_program(sandbox: Sandbox, client: Client) -> None:
    program = sandbox.run_python("""
        with zkcoord.connect(hosts, session_timeout=60) as client, client.mutex("/lock"):
            while True:
                time.sleep(0.01)  # a signal just before a sleep does not end it
    """)
    sandbox.await_children("/lock", 1)
    status, _, err = _interrupt(program)
    assert status == -signal.SIGINT
    assert err.rstrip().endswith("KeyboardInterrupt")
    with client.mutex("/lock").acquire(timeout=TIMEOUT):
        pass


def test_a_lock_granted_at_the_moment_of_an_interrupt_is_released(sandbox: Sandbox) -> None:
    program = sandbox.run_python("""
        import warnings
        warnings.simplefilter("ignore", RuntimeWarning)  # the lock may already be granted, but not yet returned
        class Interrupted(Exception): pass
        def interrupt(*_): raise Interrupted
        signal.signal(signal.SIGALRM, interrupt)
        granted, delay = 0, 0.0001
        with zkcoord.connect(hosts, session_timeout=60) as client:
            mutex = client.mutex("/lock")
            for _ in range(100):
                guard = None
                try:
                    signal.setitimer(signal.ITIMER_REAL, delay)
                    guard = mutex.acquire()
                    granted += 1
                    while True:
                        time.sleep(0.01)  # a signal just before a sleep does not end it
                except Interrupted:
                    # Follows the time that a grant takes on this machine.
                    delay *= 1.3 if guard is None else 1 / 1.3
                    if guard is not None:
                        guard.release()
            with mutex.acquire(timeout=20):
                print("some" if 0 < granted < 100 else granted)
    """)
    out, err = program.communicate(timeout=50)
    assert (program.returncode, out, err) == (0, "some\n", "")
    sandbox.await_children("/lock", 0)


def test_an_interrupt_is_raised_while_a_line_acquires_for_the_first_time(sandbox: Sandbox) -> None:
    # zkcoord describes each line once, and the long name of the file makes that most of the call.
    program = sandbox.run_python("""
        class Interrupted(Exception): pass
        def interrupt(*_): raise Interrupted
        signal.signal(signal.SIGALRM, interrupt)
        cancel = threading.Event()
        cancel.set()
        with zkcoord.connect(hosts) as client:
            mutex = client.mutex("/lock")
            for microseconds in range(10, 3000, 10):
                line = compile("mutex.acquire(cancel=cancel)", "x" * 1_000_000, "exec")
                try:
                    try:
                        signal.setitimer(signal.ITIMER_REAL, microseconds / 1e6)
                        exec(line)
                    except zkcoord.Cancelled:
                        for _ in range(1000):
                            time.sleep(0.01)
                        sys.exit("the interrupt was lost")
                except Interrupted:
                    pass
    """)
    _, err = program.communicate(timeout=50)
    assert (program.returncode, err) == (0, "")


def test_an_interrupt_is_raised_as_a_job_begins(sandbox: Sandbox) -> None:
    program = sandbox.run_python("""
        class Interrupted(Exception): pass
        def interrupt(*_): raise Interrupted
        signal.signal(signal.SIGALRM, interrupt)
        cancel = threading.Event()
        cancel.set()
        with zkcoord.connect(hosts) as client:
            job = client.once("/job")
            for tenths_of_microseconds in range(10, 3000, 2):
                try:
                    try:
                        signal.setitimer(signal.ITIMER_REAL, tenths_of_microseconds / 1e7)
                        job.run(lambda: None, cancel=cancel)
                    except zkcoord.Cancelled:
                        for _ in range(10_000):
                            time.sleep(0.001)
                        sys.exit("the interrupt was lost")
                except Interrupted:
                    pass
    """)
    _, err = program.communicate(timeout=50)
    assert (program.returncode, err) == (0, "")


def test_a_job_does_not_print_the_signal_handlers(sandbox: Sandbox) -> None:
    program = sandbox.run_python("""
        class Service:
            def __repr__(self): sys.exit("printed")
            def stop(self, *_): pass
        signal.signal(signal.SIGTERM, Service().stop)
        with zkcoord.connect(hosts) as client:
            client.once("/job").run(lambda: print("ran"))
    """)
    assert program.communicate(timeout=TIMEOUT) == ("ran\n", "")


def test_ctrl_c_does_not_end_the_waits_of_other_threads(sandbox: Sandbox, client: Client) -> None:
    with client.mutex("/lock"):
        program = sandbox.run_python("""
            with zkcoord.connect(hosts) as client:
                def work():
                    with client.mutex("/lock").acquire(timeout=30):
                        print("acquired", flush=True)
                thread = threading.Thread(target=work)
                thread.start()
                try:
                    print("sleeping", flush=True)
                    while True:
                        time.sleep(0.01)
                except KeyboardInterrupt:
                    print("interrupted", flush=True)
                thread.join()
        """)
        sandbox.await_children("/lock", 2)
        assert program.stdout is not None
        assert program.stdout.readline() == "sleeping\n"
        program.send_signal(signal.SIGINT)
        assert program.stdout.readline() == "interrupted\n"
        assert len(sandbox.children("/lock")) == 2
    out, err = program.communicate(timeout=TIMEOUT)
    assert (program.returncode, out, err) == (0, "acquired\n", "")


@pytest.mark.parametrize("end", ["client.close()", "pass"])
def test_the_interpreter_exits_cleanly_while_threads_wait_and_a_callback_runs(
    sandbox: Sandbox, client: Client, end: str
) -> None:
    with client.mutex("/held"):
        program = sandbox.run_python(f"""
            client = zkcoord.connect(hosts)
            def slow(state):
                print("state", state, flush=True)
                time.sleep(0.5)
            client.on_state(slow)
            def work():
                while True:
                    try:
                        client.counter("/n").increment()
                        client.mutex("/held").acquire(timeout=0.01)
                    except zkcoord.AcquireTimeout:
                        pass
                    except zkcoord.ClosedError:
                        break
            for _ in range(4):
                threading.Thread(target=work, daemon=True).start()
            time.sleep(0.2)
            {end}
        """)
        out, err = program.communicate(timeout=TIMEOUT)
    assert (program.returncode, err) == (0, "")
    assert out in ("", "state closed\n")


def test_the_interpreter_waits_for_a_running_callback(sandbox: Sandbox) -> None:
    program = sandbox.run_python("""
        client = zkcoord.connect(hosts)
        started = threading.Event()
        def slow(state):
            started.set()
            time.sleep(0.3)
            print("done", flush=True)
        client.on_state(slow)
        threading.Thread(target=client.close, daemon=True).start()
        started.wait()
    """)
    assert program.communicate(timeout=TIMEOUT) == ("done\n", "")
    assert program.returncode == 0


@pytest.mark.parametrize("block", ["mutex('/a')", "mutex('/a').acquire()", "once('/a').begin()"])
def test_a_signal_during_the_last_statement_of_a_block_releases_the_lock(sandbox, block):
    program = sandbox.run_python(f"""
        import _thread
        client = zkcoord.connect(hosts, session_timeout=20)
        try:
            with client.{block} as entered:
                # Unlike a call, an operator is not followed by a check for signals.
                None in map(_thread.interrupt_main, [signal.SIGINT])
        except KeyboardInterrupt:
            print(getattr(entered, "guard", entered).is_held, client.once("/a").status().last_success)
    """)
    assert program.communicate(timeout=TIMEOUT) == ("False None\n", "")
