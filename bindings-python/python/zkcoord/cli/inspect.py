"""The command ``zkcoord inspect PATH``, which lists the holders and waiters of a lock."""

from __future__ import annotations

import argparse
import time

from zkcoord.cli import exit_codes, kinds, options, queues
from zkcoord.cli.console import Console, printable
from zkcoord.client import Client
from zkcoord.contender import Contender, Queue
from zkcoord.errors import AcquireTimeout, BadData, ConnectionLost, SessionExpired

_DESCRIPTION = """\
Lists the holders and waiters of the lock, semaphore, election or job at PATH in order,
whichever library they use. Warns about libraries that do not see each other.

The time is when each one queued. A holder may have been granted the lock much later.
"""
_EPILOG = """\
examples:
  zkcoord inspect /locks/report
  zkcoord inspect --watch /locks/report
  zkcoord inspect --json /locks/report | jq -r '.contenders[] | select(.role == "holder").identity'
"""


def add_to(commands: options.Commands) -> None:
    """Adds the command to the command line."""
    parser = options.add_command(
        commands,
        "inspect",
        run,
        summary="list a lock's holders and waiters",
        description=_DESCRIPTION,
        epilog=_EPILOG,
        path="the lock's path, like /locks/report",
    )
    parser.add_argument(
        "--watch", action="store_true", help="keep running, and reprint the queue when it changes"
    )
    parser.add_argument(
        "--interval",
        metavar="S",
        type=options.duration,
        default=1.0,
        help="seconds between checks with --watch; default: 1",
    )
    options.add_timeout(parser, default=10.0)


def run(given: argparse.Namespace, out: Console) -> int:
    """Runs the command."""
    with options.session(given, out) as client:
        if not given.watch:
            queue, missing = _read(given, client)
            out.result(_as_json(given.path, queue, missing), _as_text(given.path, queue, missing, out))
            return exit_codes.OK
        shown: object = None
        while True:
            try:
                queue, missing = _read(given, client)
            except BadData:
                if shown is None:
                    raise
                queue, missing = Queue(), False  # the lock is free, which leaves only the data at its path
            except (AcquireTimeout, ConnectionLost, SessionExpired) as error:
                out.event("unanswered", str(error), code=error.code)
                time.sleep(given.interval)
                continue
            if shown != (list(queue), queue.warnings):
                shown = (list(queue), queue.warnings)
                text = out.clear_screen() + _as_text(given.path, queue, missing, out)
                out.result(_as_json(given.path, queue, missing), text)
            time.sleep(given.interval)


def _read(given: argparse.Namespace, client: Client) -> tuple[Queue, bool]:
    """Returns the queue, and whether its path is missing."""
    queue = queues.read(client, given.path, given.timeout)
    return queue, not queue and kinds.is_missing(client, given.path, given.timeout)


def _as_json(path: str, queue: Queue, missing: bool) -> dict[str, object]:
    contenders = list(map(queues.as_json, queue))
    # Not a warning, on which scripts may alert: the servers delete the directory of every idle lock.
    extra = {"missing": True} if missing else {}
    return {"path": path, "contenders": contenders, "warnings": queue.warnings, **extra}


def _as_text(path: str, queue: Queue, missing: bool, out: Console) -> str:
    lines = [out.style(path, "bold")]
    if not queue:
        lines.append("nobody holds it or waits for it")
    if missing:
        lines.append("the path does not exist: it is misspelled, or the lock has not been used lately")
    rows = [_row(each) for each in queue]
    widths = [max(map(len, column)) for column in zip(*rows, strict=True)]
    for each, row in zip(queue, rows, strict=True):
        line = "  ".join(cell.ljust(width) for cell, width in zip(row, widths, strict=True)).rstrip()
        lines.append(out.style(line, "green") if each.role == "holder" else line)
    lines.extend(out.style(f"warning: {warning}", "yellow") for warning in queue.warnings)
    return "\n".join(lines)


def _row(each: Contender) -> tuple[str, ...]:
    queued = each.waiting_since.astimezone().strftime("%Y-%m-%d %H:%M:%S")
    role = f"{each.role} (read)" if each.mode == "read" else each.role
    return role, printable(each.identity), f"queued {queued}", each.library, each.node.rpartition("/")[2]
