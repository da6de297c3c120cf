"""gunicorn under ``zkcoord elect`` reloads without dropping a request."""

import shlex
import signal
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from http.client import HTTPConnection
from pathlib import Path

import zkcoord
from processes import PATIENCE, free_port, running
from recipes import serving
from zkcoord_testkit import ZooKeeper

APPLICATION = """
import os, time

def application(environ, start_response):
    time.sleep(0.2)
    start_response("200 OK", [])
    return [b"%d" % os.getpid()]
"""


def test_no_request_is_dropped_at_a_reload(zookeeper: ZooKeeper, tmp_path: Path) -> None:
    (tmp_path / "shop.py").write_text(APPLICATION)
    port = free_port()
    # If the suite runs under nohup, zkcoord would keep ignoring the signal.
    program = ["env", "--default-signal=HUP", sys.executable, "-m", "zkcoord"]
    elect = [*program, "elect", "--hosts", zookeeper.hosts, "/shop", "--"]
    command = shlex.join(elect) + " gunicorn --workers 2 --bind 127.0.0.1:$PORT shop"

    def get(_: int) -> int:
        connection = HTTPConnection("127.0.0.1", port, timeout=PATIENCE)
        try:
            connection.request("GET", "/")
            return int(connection.getresponse().read())
        finally:
            connection.close()

    with (
        zkcoord.connect(zookeeper.hosts) as client,
        serving(command, tmp_path, port) as leader,
        running([*elect, "true"], lambda: len(client.mutex("/shop").inspect()) == 2) as standby,
        ThreadPoolExecutor(4) as callers,
    ):
        workers = set(callers.map(get, range(4)))
        for _reload in range(3):
            before, deadline = set(workers), time.monotonic() + PATIENCE
            responses = callers.map(get, range(12))
            workers.add(next(responses))  # the workers are busy with the next ones
            for host in (leader, standby):
                host.send_signal(signal.SIGHUP)
            workers.update(responses)
            # Two new workers have taken over.
            while len(workers - before) < 2:
                assert time.monotonic() < deadline
                workers.update(callers.map(get, range(4)))
        assert (leader.poll(), standby.poll()) == (None, None)
