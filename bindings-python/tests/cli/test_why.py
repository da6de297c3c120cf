"""``zkcoord why``, with holders in Python. tests/languages has the other languages."""

import signal
import subprocess
import sys
import threading
import uuid

import pytest
import zkcoord
from conftest import TIMEOUT, eventually
from zkcoord.cli.why import answer
from zkcoord.cli.why.report import Report
from zkcoord.cli.why.search import Holder, Lock
from zkcoord_command import Running, call

pytestmark = pytest.mark.slow

PRELUDE = """\
import asyncio, contextlib, ctypes, sys, threading, time, zkcoord
from concurrent.futures import ThreadPoolExecutor
from zkcoord import aio
client = zkcoord.connect(sys.argv[1], session_timeout=float(sys.argv[2]))
mutex = client.mutex("/lock")
def ready(*_): print("ready", flush=True)
def hang(*_): ready(); time.sleep(600)
async def in_loop(work):
    async with aio.connect(sys.argv[1]) as other: await work(other)
"""


@pytest.fixture
def start(sandbox, tmp_path):
    """Starts a program, and waits until it is ready. Returns it, with the place of its line marked "here"."""

    def start(source, session_timeout=30):
        file = tmp_path / f"program_{uuid.uuid4().hex}.py"
        file.write_text(f"{PRELUDE}{source}\ntime.sleep(600)\n")
        lines = enumerate(file.read_text().splitlines(), 1)
        place = f"{file.name}:{next((number for number, text in lines if '# here' in text), 0)}"
        command = [sys.executable, file, sandbox.hosts, str(session_timeout)]
        pipes = dict.fromkeys(("stdin", "stdout", "stderr"), subprocess.PIPE)
        process = sandbox.reaped(subprocess.Popen(command, text=True, **pipes))
        assert process.stdout.readline() == "ready\n", process.stderr.read()
        return process, place

    return start


def go_on(*processes):
    for process in processes:
        print(file=process.stdin, flush=True)


def report(sandbox, path="/lock", until=lambda found: True):
    """Returns the first report in which all holders have answered. A loaded machine may need more than 2 s."""
    found = {}

    def is_complete():
        found.update(call(sandbox, "why", "--json", path).json())
        holders = [holder for lock in found["locks"] for holder in lock["holders"]]
        return all(holder["holds"] for holder in holders) and until(found)

    assert eventually(is_complete), found
    return found


def first_hold(found):
    return found["locks"][0]["holders"][0]["holds"][0]


def has_wait(found):
    return bool(first_hold(found)["waits"])


MISTAKES = {
    "dropped": ("def pay():\n guard = mutex.acquire()  # here\npay(); ready()", "dropped"),
    "kept by a future": (
        "def pay():\n guard = mutex.try_acquire()  # here\n int('x')\nkept = ThreadPoolExecutor().submit(pay)\n"
        "kept.exception(); ready()",
        "held",
    ),
    "generator": ("def rows():\n with mutex:  # here\n  yield\nkept = rows(); next(kept); ready()", "held"),
    "blocked GIL": ("with mutex:  # here\n ready(); ctypes.PyDLL(None).sleep(600)", "held"),
    "blocked loop": (
        "async def work(c):\n async with c.mutex('/lock'): hang()  # here\nasyncio.run(in_loop(work))",
        "held",
    ),
    "wait_for": (
        "async def work(c):\n guard = await asyncio.wait_for(c.mutex('/lock').acquire(), 60)  # here\n hang()\n"
        "asyncio.run(in_loop(work))",
        "held",
    ),
    "decorator": ("mutex.locked(hang)()  # here", "held"),
    "handoff": ("with client.mutex('/lock', handoff=3): hang()  # here", "held"),
    "reentrant": ("with client.reentrant_mutex('/lock'): hang()  # here", "held"),
    "reader": ("with client.rw_lock('/lock').read: hang()  # here", "held"),
    "permit": ("with client.semaphore('/lock', permits=3): hang()  # here", "held"),
    "multi-mutex": ("with client.multi_mutex(['/a', '/lock']): hang()  # here", "held"),
    "job": ("client.once('/lock', key='a').run(hang)  # here", "held"),
    "served job": ("def work(guard): hang()  # here\nclient.once('/lock', every=3600).serve(work)", "held"),
    "leader": ("def lead(guard): hang()  # here\nclient.election('/lock').run(lead)", "held"),
    "shard": ("def work(shard, guard): hang()  # here\nclient.shards('/lock', count=1).run(work)", "held"),
    "resigned": (
        "election = client.election('/lock')\ndef lead(guard): election.resign(); hang()  # here\nelection.run(lead)",
        "stopping",
    ),
}


@pytest.mark.unix("PyDLL(None)")
@pytest.mark.parametrize(("source", "state"), MISTAKES.values(), ids=MISTAKES)
def test_the_line_of_the_acquire_is_named(sandbox, start, source, state):
    _, place = start(source)
    hold = first_hold(report(sandbox))
    assert (hold["site"].split()[0].rpartition("/")[2], hold["state"]) == (place, state)


IN_A_POOL = "\nThreadPoolExecutor().submit({})"
IN_A_TASK = "\n await asyncio.create_task({})\nasyncio.run(in_loop(work))"
FUNCTIONS = {
    "pool": "@zkcoord.locked(lambda: mutex)  # here\ndef ship(): hang()" + IN_A_POOL.format("ship"),
    "caller": "@mutex.locked  # here\ndef ship(): hang()\nship()",
    "generator": "@mutex.locked  # here\ndef ship(): yield hang()" + IN_A_POOL.format("list, ship()"),
    "job": "def ship(): hang()  # here" + IN_A_POOL.format("client.once('/lock').run, ship"),
    "task": "async def work(c):\n @aio.locked(lambda: c.mutex('/lock'))  # here\n async def ship(): hang()"
    + IN_A_TASK.format("ship()"),
    "async generator": "async def work(c):\n @c.semaphore('/lock', 1).locked  # here\n async def ship(): yield hang()"
    + IN_A_TASK.format("anext(ship())"),
    "async job": "async def work(c):\n async def ship(): hang()  # here"
    + IN_A_TASK.format("c.once('/lock').run(ship)"),
}


@pytest.mark.parametrize("source", FUNCTIONS.values(), ids=FUNCTIONS)
def test_the_function_under_the_lock_is_named(sandbox, start, source):
    _, place = start(source)
    assert f"{place} in ship" in first_hold(report(sandbox))["site"]


def test_a_locked_function_is_named_while_it_waits_and_not_for_its_own_acquires(sandbox, client, start):
    with client.mutex("/other"):
        _, place = start(
            "@client.mutex('/other').locked  # here\ndef ship(): pass\n"
            "@client.mutex('/outer').locked\ndef order():\n with mutex: ready(); ship()\norder()"
        )
        hold = first_hold(report(sandbox, until=has_wait))
        assert (", for " in hold["site"], f"{place} in ship" in hold["waits"][0]["site"]) == (False, True)


RING = """
held = threading.Barrier(COUNT + 1)
def hold(number):
    with client.mutex(f"/ring/{number}"):
        held.wait()
        client.mutex(f"/ring/{(number + 1) % COUNT}").acquire()
for number in range(COUNT): threading.Thread(target=hold, args=[number]).start()
held.wait(); ready()
"""


def start_ring(sandbox, client, start, count):
    start(RING.replace("COUNT", str(count)))
    assert eventually(lambda: sum(each.waiters for each in client.inspect_all("/ring")) == count)
    return sorted(f"{sandbox.root}/ring/{number}" for number in range(count))


@pytest.mark.parametrize(("count", "round_trip"), [(2, 0.1), (5, 0.1), (2, 0.4), (200, 0)])
def test_each_question_has_its_own_time(kit, sandbox, client, start, count, round_trip):
    paths = start_ring(sandbox, client, start, count)
    with kit.proxy(sandbox.zookeeper.hosts) as proxy:
        proxy.delay(round_trip / 2)
        found = call(None, "why", "--json", "--hosts", proxy.address + sandbox.root, "/ring/0").json()
    problems = [each["problem"] for lock in found["locks"] for each in (lock, *lock["holders"])]
    assert (set(problems), found["deadlock"]) == ({None}, paths)


@pytest.mark.unix("SIGSTOP")
def test_a_holder_is_not_blamed_for_a_silent_server(kit, sandbox, start):
    start("with mutex: hang()")[0].send_signal(signal.SIGSTOP)  # so that the question stays open
    with kit.proxy(sandbox.zookeeper.hosts) as proxy:
        asking = Running(sandbox, "why", "--timeout", "3", "--hosts", proxy.address + sandbox.root, "/lock")
        sandbox.await_children("/lock", 2)
        proxy.stall()
        shown = asking.finish().out
    assert ("the server did not answer" in shown, "frozen" in shown) == (True, False), shown


def test_a_directory_shows_the_locks_that_keep_somebody_waiting(sandbox, client, start):
    paths = start_ring(sandbox, client, start, 2)
    start("with client.mutex('/ring/deep/quiet'): hang()")
    twice = "for _ in range(2): threading.Thread(target=lambda: {}).start()"
    start(twice.format("client.semaphore('/ring/deep/permits', 1).locked(hang)()"))
    start(twice.format("client.once('/ring/deep/job', key='k').run(hang)"))
    expected = sorted(
        [*paths, *(f"{sandbox.root}/ring/deep/{name}" for name in ("permits", "job/key=k/lock"))]
    )
    sandbox.observer.set(f"{sandbox.root}/ring", b"notes")
    for directory in ("/ring", "/"):
        found = report(sandbox, directory, until=lambda found: len(found["locks"]) >= 4)
        assert (sorted(lock["path"] for lock in found["locks"]), found["deadlock"]) == (expected, paths)
    everything = call(None, "why", "--json", "--hosts", sandbox.zookeeper.hosts, "/").json()
    assert set(paths) <= set(everything["deadlock"])


def test_a_directory_without_waiters_is_not_called_free(sandbox, client):
    with client.mutex("/locks/a"), client.mutex("/locks/deep/b"):
        for directory in ("/locks", "/"):
            advice = f"`zkcoord ls -r {directory}` lists them"
            assert (
                call(sandbox, "why", directory).out
                == f"{directory}: 2 held below it, and nobody waits; {advice}\n"
            )
    assert call(sandbox, "why", "/locks").out.startswith("/locks: nobody holds it;")
    client.counter("/count").add(1)
    assert call(sandbox, "why", "/count").code == 65


def test_a_directory_shows_a_lock_that_may_not_be_read(sandbox):
    sandbox.observer.create(f"{sandbox.root}/locks")
    login = ("digest", "app:secret")
    with zkcoord.connect(sandbox.hosts, auth=login, acl="creator") as holder, holder.mutex("/locks/private"):
        (lock,) = call(sandbox, "why", "--json", "/locks").json()["locks"]
    assert (lock["path"], bool(lock["problem"])) == (f"{sandbox.root}/locks/private", True)


def test_a_closed_client_is_shown_with_the_line_of_its_guard(client):
    with client.mutex("/lock"):
        (contender,) = client.mutex("/lock").inspect()
    told = answer.parse(b"zkcoord-why 1\nhold\tclosed\t5000\tthread MainThread\tpay.py:12 in transfer\n")
    text = Report({"/lock": Lock([Holder(contender, told)])}, "").as_text()
    assert "client closed, guard not released, granted 5" in text
    assert text.endswith("acquired at pay.py:12 in transfer")


def test_a_deadlock_is_named_and_nothing_is_changed(sandbox, client, start):
    ring = [
        "with mutex:\n ready(); input(); client.semaphore('/permits', permits=1).acquire()",
        "with client.semaphore('/permits', permits=1):\n ready(); input(); client.rw_lock('/rw').write.acquire(600)",
        "async def work(c):\n async with c.rw_lock('/rw').read:\n  ready(); input()\n"
        "  await c.multi_mutex(['/a', '/b']).acquire()\nasyncio.run(in_loop(work))",
        "with client.mutex('/b'):\n ready(); input(); client.once('/job', key='k').run(print)",
        "client.once('/job', key='k').run(lambda: (ready(), input(), mutex.acquire()))",
    ]
    go_on(*[start(source)[0] for source in ring])
    found = report(sandbox, until=lambda found: found["deadlock"])
    paths = ["/b", "/job/key=k/lock", "/lock", "/permits", "/rw"]
    assert (found["deadlock"], found["cycle"]) == ([sandbox.root + path for path in paths], [])
    before = list(client.mutex("/lock").inspect())
    text = call(sandbox, "why", "/lock").out
    assert text.startswith("/lock: 1 waiting\n"), text
    assert ("thread MainThread" in text, "for /permits at " in text) == (True, True), text
    assert "one of these calls times out in" in text
    assert list(client.mutex("/lock").inspect()) == before
    assert eventually(lambda: len(sandbox.children("/lock")) == 2)


def test_the_locks_of_a_waiting_multi_mutex_close_a_ring(sandbox, start):
    first, _ = start("with mutex:\n ready(); input(); client.mutex('/a').acquire()")
    start("ready(); client.multi_mutex(['/a', '/b', '/lock']).acquire()")
    sandbox.await_children("/lock", 2)
    go_on(first)
    found = report(sandbox, until=lambda found: found["deadlock"])
    assert found["deadlock"] == [sandbox.root + "/a", sandbox.root + "/lock"]


WITHOUT_A_BLOCK = {
    "a guard passed to a timer": "guard = mutex.acquire(); threading.Timer(600, guard.release).start()\n"
    "ready(); mutex.acquire()",
    "an exit stack": "stack = contextlib.ExitStack(); stack.enter_context(mutex.acquire()); ready()\n"
    "zkcoord.connect(sys.argv[1]).mutex('/lock').acquire()",
    "a child task": "async def work(c):\n async with c.mutex('/lock'):\n"
    "  child = asyncio.create_task(c.mutex('/lock').acquire()); ready(); await asyncio.sleep(600)\n"
    "asyncio.run(in_loop(work))",
}


@pytest.mark.parametrize("source", WITHOUT_A_BLOCK.values(), ids=WITHOUT_A_BLOCK)
def test_a_wait_that_other_code_may_end_is_only_a_cycle(sandbox, start, source):
    start(source)
    found = report(sandbox, until=lambda found: found["cycle"] or found["deadlock"])
    assert (found["deadlock"], found["cycle"]) == ([], [sandbox.root + "/lock"])
    assert "deadlock" not in call(sandbox, "why", "/lock").out


def test_a_cycle_names_the_timeout_that_may_end_it(sandbox, start):
    start("guard = mutex.acquire(); ready(); mutex.acquire(timeout=3600)")
    report(sandbox, until=lambda found: found["cycle"])
    assert eventually(lambda: "one of these calls times out in" in call(sandbox, "why", "/lock").out)


def test_a_cycle_names_no_timeout_of_another_wait(sandbox, client, start):
    with client.mutex("/other"):
        start(
            "async def work(c):\n async with c.mutex('/lock'):\n"
            "  ready(); await asyncio.gather(c.mutex('/lock').acquire(), c.mutex('/other').acquire(3600))\n"
            "asyncio.run(in_loop(work))"
        )
        report(sandbox, until=lambda found: found["cycle"] and len(found["locks"]) == 2)
        assert eventually(lambda: call(sandbox, "why", "/lock").out.endswith("is not awaited\n"))


HEALTHY = {
    "another thread": "threading.Thread(target=lambda: (time.sleep(0.1), mutex.acquire())).start()\nwith mutex: hang()",
    "another task": "async def work(c):\n async def hold():\n"
    "  async with c.mutex('/lock'): ready(); await asyncio.sleep(600)\n"
    " await asyncio.gather(hold(), hold())\nasyncio.run(in_loop(work))",
    # FastAPI runs a `def` dependency like this, and then gives its thread to another request.
    "a pool's thread": "import contextvars\npool = ThreadPoolExecutor(1)\n"
    "def dependency():\n with mutex: yield\n"
    "requests = [dependency(), dependency()]\npool.submit(contextvars.copy_context().run, next, requests[0]).result()\n"
    "pool.submit(contextvars.copy_context().run, next, requests[1]); ready()",
    "a standby": "for _ in range(2):\n"
    " threading.Thread(target=zkcoord.connect(sys.argv[1]).election('/lock').run, args=[hang]).start()",
}


@pytest.mark.parametrize("source", HEALTHY.values(), ids=HEALTHY)
def test_a_wait_of_other_code_is_no_cycle(sandbox, start, source):
    start(source)
    found = report(sandbox, until=lambda found: found["locks"][0]["waiters"])
    assert (has_wait(found), found["deadlock"], found["cycle"]) == (False, [], [])


def test_a_semaphore_with_a_working_holder_is_not_deadlocked(sandbox, client, start):
    with client.semaphore("/lock", permits=2):
        start("permits = client.semaphore('/lock', permits=2)\nwith permits:\n ready(); permits.acquire()")
        found = report(sandbox, until=lambda found: found["locks"][0]["waiters"])
        found = report(sandbox)
        assert (found["deadlock"], found["cycle"]) == ([], [])


@pytest.mark.parametrize(
    "source",
    [
        "guard = mutex.acquire()  # here\nready(); mutex.acquire()",
        "mutex.locked(lambda: (ready(), mutex.locked(print)()))()  # here",
        "permits = client.semaphore('/lock', permits=2)\n"
        "with permits.acquire(permits=2):  # here\n ready(); permits.acquire()",
        "job = client.once('/lock', key='a')\njob.run(lambda: (ready(), job.run(print)))  # here",
    ],
    ids=["bare", "decorators", "semaphore", "job"],
)
def test_a_wait_for_the_own_hold_warns(start, source):
    process, place = start(source, session_timeout=6)
    warning = process.stderr.readline()
    assert ("its own code has acquired" in warning, place in warning, "/lock" in warning) == (
        True,
        True,
        True,
    ), warning


def test_the_warning_of_a_dropped_guard_names_the_acquire(start):
    process, place = start("def take():\n return mutex.acquire()  # here\ntake(); ready()")
    assert place in process.stderr.readline().partition("it was acquired at")[2]


def test_a_timeout_points_to_the_command(sandbox, client):
    with sandbox.client().mutex("/lock"), pytest.raises(zkcoord.AcquireTimeout, match="zkcoord why"):
        client.mutex("/lock").acquire(timeout=1)


@pytest.mark.unix("supervising a command")
def test_the_command_line_answers(sandbox):
    assert Running(sandbox, "lock", "/lock", "--", "sh", "-c", "echo ready; exec sleep 600").line() == "ready"
    hold = first_hold(report(sandbox))
    assert (hold["state"], hold["site"]) == ("held", "the start of the command sh, by zkcoord lock")


@pytest.mark.unix("SIGSTOP")
def test_a_frozen_holder_is_shown_as_the_servers_know_it(sandbox, start):
    process, _ = start("with mutex: hang()")
    process.send_signal(signal.SIGSTOP)
    shown = call(sandbox, "why", "/lock")
    assert (shown.code, f":{process.pid}  queued at" in shown.out, "no answer in 2 s" in shown.out) == (
        0,
        True,
        True,
    ), shown
    assert len(sandbox.children("/lock")) == 1


def test_other_libraries_are_not_written_to(sandbox, client):
    assert call(sandbox, "why", "/lock").out.startswith("/lock: nobody holds it;")
    curator = f"{sandbox.root}/curator/_c_{uuid.uuid4()}-lock-0000000000"
    sandbox.observer.create_all(curator)
    assert "not asked: it uses another library (curator)" in call(sandbox, "why", "/curator").out
    assert sandbox.observer.exists(curator).version == 0
    with client.mutex("/lock") as guard:
        sandbox.observer.create(f"{sandbox.root}/lock/_c_{uuid.uuid4()}-latch-0000000007")
        assert "not asked: a waiter of another library" in call(sandbox, "why", "/lock").out
        assert sandbox.observer.exists(sandbox.root + guard.node).version == 0


def test_the_answer_has_the_acl_of_the_lock(zookeeper, sandbox):
    login = ("digest", "app:secret")
    with zkcoord.connect(sandbox.hosts, auth=login, acl="read") as holder, holder.mutex("/lock"):
        assert "not asked: this login may not write" in call(sandbox, "why", "/lock").out
        assert eventually(
            lambda: "test_why.py" in call(sandbox, "why", "/lock", ZKCOORD_AUTH="digest:app:secret").out
        )


def test_a_holder_of_many_guards_truncates_its_answer(sandbox, client):
    lock = client.reentrant_mutex("/lock")
    guards = [lock.acquire(TIMEOUT) for _ in range(400)]
    assert report(sandbox)["locks"][0]["holders"][0]["truncated"]
    assert guards[0].is_held
    for guard in reversed(guards):
        guard.release()


def test_a_holder_cannot_control_the_terminal(sandbox, client):
    guards = []
    thread = threading.Thread(
        target=lambda: guards.append(client.mutex("/lock").acquire()), name="a\x1b[2J\u202e\ud800\nb"
    )
    thread.start()
    thread.join()
    with guards[0]:
        report(sandbox)
        assert call(sandbox, "why", "/lock").out.replace("\n", "").isprintable()


@pytest.mark.parametrize(
    ("data", "message"),
    [
        (b"zkcoord-why 2\nanything\n", "format 2; upgrade"),
        (b"\xff\x00", "damaged in line 1"),
        (b"zkcoord-why 1\nhold\theld\tsoon\t\t\n", "damaged in line 2"),
        (b"zkcoord-why 1\nwait\tsure\t1\t\t1\t/a\t\n", "damaged in line 2"),
        (b"zkcoord-why 1\n" + b"x" * 20_000, "more than the 16384"),
    ],
    ids=["newer", "binary", "bad number", "wait without a hold", "oversized"],
)
def test_a_bad_answer_is_refused(data, message):
    with pytest.raises(answer.BadAnswer, match=message):
        answer.parse(data)


PRIVATE = """
async def work(other):
    login = dict(auth=("digest", "clinic:secret"), acl="open")
    async with aio.connect(sys.argv[1], **login) as private:
        async def hold():
            async with other.mutex("/lock"):
                await asyncio.gather(private.mutex("/private").acquire(), other.mutex("/public").acquire())
        with client.multi_mutex(["/private", "/public"]):
            task = asyncio.create_task(hold(), name="fetch ?token=secret")
            while len(client.mutex("/private").inspect()) + len(client.mutex("/public").inspect()) < 4:
                await asyncio.sleep(0.01)
            ready()
            await task
asyncio.run(in_loop(work))"""


def test_an_answer_has_no_chosen_name_and_no_wait_of_another_login(sandbox, start):
    start(PRIVATE)
    hold = first_hold(report(sandbox, until=has_wait))
    assert hold["runner"] == "a task"
    assert [wait["path"] for wait in hold["waits"]] == [f"{sandbox.root}/public"]
