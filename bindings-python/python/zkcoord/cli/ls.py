"""The command ``zkcoord ls PATH``, which lists the locks, counters and other objects below a path."""

from __future__ import annotations

import argparse

from zkcoord.cli import exit_codes, options
from zkcoord.cli.console import Console, printable
from zkcoord.object_info import ObjectInfo

_DESCRIPTION = """\
Lists the locks, counters, rate limiters, jobs, groups, values and other objects at and under
PATH, whichever library created them, with their holders and the number of waiters. Free locks
are not listed, because the servers delete them.

TIME is when the holder queued, which may be long before it was granted the lock, or when a
job's last run began. For shards, HOLDER is the oldest one that keeps another worker waiting.
"""
_EPILOG = """\
examples:
  zkcoord ls /                 the top-level objects and directories
  zkcoord ls -r /              everything
  zkcoord ls -r --json / | jq -r '.objects[] | select(.waiters > 0).path'
"""
_HEADER = ("KIND", "PATH", "HOLDER", "TIME", "WAITERS", "DETAIL")


def add_to(commands: options.Commands) -> None:
    """Adds the command to the command line."""
    parser = options.add_command(
        commands,
        "ls",
        run,
        summary="list the locks, counters and other objects under a path",
        description=_DESCRIPTION,
        epilog=_EPILOG,
        path="any path, like /locks or /",
    )
    parser.add_argument(
        "-r", "--recursive", action="store_true", help="list everything under PATH, not just its children"
    )
    # One call reads all nodes, and there may be hundreds of thousands.
    options.add_timeout(parser, default=60.0)


def run(given: argparse.Namespace, out: Console) -> int:
    """Runs the command."""
    with options.session(given, out) as client:
        found = client.inspect_all(given.path, recursive=given.recursive, timeout=given.timeout)
    out.result({"path": given.path, "objects": list(map(_as_json, found))}, _as_text(given.path, found, out))
    return exit_codes.OK


def _as_json(found: ObjectInfo) -> dict[str, object]:
    return {
        "path": found.path,
        "kind": found.kind,
        "holder": found.holder,
        "since": found.since.isoformat() if found.since else None,
        "waiters": found.waiters,
        "detail": found.detail,
    }


def _as_text(path: str, found: list[ObjectInfo], out: Console) -> str:
    if not found:
        return f"there is no lock, counter or other object at or below {path}"
    return out.table(_HEADER, map(_row, found))


def _row(found: ObjectInfo) -> tuple[str, ...]:
    event = "began" if found.kind == "once" else "queued"
    time = f"{event} {found.since.astimezone():%Y-%m-%d %H:%M:%S}" if found.since else "-"
    holder = "-" if found.holder is None else printable(found.holder)
    return found.kind, printable(found.path), holder, time, str(found.waiters), printable(found.detail)
