"""zkcoord refuses subinterpreters, and still works in the main one."""

import subprocess
import sys

import pytest
from conftest import TIMEOUT, Sandbox

IN_MAIN = """
import zkcoord
with zkcoord.connect(sys.argv[1]) as client:
    print(client.counter("/n").add(1), flush=True)
"""
IN_SUBINTERPRETER = """
# CPython itself refuses the module in an isolated subinterpreter.
try:
    import _interpreters as interpreters  # from Python 3.13 on
    number = interpreters.create("legacy")
except ImportError:
    import _xxsubinterpreters as interpreters
    number = interpreters.create(isolated=False)
run = getattr(interpreters, "exec", None) or interpreters.run_string
run(number, '''
try:
    import zkcoord
except ImportError as error:
    print(error, flush=True)
''')
interpreters.destroy(number)
"""


@pytest.mark.parametrize("is_first", [True, False])
def test_a_subinterpreter_is_refused_with_the_reason(sandbox: Sandbox, is_first: bool) -> None:
    parts = [IN_SUBINTERPRETER, IN_MAIN] if is_first else [IN_MAIN, IN_SUBINTERPRETER]
    ran = subprocess.run(
        [sys.executable, "-c", "import sys\n" + "".join(parts), sandbox.hosts],
        capture_output=True,
        text=True,
        timeout=TIMEOUT,
    )
    assert (ran.returncode, ran.stderr) == (0, "")
    refusal, count = sorted(ran.stdout.splitlines(), key=len, reverse=True)
    assert refusal.startswith("zkcoord works only in the main interpreter of a process")
    assert count == "1"
