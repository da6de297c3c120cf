import json
import os
import signal
import socket
import subprocess
from contextlib import contextmanager

import pytest
import zkcoord
from conftest import TIMEOUT
from zkcoord_command import run, words

pytestmark = pytest.mark.slow


def free_port() -> int:
    with socket.socket() as probe:
        probe.bind(("127.0.0.1", 0))
        return int(probe.getsockname()[1])


@pytest.mark.unix("signals")
def test_a_server_runs_until_ctrl_c() -> None:
    port = free_port()
    running = subprocess.Popen(
        words("dev", "--port", str(port)), stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True
    )
    try:
        assert running.stdout is not None
        assert running.stdout.readline().startswith(f"ZooKeeper is ready at localhost:{port}.")
        assert any(f'zkcoord.connect("localhost:{port}")' in line for line in running.stdout)
        with zkcoord.connect(f"localhost:{port}") as client:
            assert client.counter("/runs").increment() == 1
        taken = run(None, "dev", "--port", str(port))
        assert taken.code == 69
        assert f"port {port} is taken by a ZooKeeper" in taken.err
        running.send_signal(signal.SIGINT)
        _, err = running.communicate(timeout=TIMEOUT)
    finally:
        running.kill()
    assert (running.returncode, err) == (0, "")
    with socket.socket() as probe:
        assert probe.connect_ex(("127.0.0.1", port)) != 0, "the server has ended"


@contextmanager
def serving(*arguments, port=None, **environment):
    command = words(*arguments, "--port", str(port or free_port()))
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True, env=os.environ | environment) as dev:
        try:
            yield dev.stdout
        finally:
            dev.terminate()


@pytest.mark.unix("a shell")
def test_without_zookeeper_it_starts_the_memory_server_and_says_why() -> None:
    for missing, advice in (
        ({"PATH": "/none", "JAVA_HOME": ""}, "default-jre-headless"),
        ({"ZOOKEEPER_CLASSPATH": "", "ZOOKEEPER_HOME": "/none"}, "there are no jars in /none/lib"),
    ):
        with serving("dev", **missing) as output:
            assert output.readline().startswith("The in-memory server is ready")
            assert "development and tests only" in output.readline()
            assert advice in output.readline()


def test_it_takes_the_option_for_json_before_and_after_its_name() -> None:
    for arguments in (("--json", "dev"), ("dev", "--json")):
        with serving(*arguments, "--memory") as output:
            assert json.loads(output.readline())["server"] == "memory"


@pytest.mark.unix("signals; Wine may keep the sockets of a killed process open")
def test_a_running_client_does_not_wait_for_the_data_of_a_restarted_server() -> None:
    port = free_port()
    # After a real restore, it would wait for two minutes.
    with zkcoord.connect(f"localhost:{port}", session_timeout=40, wait=False) as client:
        for kind in ["--memory"], [], ["--memory"]:
            with serving("dev", "--json", *kind, port=port) as output:
                output.readline()
                assert client.counter("/runs").add(1, timeout=TIMEOUT) == 1


@pytest.mark.unix("a shell")
def test_tokens_keep_growing_across_restarts_of_either_kind() -> None:
    last = 0
    for kind in "memory", "memory", "zookeeper", "zookeeper", "memory":
        with serving("dev", "--json", *(["--memory"] if kind == "memory" else [])) as output:
            ready = json.loads(output.readline())
            assert ready["server"] == kind
            with zkcoord.connect(ready["hosts"]) as client, client.mutex("/lock") as guard:
                assert last < guard.token < 2**53
                last = guard.token
