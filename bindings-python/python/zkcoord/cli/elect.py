"""The command ``zkcoord elect PATH -- CMD...``, which keeps a command running on one host, the leader."""

from __future__ import annotations

import argparse
import sys

from zkcoord.cli import command, options
from zkcoord.cli.console import Console, printable
from zkcoord.contender import Contender
from zkcoord.guard import Guard

_DESCRIPTION = """\
Waits until this host leads, and runs a command for as long as it does. If the leadership is
lost, the command is ended before another host can lead, and runs again when this host leads
again. When the command ends by itself, the next host leads, and zkcoord exits with its exit
code. Start it on every host, by a service manager that starts it again.

The command has the same environment, signals and end as in zkcoord lock. If a signal ends it,
the processes that it leaves behind get SIGTERM.
"""
_EPILOG = """\
examples:
  zkcoord elect /services/billing/leader -- ./scheduler
  zkcoord inspect /services/billing/leader      # the leader and the candidates

exit codes: as zkcoord lock.
"""


def add_to(commands: options.Commands) -> None:
    """Adds the command to the command line."""
    parser = options.add_command(
        commands,
        "elect",
        run,
        summary="keep a command running on one host, the leader",
        description=_DESCRIPTION,
        epilog=_EPILOG,
        path="the directory of the election, like /services/billing/leader",
        takes_command=True,
    )
    parser.usage = "zkcoord elect [options] PATH -- CMD..."
    options.add_scheme(parser)
    command.add_options(parser)


def run(given: argparse.Namespace, out: Console) -> int:
    """Runs the command."""
    command.check(given)
    with options.connect(given) as client:
        locked = command.LockedCommand(given, out, client, is_service=True)
        election = client.election(given.path, scheme=given.scheme)

        def report(leader: Contender | None) -> None:
            identity = leader.identity if leader else None
            text = f"{given.path}: {printable(identity or 'nobody')} leads"
            out.event("leader", text, identity=identity)

        def lead(guard: Guard) -> None:
            ended = locked.run(guard)
            if ended.on_request or not ended.for_the_lock:
                sys.exit(ended.code)

        if not given.quiet and (given.verbose or out.json or out.is_interactive):
            election.on_change(report)
        while True:
            # Returns if the lock was about to be lost, but has been kept.
            election.run(lead)
