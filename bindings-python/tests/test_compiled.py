"""Jobs and signal handlers that Cython or mypyc has compiled, so that they have no frames of their own."""

import importlib
import os
import signal
import subprocess
import sys
from collections.abc import Callable, Iterator
from functools import partial
from types import ModuleType

import pytest
from conftest import TIMEOUT
from zkcoord import Client
from zkcoord._interpreter import origin

pytestmark = [pytest.mark.slow, pytest.mark.unix("signals")]

SERVICE = """
import signal, sys
from functools import partial
from typing import Any

def stop(number: int, frame: object) -> None:
    sys.exit(0)

def removes_itself(number: int, frame: object) -> None:
    signal.signal(number, signal.SIG_DFL)
    sys.exit(0)

def gives_up(number: int, frame: object) -> None:
    sys.exit(1)

class Service:
    def end(self, number: int, frame: object) -> None:
        sys.exit(0)

    def __call__(self, number: int, frame: object) -> None:
        sys.exit(0)

def handlers() -> dict[str, Any]:
    def nested(number: int, frame: object) -> None:
        sys.exit(0)

    return {
        "function": stop,
        "removes itself": removes_itself,
        "partial": partial(stop),
        "method": Service().end,
        "object": Service(),
        "nested": nested,
        "lambda": lambda number, frame: sys.exit(0),
    }

def interrupted(number: int) -> None:
    signal.raise_signal(number)

def installs_a_handler() -> None:
    signal.signal(signal.SIGTERM, stop)
    interrupted(signal.SIGTERM)

def interrupted_block(job: Any) -> None:
    with job.begin():
        signal.raise_signal(signal.SIGTERM)

def finishes() -> None:
    sys.exit(0)
"""
HANDLERS = ["function", "removes itself", "partial", "method", "object", "nested", "lambda"]
COMPILERS = {"Cython": ["Cython.Build.Cythonize", "-3", "--inplace"], "mypyc": ["mypyc"]}


@pytest.fixture(scope="module", params=COMPILERS)
def service(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> ModuleType:
    pytest.importorskip(request.param)
    name = f"service_of_{request.param}"
    source = tmp_path_factory.mktemp(name) / f"{name}.py"
    source.write_text(SERVICE)
    command = [sys.executable, "-m", *COMPILERS[request.param], source.name]
    environment = {**os.environ, "CFLAGS": "-O0", "MYPYC_OPT_LEVEL": "0"}
    subprocess.run(command, cwd=source.parent, env=environment, check=True)
    source.unlink()
    with pytest.MonkeyPatch.context() as patch:
        patch.syspath_prepend(source.parent)
        return importlib.import_module(name)


@pytest.fixture(autouse=True)
def _restore_handlers() -> Iterator[None]:
    before = {number: signal.getsignal(number) for number in (signal.SIGTERM, signal.SIGUSR1)}
    yield
    for number, handler in before.items():
        signal.signal(number, handler)


def next_turn(client: Client, start: Callable[..., object]) -> str:
    """Starts a job with one attempt, which exits. Returns what becomes of the next call."""
    job = client.once("/job", every=3600, attempts=1)
    with pytest.raises(SystemExit):
        start(job)
    if turn := job.begin(TIMEOUT):
        with turn:
            return "runs"
    return turn.why


@pytest.mark.parametrize("method", ["run", "serve"])
@pytest.mark.parametrize("handler", HANDLERS)
def test_a_handler_stops_a_job(client: Client, service: ModuleType, handler: str, method: str) -> None:
    signal.signal(signal.SIGTERM, service.handlers()[handler])
    work = lambda *_: service.interrupted(signal.SIGTERM)  # noqa: E731
    assert next_turn(client, lambda job: getattr(job, method)(work)) == "runs"


def test_a_handler_stops_a_compiled_block(client: Client, service: ModuleType) -> None:
    signal.signal(signal.SIGTERM, service.stop)
    assert next_turn(client, service.interrupted_block) == "runs"


def test_a_handler_stops_the_job_that_has_installed_it(client: Client, service: ModuleType) -> None:
    assert next_turn(client, lambda job: job.run(service.installs_a_handler)) == "runs"


@pytest.mark.parametrize("handler", ["stop", "gives_up"])
def test_the_handler_of_another_signal_fails_a_job(client: Client, service: ModuleType, handler: str) -> None:
    signal.signal(signal.SIGUSR1, getattr(service, handler))
    work = partial(service.interrupted, signal.SIGUSR1)
    assert next_turn(client, lambda job: job.run(work)) == "given_up"


@pytest.mark.parametrize("handler", HANDLERS)
def test_the_own_exit_of_a_job_is_a_success(client: Client, service: ModuleType, handler: str) -> None:
    signal.signal(signal.SIGTERM, service.handlers()[handler])
    assert next_turn(client, lambda job: job.run(service.finishes)) == "done"


@pytest.mark.parametrize("service", ["Cython"], indirect=True)  # mypyc keeps no lines.
def test_the_definition_of_a_compiled_function_is_known(service: ModuleType) -> None:
    line = SERVICE.splitlines().index("def finishes() -> None:") + 1
    assert origin.definition(partial(service.finishes)) == f"service_of_Cython.py:{line} in finishes"
    assert origin.definition(service.Service().end).endswith(" in end")
