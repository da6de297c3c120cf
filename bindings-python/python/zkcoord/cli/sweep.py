"""The command ``zkcoord sweep PATH``, which deletes what counts no more."""

from __future__ import annotations

import argparse
import threading
import time
from dataclasses import asdict

from zkcoord.cli import exit_codes, options
from zkcoord.cli.console import Console, printable
from zkcoord.sweep_report import SweepReport

_DESCRIPTION = """\
Deletes expired nodes at and under PATH: idle rate limiters and window counters, expired miss
guard keys, and the records and stripes left by departed clients. It never deletes live data,
and is safe to run while clients use PATH.

The exception is --empty-directories: the server may be about to delete such a directory
itself, and then deletes whatever replaces it. Avoid that option where programs store values,
counters or limiters at the paths of former directories.
"""
_EPILOG = """\
examples:
  zkcoord sweep --dry-run /                     list what would be deleted
  zkcoord sweep /limits                         clean up under /limits
  zkcoord sweep --once-older-than 90d /jobs     forget old job keys; those jobs can then run again
"""
_KINDS = {
    "rate_limiters": "idle rate limiters",
    "window_counters": "idle window counters",
    "miss_keys": "keys of miss guards",
    "once_keys": "keys of jobs",
    "records": "records of clients that are gone",
    "stripes": "stripes, merged into their counters",
    "directories": "empty directories",
}
# The seconds between two lines of progress where a line cannot be replaced.
_INTERVAL = 5.0


def add_to(commands: options.Commands) -> None:
    """Adds the command to the command line."""
    parser = options.add_command(
        commands,
        "sweep",
        run,
        summary="delete idle limiters and other expired nodes",
        description=_DESCRIPTION,
        epilog=_EPILOG,
        path="any path, like /limits or /",
    )
    add = parser.add_argument
    add("-n", "--dry-run", action="store_true", help="only list what would be deleted")
    add(
        "--once-older-than",
        metavar="S",
        type=options.duration,
        help="also delete job keys older than S, like 90d; those jobs can then run again",
    )
    add(
        "--empty-directories",
        action="store_true",
        help="also delete nodes with no data and no remaining children, whichever program created them",
    )
    add("--timeout", metavar="S", type=options.duration, help="stop after S seconds; default: no limit")
    add("-v", "--verbose", action="store_true", help="report progress even without a terminal")


def run(given: argparse.Namespace, out: Console) -> int:
    """Runs the command."""
    progress = _Progress(out)
    paths: list[str] = []
    with options.session(given, out) as client:
        try:
            report = client.sweep(
                given.path,
                dry_run=given.dry_run,
                once_older_than=given.once_older_than,
                empty_directories=given.empty_directories,
                on_progress=progress.show if given.verbose or out.is_interactive else None,
                on_path=paths.append if given.dry_run else None,
                timeout=given.timeout,
            )
        finally:
            progress.end()
    paths.sort()
    listed = {"paths": paths} if given.dry_run else {}
    text = "\n".join([_as_text(given.path, report), *map(printable, paths)])
    out.result({"path": given.path, **asdict(report), **listed}, text)
    return exit_codes.OK


class _Progress:
    """Shows the counts so far, which arrive on another thread."""

    def __init__(self, out: Console) -> None:
        self._out = out
        self._lock = threading.Lock()
        self._has_ended = False
        self._next_line = time.monotonic()

    def show(self, report: SweepReport) -> None:
        with self._lock:
            if self._has_ended:
                return
            if self._out.is_interactive:
                self._out.status(f"zkcoord: {_summary(report)}")
            elif time.monotonic() >= self._next_line:
                self._next_line = time.monotonic() + _INTERVAL
                self._out.event(
                    "sweeping", _summary(report), examined=report.examined, deleted=report.deleted
                )

    def end(self) -> None:
        with self._lock:
            self._has_ended = True
            self._out.status("")


def _summary(report: SweepReport) -> str:
    return f"examined {report.examined}, {'would delete' if report.dry_run else 'deleted'} {report.deleted}"


def _as_text(path: str, report: SweepReport) -> str:
    if not report.examined:
        return f"there is no node at {printable(path)}"
    counts = asdict(report)
    kinds = {**_KINDS, "refused": "left out, because of their ACL or a refused request"}
    lines = [f"{counts[name]:>9}  {text}" for name, text in kinds.items() if counts[name]]
    return "\n".join([f"{printable(path)}: {_summary(report)}", *lines])
