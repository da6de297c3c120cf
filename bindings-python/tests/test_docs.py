"""Runs the Python code of the documentation: each program in a process of its own, and the snippets with a client."""

import ast
import asyncio
import inspect
import os
import re
import select
import signal
import sqlite3
import subprocess
import sys
import textwrap
import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from datetime import UTC, date, datetime, time, timedelta
from pathlib import Path
from types import CodeType
from typing import Any

import pytest
import zkcoord
from conftest import TIMEOUT, Background, Database, Sandbox, eventually
from documents import ROOT, blocks, noted
from zkcoord import Client, aio


def _is_program(block: str) -> bool:
    return block.startswith("import ") and ("import zkcoord" in block or "from zkcoord" in block)


PROGRAMS = list(filter(_is_program, blocks("python")))
SERVED_JOB = blocks("once")[0]
(SERVICE,) = (block for block in blocks("python") if "handle_requests" in block)
(MISSED_RUNS,) = (block for block in blocks("once") if "last_success_due" in block)
LEADER, ASYNC_LEADER, LOCKING_PROGRAM, WORKER = blocks("shutdown")
SERVICE_SCRIPT, BATCH_SCRIPT = (block for block in blocks("cli", "sh") if block.startswith("#!"))
# The other pages have tests of their own.
PAGES = [
    page.stem
    for page in sorted((ROOT / "docs").glob("*.md"))
    if page.stem
    not in ("everyday", "frameworks", "migration", "shutdown", "tls-and-acls", "transactions", "tutorial")
    and not page.stem.endswith(".zh-CN")
] + ["../CHANGELOG", "../examples/paid_api/README", "../examples/plans/README"]
SNIPPETS = [
    pytest.param(block, id=f"{page}: {block.strip().splitlines()[0]}")
    for page in PAGES
    for block in blocks(page)
    if not _is_program(block) and block not in (SERVED_JOB, SERVICE, MISSED_RUNS)
]


def _run(sandbox: Sandbox, program: str) -> "subprocess.Popen[str]":
    return sandbox.reaped(
        subprocess.Popen(
            [sys.executable, "-W", "error", "-c", noted(program).replace("localhost:2181", sandbox.hosts)],
            env={**os.environ, "ZKCOORD_HOSTS": sandbox.hosts},
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            text=True,
        )
    )


def test_the_programs_print_what_they_claim(sandbox: Sandbox, client: Client) -> None:
    assert len(PROGRAMS) == 2
    for program in PROGRAMS:
        output, errors = _run(sandbox, program).communicate(timeout=TIMEOUT)
        assert re.fullmatch(r"writing with token \d+\n", output + errors)
    with client.mutex("/locks/report"):
        printed = _run(sandbox, PROGRAMS[0]).communicate(timeout=TIMEOUT)
        assert printed == ("the lock is busy, or ZooKeeper is unreachable\n", "")


def test_the_program_with_a_memory_server_runs(sandbox: Sandbox) -> None:
    (program,) = filter(_is_program, blocks("testing"))
    running = _run(sandbox, program)
    out, err = running.communicate(timeout=3 * TIMEOUT)
    assert (running.returncode, out) == (0, ""), err


def test_the_everyday_recipes_are_those_of_the_examples() -> None:
    programs = "".join(file.read_text() for file in ROOT.glob("examples/everyday/*.py"))
    assert [block for block in blocks("everyday") if noted(block) not in programs] == []


def test_the_quoted_upsert_refuses_a_late_write(sandbox: Sandbox) -> None:
    program = (ROOT / "examples/fencing/sql.py").read_text()
    assert any(block in program for block in blocks("lost-locks"))
    assert _run(sandbox, program).communicate(timeout=TIMEOUT) == ("refused a late write\nfinal\n", "")


def test_the_quoted_fence_refuses_a_late_reader_and_a_late_writer(sandbox: Sandbox) -> None:
    program = (ROOT / "examples/fencing/sql_read_write.py").read_text()
    assert any(block in program for block in blocks("lost-locks"))
    printed = _run(sandbox, program).communicate(timeout=TIMEOUT)
    assert printed == ("refused a late reader\nrefused a late writer\n[3, 4]\n", "")


def test_the_fence_of_a_read_write_lock_refuses_only_excluded_holders(sandbox: Sandbox) -> None:
    names: dict[str, Any] = {}
    exec(next(block for block in blocks("lost-locks") if "READER_FENCE" in block), names)
    lock, other = (sandbox.client().rw_lock("/table") for _ in range(2))
    with closing(sqlite3.connect(":memory:")) as db:
        db.execute("CREATE TABLE rw_fences (name PRIMARY KEY, writer, largest)")

        def passes(side: str, guard: zkcoord.Guard) -> bool:
            return db.execute(names[f"{side}_FENCE"], {"name": "table", "token": guard.token}).rowcount == 1

        with lock.write.acquire(TIMEOUT) as first:
            assert passes("WRITER", first)
        with lock.write.acquire(TIMEOUT) as second:
            assert passes("WRITER", second)
            assert not passes("WRITER", first)
            downgraded = lock.read.acquire(TIMEOUT)
            assert passes("READER", downgraded)
            assert passes("WRITER", second)
        with downgraded, other.read.acquire(TIMEOUT) as later:
            assert passes("READER", later)
            assert passes("READER", downgraded)
        # The earlier reader wrote last, and must not have lowered the largest token.
        assert not passes("WRITER", second)
        with other.write.acquire(TIMEOUT) as third:
            assert passes("WRITER", third)
            assert not passes("READER", later)


@pytest.mark.unix("signals")
def test_the_served_job_finishes_after_sigterm(sandbox: Sandbox, client: Client) -> None:
    start = "import os, zkcoord\nclient = zkcoord.connect('localhost:2181')\n"
    write = "def write(due, fence): os.kill(os.getpid(), signal.SIGTERM)\n"
    serve = noted(SERVED_JOB).replace("0 2 1 * *", "* * * * * *")
    running = _run(sandbox, f"{start}{write}{serve}client.close()")
    assert running.communicate(timeout=TIMEOUT) == ("", "")
    assert running.returncode == 0
    assert client.once("/jobs/invoices").status().last_success


@pytest.mark.unix("signals")
def test_the_leader_stops_at_sigterm(sandbox: Sandbox) -> None:
    lead = "def lead(guard):\n    os.kill(os.getpid(), signal.SIGTERM)\n    print(guard.lost.wait())\n"
    running = sandbox.run_python(lead + noted(LEADER))
    assert running.communicate(timeout=TIMEOUT) == ("True\n", "")
    assert running.returncode == 0


@pytest.mark.unix("signals")
def test_the_leader_in_asyncio_stops_at_sigterm(sandbox: Sandbox) -> None:
    start = "import asyncio\nfrom zkcoord import aio\n"
    lead = "async def lead(guard):\n    os.kill(os.getpid(), signal.SIGTERM)\n    print(await guard.lost.wait())\n"
    main = f"async def main():\n{textwrap.indent(noted(ASYNC_LEADER), '    ')}asyncio.run(main())"
    running = sandbox.run_python(start + lead + main)
    assert running.communicate(timeout=TIMEOUT) == ("True\n", "")
    assert running.returncode == 0


@pytest.mark.unix("signals")
def test_the_program_with_a_lock_frees_it_at_sigterm(sandbox: Sandbox) -> None:
    write = "def write_report(fence):\n    os.kill(os.getpid(), signal.SIGTERM)\n    time.sleep(60)\n"
    running = sandbox.run_python(write + noted(LOCKING_PROGRAM))
    assert running.communicate(timeout=TIMEOUT) == ("", "")
    assert (running.returncode, sandbox.children("/locks/report")) == (0, [])


def test_the_worker_keeps_its_lock_through_a_close(sandbox: Sandbox, client: Client) -> None:
    has_begun, may_end = threading.Event(), threading.Event()

    def write_report(fence: int) -> None:
        has_begun.set()
        may_end.wait(TIMEOUT)

    with ThreadPoolExecutor() as pool:
        with zkcoord.connect(sandbox.hosts, grace_period=0.1) as closed:
            exec(noted(WORKER), {"client": closed, "pool": pool, "write_report": write_report})
            assert has_begun.wait(TIMEOUT)
        assert client.mutex("/locks/report").try_acquire() is None
        may_end.set()
    sandbox.await_children("/locks/report", 0)


def _stopped(sandbox: Sandbox, folder: Path, script: str, **programs: str) -> tuple[int, str]:
    """Runs a script under a lock, stops it after its first line, and returns its exit code and further output."""
    scripts = {name.replace("_", "-"): f"#!/bin/sh\n{code}\n" for name, code in programs.items()}
    for name, code in {"script": noted(script), **scripts}.items():
        (folder / name).write_text(code)
        (folder / name).chmod(0o755)
    (folder / "temporary").mkdir()
    running = sandbox.reaped(
        subprocess.Popen(
            [sys.executable, "-m", "zkcoord", "lock", "/locks/script", "--", "./script"],
            cwd=folder,
            env={**os.environ, "ZKCOORD_HOSTS": sandbox.hosts, "TMPDIR": str(folder / "temporary")},
            stdout=subprocess.PIPE,
            text=True,
        )
    )
    assert running.stdout.readline() == "started\n"
    running.terminate()
    printed, _ = running.communicate(timeout=TIMEOUT)
    return running.returncode, printed


# A step that reports each SIGTERM, and ends a moment after the first.
STEP = """trap 'echo signalled; stop=yes' TERM
echo started
until [ "$stop" ]; do sleep 0.1 || :; done
sleep 0.3 || :"""


@pytest.mark.unix("a shell")
def test_the_service_of_a_script_gets_one_signal(sandbox: Sandbox, tmp_path: Path) -> None:
    assert _stopped(sandbox, tmp_path, SERVICE_SCRIPT, migrate="", serve=STEP) == (0, "signalled\n")


@pytest.mark.unix("a shell")
def test_a_stopped_script_skips_its_next_step_and_cleans_up(sandbox: Sandbox, tmp_path: Path) -> None:
    ended = _stopped(sandbox, tmp_path, BATCH_SCRIPT, export_rows=STEP, publish="echo published")
    assert ended == (143, "signalled\n")
    assert list((tmp_path / "temporary").iterdir()) == []


def test_the_service_runs_its_job_beside_its_requests(sandbox: Sandbox, client: Client) -> None:
    reported = threading.Event()
    names = {
        "client": sandbox.client(),
        "handle_requests": lambda: reported.wait(TIMEOUT),
        "write_report": lambda fence: reported.set(),
    }
    exec(noted(SERVICE).replace("0 3 * * *", "* * * * * *"), names)
    assert client.once("/jobs/report").status().last_success


def test_concurrent_deposits_all_count(client: Client, tmp_path: Path) -> None:
    names: dict[str, Any] = {"client": client, "zkcoord": zkcoord}
    exec(noted(blocks("transactions")[0]).replace("timeout=5", f"timeout={TIMEOUT}"), names)

    def deposit(account: int) -> None:
        with closing(sqlite3.connect(tmp_path / "bank.db")) as own:
            names["deposit"](own, account)

    with closing(sqlite3.connect(tmp_path / "bank.db")) as db:
        db.executescript("CREATE TABLE accounts (id, balance); INSERT INTO accounts VALUES (7, 0)")
        with ThreadPoolExecutor(8) as pool:
            list(pool.map(deposit, [7] * 40))
        assert db.execute("SELECT balance FROM accounts").fetchall() == [(40,)]


def test_an_uninterrupted_step_returns_its_result() -> None:
    names: dict[str, Any] = {}
    exec(next(block for block in blocks("python") if "def uninterrupted" in block), names)
    assert asyncio.run(names["uninterrupted"](asyncio.sleep(0, "result"))) == "result"


def test_workers_process_each_order_once(
    sandbox: Sandbox, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("ORDERS", str(tmp_path / "orders.db"))
    program = (ROOT / "examples/fencing/shards.py").read_text()
    for running in [_run(sandbox, program) for _ in range(2)]:
        assert running.communicate(timeout=3 * TIMEOUT) == ("200 orders were processed once\n", "")


def test_a_shard_continues_from_its_checkpoint(client: Client) -> None:
    positions: list[int] = []

    def process_batch(_shard: int, position: int) -> int:
        positions.append(position)
        shards.leave()
        return position + 10

    names: dict[str, Any] = {"client": client, "process_batch": process_batch}
    exec(next(block for block in blocks("shards") if "set_data" in block), names)
    for _deploy in range(2):
        shards = client.shards("/orders/partitions", count=1)
        shards.run(names["work"])
    assert positions == list(range(0, 10 * len(positions), 10))


def _miss_guard_page(client: Client, database: Database) -> dict[str, Any]:
    """Returns the names that the page on miss guards defines. Its timeouts are too short for a loaded machine."""
    names: dict[str, Any] = {
        "TooManyMisses": PermissionError,
        "client": client,
        "query": database.query,
        "store": database.values.__setitem__,
        "zkcoord": zkcoord,
    }
    exec(re.sub(r"timeout=\d", f"timeout={TIMEOUT}", "".join(blocks("miss-guard"))), names)
    database.asked.clear()
    return names


def test_a_budget_stops_a_flood_of_new_keys_but_no_hits(client: Client) -> None:
    database = Database(ada="Ada")
    find_user = _miss_guard_page(client, database)["find_user"]
    with ThreadPoolExecutor(8) as pool:
        flood = [pool.submit(find_user, f"key-{number}", "crawler") for number in range(200)]
    assert len(database.asked) == 20
    assert sum(isinstance(lookup.exception(), PermissionError) for lookup in flood) == 180
    assert [find_user("ada", "grace") for _ in range(25)] == ["Ada"] * 25


def test_the_example_of_a_budget_prints_what_the_page_claims(sandbox: Sandbox) -> None:
    printed = _run(sandbox, (ROOT / "examples/miss_budget.py").read_text()).communicate(timeout=TIMEOUT)
    assert printed == ("200 new keys, 20 queries\nanother caller finds ada@example.org\n", "")


@pytest.mark.unix("/proc")
def test_a_writer_reads_its_update_through_a_miss_guard(client: Client) -> None:
    database, has_read, may_return = Database(ada="old"), threading.Event(), threading.Event()
    names = _miss_guard_page(client, database)

    def slow_query(key: str) -> object:
        value = database.query(key)
        has_read.set()
        may_return.wait(TIMEOUT)
        return value

    earlier = Background(lambda: names["users"].load("ada", slow_query))
    assert has_read.wait(TIMEOUT)
    database.values["ada"] = "new"
    writer = Background(lambda: names["users"].load("ada", database.query))
    writer.await_waiting(client)
    may_return.set()
    assert (earlier.finish(), writer.finish()) == ("old", "new")


def test_a_lookup_does_not_wait_for_a_database_that_hangs(sandbox: Sandbox, client: Client) -> None:
    def hang(_key: str) -> None:
        with pytest.raises(zkcoord.AcquireTimeout):
            exec(blocks("miss-guard")[0], {"client": client, "query": Database().query})

    sandbox.client().miss_guard("/misses/users", load_timeout=TIMEOUT).load("user-42", hang)


@pytest.fixture
def pool() -> Iterator[ThreadPoolExecutor]:
    with ThreadPoolExecutor() as pool:
        yield pool


@pytest.mark.parametrize("snippet", SNIPPETS)
def test_the_snippets_run(sandbox: Sandbox, client: Client, pool: ThreadPoolExecutor, snippet: str) -> None:
    # A call just before 03:00 would wait for that time, and a loaded machine can miss a short timeout.
    snippet = noted(snippet).replace("0 3 * * *", "* * * * * *")
    snippet = re.sub(r"(\.(?:check|load|pause|reserve)\(.*timeout=)\d\b", rf"\g<1>{TIMEOUT}", snippet)
    if "job.pause()" in snippet:
        client.once("/jobs/report").run(lambda: None, TIMEOUT)
    code = compile(snippet, "documentation", "exec", ast.PyCF_ALLOW_TOP_LEVEL_AWAIT)
    names: dict[str, Any] = {
        "call_api": lambda: None,
        "client": client,
        "complete": lambda prompt: 950,
        "asyncio": asyncio,
        "hosts": sandbox.hosts,
        "limiter": client.rate_limiter("/limits/given", permits=100, per=1.0),
        "migrate": lambda: None,
        "mutex": client.mutex("/locks/given"),
        "pool": pool,
        "process_orders": lambda shard, fence: names["shards"].leave(),
        "query": lambda key: None,
        "pytest": pytest,
        "route_to": lambda _: names["changes"].close(),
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


@pytest.mark.parametrize("page", ["../CHANGELOG", "cli", "once", "operations", "runbook"])
@pytest.mark.unix("a shell")
def test_the_commands_run(sandbox: Sandbox, client: Client, page: str, tmp_path: Path) -> None:
    client.once("/jobs/report").run(lambda: None, TIMEOUT)  # the job that the runbook pauses
    report = tmp_path / "make-report"
    report.write_text("#!/bin/sh\n")
    report.chmod(0o755)
    commands = (noted(block) for block in blocks(page, "sh") if block not in (SERVICE_SCRIPT, BATCH_SCRIPT))
    script = "".join(commands).replace("zk1:2181,zk2:2181,zk3:2181", sandbox.hosts)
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


@pytest.mark.unix("a shell")
def test_the_walk_through_shows_a_queue_a_crash_and_a_counter(sandbox: Sandbox) -> None:
    commands = "".join(blocks("how-it-works", "sh"))
    lock, inspect_lock, kill, *counting = commands.splitlines()
    path = f"{Path(sys.executable).parent}:{os.environ['PATH']}"
    environment = {**os.environ, "ZKCOORD_HOSTS": sandbox.hosts, "PATH": path}

    def start(command: str) -> "subprocess.Popen[str]":
        shell = ["bash", "-c", f"exec {command}"]
        return sandbox.reaped(subprocess.Popen(shell, env=environment, stdout=subprocess.PIPE, text=True))

    def output(command: str) -> str:
        shell = ["bash", "-c", command]
        return subprocess.check_output(shell, env=environment, text=True, timeout=TIMEOUT)

    def token(terminal: "subprocess.Popen[str]") -> int:
        assert select.select([terminal.stdout], [], [], TIMEOUT)[0]
        return int(terminal.stdout.readline().removeprefix("token "))

    holder = start(lock)
    first = token(holder)
    waiter = start(lock)
    sandbox.await_children("/demo/lock", 2)

    # Hosts, times and the unique ids vary.
    varying = re.compile(r"\S+(?=:\d+ +queued)|(?<=queued )\S+ \S+|(?<=_c_)\S+(?=-lock-)")
    (shown,) = blocks("how-it-works", "text")
    pids = {"4711": str(holder.pid), "4720": str(waiter.pid)}
    expected = re.sub("|".join(pids), lambda pid: pids[pid[0]], shown)
    assert varying.sub("", output(inspect_lock)).split() == varying.sub("", expected).split()
    assert not select.select([waiter.stdout], [], [], 0)[0]

    output(kill.replace("4711", pids["4711"]))
    assert token(waiter) > first

    for command in counting:
        printed = output(command)
        for claim in command.partition("# ")[2].split(", "):
            assert re.search(rf"(?<!\d){claim}(?!\d)", printed), printed
    noted(commands)


def _assert_prints(running: "subprocess.Popen[str]", terminal: str, shown: str) -> None:
    """Checks that a program prints what the tutorial shows for its terminal, apart from the tokens."""
    lines = "".join(re.findall(rf"{terminal}: (.*\n)", shown))
    printed, warnings = running.communicate(timeout=TIMEOUT)
    assert "lost the lock" in printed or not warnings, warnings
    assert re.fullmatch(re.sub(r"token \d+", r"token \\d+", lines), printed), printed


def test_the_tutorial_prints_what_it_shows(sandbox: Sandbox) -> None:
    counted, locked, _, reported = blocks("tutorial", "text")
    for terminal in "AB":
        _assert_prints(_run(sandbox, "".join(blocks("tutorial"))), terminal, counted + locked + reported)


@pytest.mark.unix("signals")
def test_the_suspended_program_of_the_tutorial_loses_its_lock(sandbox: Sandbox) -> None:
    counted, _, lost, _ = blocks("tutorial", "text")
    program = "".join(blocks("tutorial")[:2])
    suspend = "import signal; signal.raise_signal(signal.SIGSTOP)"
    first = _run(sandbox, program.replace("time.sleep(5)", suspend))
    os.waitpid(first.pid, os.WUNTRACED)
    _assert_prints(_run(sandbox, program), "B", counted + lost)
    first.send_signal(signal.SIGCONT)
    _assert_prints(first, "A", counted + lost)


def test_the_tests_of_the_web_shop_pass() -> None:
    folder = ROOT / "examples/tutorial"
    ran = subprocess.run([sys.executable, "-m", "pytest", folder], capture_output=True, text=True)
    assert ran.returncode == 0, ran.stdout + ran.stderr


def test_the_daily_job_leaves_no_day_out_after_downtime_and_a_failure(
    client: Client, caplog: pytest.LogCaptureFixture
) -> None:
    recipe, days = noted(MISSED_RUNS), []

    def compact(day: date) -> None:
        days.append(day)
        if len(days) == 3:
            raise OSError("the disk is full")

    exec(recipe, {"client": client, "write": compact})
    [today] = days
    due = int(datetime.combine(today - timedelta(days=4), time(3), UTC).timestamp() * 1000)
    client.value("/jobs/compaction/record").set(f"once 1 done {due} {due} 0 old".encode())
    with pytest.raises(OSError, match="the disk is full"):
        exec(recipe, {"client": client, "write": compact})
    exec(recipe.replace("begin()", f"begin({TIMEOUT})"), {"client": client, "write": compact})
    assert [(today - day).days for day in days[1:]] == [3, 2, 3, 2, 1, 0]
    assert eventually(lambda: caplog.text.count("the job has skipped 3 of its scheduled times") == 1)
