"""The command ``zkcoord why PATH``, which asks the holders of a lock why they have it."""

from __future__ import annotations

import argparse
from contextlib import ExitStack

from zkcoord import diagnostics
from zkcoord.cli import exit_codes, options
from zkcoord.cli.console import Console
from zkcoord.cli.why.report import Report
from zkcoord.cli.why.search import search

_DESCRIPTION = """\
Asks each holder of the lock, semaphore, election, job or shards at PATH for the thread or task
and the line that acquired it, and for the locks that this code is waiting for. It follows those
waits to other processes, and names a deadlock. It takes no lock away from anybody.
If PATH is a directory, it does so for the locks below it that keep somebody waiting.

A holder that is frozen, uses another library or has a zkcoord before 0.3.0 cannot answer. It is
reported after 2 s, or later over a slow link, with what the servers know. Asking needs the
permission to write the holder's node, and to create a node beside it. At most 1,000 holders
are asked.
"""
_EPILOG = """\
examples:
  zkcoord why /locks/report
  zkcoord why /
  zkcoord why --json /locks/report | jq -r '.locks[].holders[].holds[].site'
"""


def add_to(commands: options.Commands) -> None:
    """Adds the command to the command line."""
    parser = options.add_command(
        commands,
        "why",
        run,
        summary="show the code that holds a lock, and name a deadlock",
        description=_DESCRIPTION,
        epilog=_EPILOG,
        path="the lock's path, like /locks/report, or a directory, like /locks",
    )
    options.add_timeout(parser, default=10.0)


def run(given: argparse.Namespace, out: Console) -> int:
    """Runs the command."""
    with ExitStack() as clients:
        client = clients.enter_context(options.session(given, out))
        if given.path != "/":
            client.mutex(given.path)  # refuses a bad path before the chroot is added
        servers, chroot = diagnostics.servers_and_chroot(client)
        if chroot:
            # A holder may wait for a lock below another chroot.
            rootless = argparse.Namespace(**{**vars(given), "hosts": servers})
            client = clients.enter_context(options.session(rootless, out))
        path = (chroot + given.path).removesuffix("/") or "/"
        report = Report(search(client, path, given.timeout), chroot)
    out.result(report.as_json(), report.as_text())
    return exit_codes.OK
