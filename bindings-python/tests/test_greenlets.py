"""Programs whose threads are greenlets, because gevent or eventlet has patched the standard library."""

import subprocess
import sys
import textwrap

import pytest
from conftest import TIMEOUT, Sandbox
from zkcoord import Client

PATCHES = {
    "gevent": "from gevent import monkey; monkey.patch_all()",
    # It announces its end with a warning.
    "eventlet": "import warnings; warnings.simplefilter('ignore'); import eventlet; eventlet.monkey_patch()",
}
PRELUDE = """
import sys, threading, time
import zkcoord

client = zkcoord.connect(sys.argv[1])

def run(*functions):
    threads = [threading.Thread(target=function) for function in functions]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
"""


@pytest.fixture(params=PATCHES)
def library(request: pytest.FixtureRequest) -> str:
    name: str = request.param
    return name


def _run(sandbox: Sandbox, library: str, program: str) -> str:
    """Runs a program under the patches of a library, and returns what it prints."""
    source = f"{PATCHES[library]}\n{PRELUDE}\n{textwrap.dedent(program)}"
    ran = subprocess.run(
        [sys.executable, "-c", source, sandbox.hosts], capture_output=True, text=True, timeout=2 * TIMEOUT
    )
    assert (ran.returncode, ran.stderr) == (0, "")
    return ran.stdout


def test_other_greenlets_run_while_one_waits(sandbox: Sandbox, library: str) -> None:
    program = """
        def wait():
            with client.mutex("/lock").acquire(timeout=20):
                print("acquired")
        def release():
            while len(client.mutex("/lock").inspect()) < 2:
                time.sleep(0.01)
            guard.release()
        guard = client.mutex("/lock").acquire()
        run(wait, release)
    """
    assert _run(sandbox, library, program) == "acquired\n"
    assert sandbox.children("/lock") == []


@pytest.mark.parametrize(
    "lock", ['reentrant_mutex("/lock")', 'rw_lock("/lock").write', 'mutex("/lock", handoff=9)']
)
def test_greenlets_exclude_each_other(sandbox: Sandbox, library: str, lock: str) -> None:
    program = f"""
        def work():
            for _ in range(3):
                with client.{lock} as guard:
                    inside.append(1)
                    seen.add(len(inside))
                    time.sleep(0.002)
                    inside.pop()
                    client.counter("/n").add(1)
        inside, seen = [], set()
        run(*[work] * 8)
        print(seen, client.counter("/n").get())
    """
    assert _run(sandbox, library, program) == "{1} 24\n"


def test_a_greenlet_that_is_killed_leaves_the_queue(sandbox: Sandbox, client: Client, library: str) -> None:
    spawn = {"gevent": "import gevent; spawn = gevent.spawn", "eventlet": "spawn = eventlet.spawn"}[library]
    program = f"""
        {spawn}
        waiting = spawn(client.mutex("/lock").acquire)
        while len(client.mutex("/lock").inspect()) < 2:
            time.sleep(0.01)
        waiting.kill()
        while len(client.mutex("/lock").inspect()) > 1:
            time.sleep(0.01)
        print("left")
    """
    with client.mutex("/lock"):
        assert _run(sandbox, library, program) == "left\n"


def test_a_loss_wakes_a_greenlet(sandbox: Sandbox, library: str) -> None:
    program = """
        def wait():
            print(guard.lost.wait(timeout=20))
        guard = client.mutex("/lock").acquire()
        run(wait, lambda: client.reentrant_mutex("/other").acquire().delete(guard.node))
        try:
            guard.check()
        except zkcoord.LockLost:
            print("lost")
    """
    assert _run(sandbox, library, program) == "True\nlost\n"
