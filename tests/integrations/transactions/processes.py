"""Servers as child processes: PostgreSQL, and any other."""

import os
import shutil
import signal
import socket
import subprocess
import sysconfig
import tempfile
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any

ROOT = Path(__file__).parents[3]
PATIENCE = 120
_given_ports: set[int] = set()


def free_port() -> int:
    """Never returns a port twice, because the server that got it first may not have bound it yet."""
    while True:
        with socket.create_server(("127.0.0.1", 0)) as listener:
            port = listener.getsockname()[1]
        if port not in _given_ports:
            _given_ports.add(port)
            return port


@contextmanager
def running(
    command: list[Any], is_ready: Callable[[], bool], **options: Any
) -> Iterator[subprocess.Popen[bytes]]:
    """Starts a server, waits until it is ready, and ends it with its workers after the block."""
    with subprocess.Popen(command, process_group=0, stdin=subprocess.DEVNULL, **options) as process:
        try:
            deadline = time.monotonic() + PATIENCE
            while not is_ready():
                assert process.poll() is None, f"{command} has exited"
                assert time.monotonic() < deadline, f"{command} is not ready"
                time.sleep(0.1)
            yield process
        finally:
            process.terminate()
            with suppress(subprocess.TimeoutExpired):
                process.wait(PATIENCE)
            with suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGKILL)


@contextmanager
def postgresql() -> Iterator[int]:
    """Runs the server that .ci/setup.sh has unpacked, and yields its port."""
    with tempfile.TemporaryDirectory() as folder:
        # PostgreSQL refuses to run as root, and another user may be unable to read the repository.
        user = "nobody" if os.getuid() == 0 else None
        if user:
            shutil.chown(folder, user)
        copy = shutil.copytree(ROOT / ".build/debian/postgresql", Path(folder, "root"), symlinks=True)
        programs = max(copy.glob("usr/lib/postgresql/*/bin"))
        libraries = copy / "usr/lib" / sysconfig.get_config_var("MULTIARCH")
        options = {
            "user": user,
            "cwd": folder,
            "env": {"LD_LIBRARY_PATH": str(libraries)},
            "stdout": subprocess.DEVNULL,
        }
        subprocess.run(
            [programs / "initdb", "--no-sync", "-Atrust", "-Upostgres", "-EUTF8", "data"],
            check=True,
            **options,
        )
        port = free_port()
        address = ["-h127.0.0.1", f"-p{port}"]
        server = [programs / "postgres", "-Ddata", "-F", "-k", "", "--log_min_messages=fatal", *address]
        probe = [programs / "pg_isready", "-Upostgres", *address]
        with running(server, lambda: subprocess.call(probe, **options) == 0, **options):
            yield port
