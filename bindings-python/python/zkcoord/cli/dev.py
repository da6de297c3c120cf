"""The command ``zkcoord dev``, which runs a ZooKeeper to try things out."""

from __future__ import annotations

import argparse
import signal
import time

from zkcoord.cli import exit_codes, options, servers
from zkcoord.cli.console import Console
from zkcoord.cli.interruption import Interrupted
from zkcoord.testing import NotInstalled, StartError, ZooKeeper

_DESCRIPTION = """\
Runs a ZooKeeper server on this machine until Ctrl-C, to try things out. Its data is deleted at
the end. It needs Java and the jars of ZooKeeper.
"""
_EPILOG = """\
examples:
  zkcoord dev
  zkcoord dev --port 2182
"""
_PORT = 2181
_ADVICE = """\
ZooKeeper is ready at {hosts}. Ctrl-C ends it and deletes its data.

Type this in another terminal:
{export}  zkcoord lock /locks/report -- sleep 60
  zkcoord ls -r /

Or in Python:
  import zkcoord
  client = zkcoord.connect("{hosts}")
  with client.mutex("/locks/report") as guard:
      print("locked, with fencing token", guard.token)"""


def add_to(commands: options.Commands) -> None:
    """Adds the command to the command line."""
    summary = "run a throwaway ZooKeeper on this machine"
    parser = options.add_local_command(commands, "dev", run, summary, _DESCRIPTION, _EPILOG)
    parser.add_argument(
        "--port", type=options.count, default=_PORT, help=f"the port to listen on; default: {_PORT}"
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
        # The ticks of a usual server, so that sessions last as long as in production.
        with ZooKeeper(port=given.port, tick_time=2) as zookeeper:
            export = "" if given.port == _PORT else f"  export ZKCOORD_HOSTS={hosts}\n"
            out.result({"hosts": hosts}, _ADVICE.format(hosts=hosts, export=export))
            while zookeeper.is_running(0):
                time.sleep(0.5)
            last = " ".join(zookeeper.log(0).splitlines()[-1:])
            out.error("ENDED", f"ZooKeeper has ended; the last line of its log is: {last}")
    except Interrupted as interrupted:
        if interrupted.signal != signal.SIGINT:
            raise
        return exit_codes.OK
    except NotInstalled as error:
        out.error("NOT_INSTALLED", str(error))
    except StartError as error:
        out.error("NOT_STARTED", str(error))
    return exit_codes.UNAVAILABLE
