"""The command ``zkcoord elect PATH -- CMD...``, which keeps a command running on one host, the leader."""

from __future__ import annotations

import argparse
import sys

from zkcoord.cli import command, interruption, kinds, options
from zkcoord.cli.console import Console, printable
from zkcoord.contender import Contender
from zkcoord.guard import Guard

_DESCRIPTION = """\
Runs a command for as long as this host is the leader. If the host loses the leadership, the
command is stopped before another host can take over, and restarted on re-election. When the
command exits on its own, the next host takes over and zkcoord exits with the same code. Run
it on every host, under a service manager that restarts it.

The environment and signals work as for zkcoord lock. If a signal kills the command, or it
fails after a reload, any processes it leaves behind get SIGTERM. A standby ignores SIGHUP,
SIGUSR1, SIGUSR2 and SIGALRM, so a reload may be sent to every host. After --max-hold, the host
becomes a standby again.
"""
_EPILOG = """\
examples:
  zkcoord elect /services/billing/leader -- ./scheduler
  zkcoord inspect /services/billing/leader      # the leader and the candidates

exit codes: the same as for zkcoord lock.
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
        path="the election's path, like /services/billing/leader",
        takes_command=True,
    )
    parser.usage = "zkcoord elect [options] PATH -- CMD..."
    options.add_scheme(parser)
    command.add_options(parser)


def run(given: argparse.Namespace, out: Console) -> int:
    """Runs the command."""
    command.check(given)
    interruption.ignore_reloads()
    with options.connect(given) as client:
        locked = command.LockedCommand(given, out, client, is_service=True)
        election = client.election(given.path, scheme=given.scheme)
        kinds.expect_lock(client, kinds.at(client, given.path, None), "an election", None)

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
            # Returns if the lock was about to be lost, but has been kept, and after --max-hold.
            election.run(lead)
