"""A process that was frozen, as serverless functions are between requests, and has lost its connection."""

import os
import signal

import pytest
from conftest import Proxied
from zkcoord_testkit import ZooKeeper

# The session timeout is long, so that a reconnect is a short gap even on a busy machine.
PROGRAM = """
    with zkcoord.connect(hosts, session_timeout=60) as client:
        limiter = client.rate_limiter("/limit", permits=10, per=3600, on_unreachable="deny")
        print(client.session_id, flush=True)
        os.kill(os.getpid(), signal.SIGSTOP)
        decision = limiter.check()
        print(f"allowed={decision.allowed} degraded={decision.degraded}", flush=True)
"""


@pytest.mark.unix("signals")
@pytest.mark.parametrize("lost", ["connection", "session"])
def test_the_first_call_after_a_thaw_waits_for_the_reconnect(
    proxied: Proxied, zookeeper: ZooKeeper, lost: str
) -> None:
    child = proxied.run_python(PROGRAM)
    assert child.stdout is not None
    session = int(child.stdout.readline())
    assert os.WIFSTOPPED(os.waitpid(child.pid, os.WUNTRACED)[1])
    if lost == "session":
        zookeeper.expire(session)
    proxied.proxy.cut()
    child.send_signal(signal.SIGCONT)
    assert child.stdout.readline() == "allowed=True degraded=False\n"
