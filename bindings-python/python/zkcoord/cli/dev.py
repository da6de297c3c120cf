"""The command ``zkcoord dev``, which runs a server to try things out."""

from __future__ import annotations

import argparse
import signal
import sys
import time

from zkcoord.cli import exit_codes, options, servers
from zkcoord.cli.console import Console
from zkcoord.cli.dev_zookeeper import DevZooKeeper
from zkcoord.cli.interruption import Interrupted
from zkcoord.testing import MemoryServer, NotInstalled, StartError, ZooKeeper

_DESCRIPTION = """\
Runs a throwaway server on this machine until Ctrl-C: a real ZooKeeper if one is installed, and
otherwise the built-in in-memory server. Its data is deleted on exit.
"""
_EPILOG = """\
examples:
  zkcoord dev
  zkcoord dev --memory --port 2182
"""
_PORT = 2181
# The tick of a typical server, so that sessions last as long as in production.
_TICK = 2
_STAND_IN = "It stands in for ZooKeeper in development and tests only.\n"
if sys.platform == "win32":
    _EXPORT, _EXAMPLE = '$env:ZKCOORD_HOSTS = "{}"', "counter /counters/runs add"
else:
    _EXPORT, _EXAMPLE = "export ZKCOORD_HOSTS={}", "lock /locks/report -- sleep 60"
_ADVICE = """\
{name} is ready at {hosts}. Ctrl-C ends it and deletes its data.
{note}
Type this in another terminal:
{export}  zkcoord {example}
  zkcoord ls -r /

Or in Python:
  import zkcoord
  client = zkcoord.connect("{hosts}")
  with client.mutex("/locks/report") as guard:
      print("locked, with fencing token", guard.token)"""


def add_to(commands: options.Commands) -> None:
    """Adds the command to the command line."""
    summary = "run a throwaway server on this machine"
    parser = options.add_local_command(commands, "dev", run, summary, _DESCRIPTION, _EPILOG)
    parser.add_argument(
        "--port", type=options.count, default=_PORT, help=f"the port to listen on; default: {_PORT}"
    )
    parser.add_argument(
        "--memory", action="store_true", help="use the in-memory server even if ZooKeeper is installed"
    )


def run(given: argparse.Namespace, out: Console) -> int:
    """Runs the command."""
    hosts = f"localhost:{given.port}"
    found = servers.ask(("localhost", given.port), timeout=1)
    if found.error is None:
        by = f"by a ZooKeeper {found.version}, which you can use" if found.version else "by another program"
        out.error("PORT_TAKEN", f"port {given.port} is taken {by}; choose another one with --port")
        return exit_codes.UNAVAILABLE
    try:
        server, note = _start(given.port, in_memory=given.memory)
        with server:
            is_real = isinstance(server, ZooKeeper)
            kind, name = ("zookeeper", "ZooKeeper") if is_real else ("memory", "The in-memory server")
            export = "" if given.port == _PORT else f"  {_EXPORT.format(hosts)}\n"
            advice = _ADVICE.format(name=name, hosts=hosts, note=note, export=export, example=_EXAMPLE)
            out.result({"hosts": hosts, "server": kind}, advice)
            while server.is_running(0):
                time.sleep(0.5)
            last = " ".join(server.log(0).splitlines()[-1:])
            out.error("ENDED", f"{name} has ended; the last line of its log is: {last}")
    except Interrupted as interrupted:
        if interrupted.signal != signal.SIGINT:
            raise
        return exit_codes.OK
    except StartError as error:
        out.error("NOT_STARTED", str(error))
    return exit_codes.UNAVAILABLE


def _start(port: int, *, in_memory: bool) -> tuple[ZooKeeper | MemoryServer, str]:
    """Returns a running server, and the lines that explain the choice."""
    note = _STAND_IN
    if not in_memory:
        try:
            return DevZooKeeper(port=port, tick_time=_TICK), ""
        except NotInstalled as error:
            note += f"No real ZooKeeper is available: {error}\n"
    return MemoryServer(port=port, tick_time=_TICK), note
