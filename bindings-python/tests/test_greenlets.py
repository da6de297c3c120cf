"""Programs whose threads are greenlets, because gevent or eventlet has patched the standard library."""

import re
import subprocess
import sys
import sysconfig
import textwrap

import pytest
from conftest import TIMEOUT, Sandbox
from zkcoord import Client

pytestmark = [
    pytest.mark.slow,
    pytest.mark.skipif(
        sys.platform == "win32" or bool(sysconfig.get_config_var("Py_GIL_DISABLED")),
        reason="gevent and eventlet are tested on Unix, with the GIL",
    ),
]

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
    assert (ran.returncode, re.sub(r"(?m)^lock lost .*\n", "", ran.stderr)) == (0, "")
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
        other = client.reentrant_mutex("/other").acquire()
        run(wait, lambda: other.delete(guard.node))
        try:
            guard.check()
        except zkcoord.LockLost:
            print("lost")
    """
    assert _run(sandbox, library, program) == "True\nlost\n"


def test_waits_share_one_pipe_whose_descriptor_may_be_high(sandbox: Sandbox, library: str) -> None:
    program = """
        import os, resource
        client.close()
        resource.setrlimit(resource.RLIMIT_NOFILE, (1200, 1200))
        files = [os.dup(1) for _ in range(1100)]
        if os.fork() == 0:
            counter = zkcoord.connect(sys.argv[1]).counter("/n")
            run(*[counter.increment] * 300)
            print(counter.get(), flush=True)
            os._exit(0)
        os.wait()
    """
    assert _run(sandbox, library, program) == "300\n"


def test_callbacks_and_the_log_run_on_the_main_thread(sandbox: Sandbox, library: str) -> None:
    program = """
        import logging
        threads, events = set(), []
        def note():
            events.append(event := threading.Event())
            return lambda *_: (threads.add(threading.get_native_id()), event.set())
        def called():
            assert events.pop().wait(20)
        client.close()
        client = zkcoord.connect(sys.argv[1], session_timeout=60)
        logging.getLogger("zkcoord").addFilter(note())
        client.election("/leader").on_change(note()), called()
        membership = client.group("/group").join("a")
        membership.on_change(note()), called()
        guard = client.mutex("/lock").acquire()
        guard.on_revoke(note()), client.request_revoke(guard.node), called()
        guard.on_lost(note())
        queued = note()
        run(
            lambda: client.mutex("/lock").acquire(on_queued=queued).release(),
            lambda: (called(), guard.max_hold(0), called()),
        )
        client.on_state(note()), client.close(), called()
        called()
        print(threads == {threading.get_native_id()})
    """
    assert _run(sandbox, library, program) == "True\n"


def test_a_lost_lock_stays_until_its_callback_has_returned(sandbox: Sandbox, library: str) -> None:
    program = """
        guard = client.mutex("/lock").acquire()
        guard.on_lost(lambda: (time.sleep(0.2), print("stopped")))
        guard.max_hold(0)
        run(lambda: (client.mutex("/lock").acquire().release(), print("next")))
    """
    assert _run(sandbox, library, program) == "stopped\nnext\n"


def test_a_loss_is_reported_once_although_the_hub_is_blocked(sandbox: Sandbox, library: str) -> None:
    program = """
        losses = []
        guard = client.mutex("/lock").acquire()
        guard.on_lost(lambda: losses.append("lost"))
        guard.max_hold(0)
        while not losses:
            pass
        client.counter("/n").get()
        print(losses)
    """
    assert _run(sandbox, library, program) == "['lost']\n"


def test_a_child_of_fork_leaves_the_results_of_its_parent_alone(sandbox: Sandbox, library: str) -> None:
    program = """
        import os
        child = os.fork()
        counter = (client if child else zkcoord.connect(sys.argv[1])).counter("/n")
        for _ in range(30):
            counter.increment()
        while counter.get() < 60:
            time.sleep(0.01)
        if not child:
            os._exit(0)
        os.waitpid(child, 0)
        print(counter.get())
    """
    assert _run(sandbox, library, program) == "60\n"


def test_a_signal_handler_can_wait(sandbox: Sandbox, library: str) -> None:
    program = """
        import signal
        counts = []
        signal.signal(signal.SIGALRM, lambda *_: counts.append(client.counter("/n").increment()))
        signal.setitimer(signal.ITIMER_REAL, 0.05)
        while not counts:
            time.sleep(0.2)
        print(counts)
    """
    assert _run(sandbox, library, program) == "[1]\n"


def test_an_idle_client_does_not_keep_the_loop_of_gevent_alive(sandbox: Sandbox) -> None:
    program = """
        import gevent
        gevent.spawn(lambda: print(client.counter("/n").increment()))
        gevent.wait()
    """
    assert _run(sandbox, "gevent", program) == "1\n"


def test_the_exit_lets_the_greenlets_of_shards_store_their_checkpoints(sandbox, library):
    program = """
        def work(shard, guard):
            started.release()
            guard.lost.wait()
            guard.create(f"/checkpoint-{shard}", b"")
        started = threading.Semaphore(0)
        threading.Thread(target=client.shards("/shards", 2).run, args=[work], daemon=True).start()
        started.acquire(), started.acquire()
    """
    _run(sandbox, library, program)
    assert {"checkpoint-0", "checkpoint-1"} <= set(sandbox.children(""))


def test_a_handler_that_exits_again_does_not_end_the_grace_period(sandbox: Sandbox, library: str) -> None:
    program = """
        import signal
        def stop(*_):
            # In the leader's own greenlet, the exception would end its step.
            if sys.modules["greenlet"].getcurrent() is not leader:
                signal.setitimer(signal.ITIMER_REAL, 0)
                sys.exit()
        def lead(guard):
            global leader
            leader = sys.modules["greenlet"].getcurrent()
            started.release()
            guard.lost.wait()
            signal.setitimer(signal.ITIMER_REAL, 0.2, 0.2)
            time.sleep(1)
            guard.create("/checkpoint", b"")
        signal.signal(signal.SIGALRM, stop)
        client, started = zkcoord.connect(sys.argv[1], grace_period=3600), threading.Semaphore(0)
        threading.Thread(target=client.election("/leader").run, args=[lead], daemon=True).start()
        started.acquire()
    """
    _run(sandbox, library, program)
    assert "checkpoint" in sandbox.children("")


@pytest.mark.parametrize(
    ("library", "register"),
    [("gevent", "gevent.signal_handler"), ("gevent", "signal.signal"), ("eventlet", "signal.signal")],
)
def test_an_exit_in_a_signal_handler_stops_a_job_but_its_own_exit_counts(
    sandbox: Sandbox, library: str, register: str
) -> None:
    program = f"""
        import contextlib, os, signal, {library}
        {register}(signal.SIGTERM, lambda *_: sys.exit(0))
        def interrupted():
            os.system("(sleep 0.2; kill $PPID) &")
            time.sleep(20)
        def finished():
            time.sleep(0.01)
            sys.exit(0)
        for work in (interrupted, finished):
            job = client.once("/jobs", key=work.__name__, attempts=1)
            with contextlib.suppress(SystemExit):
                job.run(work)
            print(job.run(lambda: "again"))
    """
    assert _run(sandbox, library, program) == "again\nNone\n"
