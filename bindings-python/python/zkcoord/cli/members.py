"""The command ``zkcoord members PATH``, which lists the live members of a group."""

from __future__ import annotations

import argparse

from zkcoord.cli import exit_codes, kinds, options
from zkcoord.cli.console import Console, data_fields, printable
from zkcoord.member import Member

_DESCRIPTION = """\
Lists the live members of the group at PATH, with their data, in the order they joined.
Also works for Curator's GroupMember, kazoo's Party, and the workers of shards.
"""
_EPILOG = """\
examples:
  zkcoord members /workers
  zkcoord members --watch /workers
  zkcoord members --json /workers | jq -r '.members[].name'
"""
_HEADER = ("NAME", "SINCE", "DATA")
# The characters of a member's data that a table shows.
_MAX_SHOWN = 100


def add_to(commands: options.Commands) -> None:
    """Adds the command to the command line."""
    parser = options.add_command(
        commands,
        "members",
        run,
        summary="list the live members of a group",
        description=_DESCRIPTION,
        epilog=_EPILOG,
        path="the group's path, like /workers",
    )
    parser.add_argument(
        "--watch", action="store_true", help="keep running, and reprint the list when it changes"
    )
    options.add_timeout(parser, default=10.0)


def run(given: argparse.Namespace, out: Console) -> int:
    """Runs the command."""

    def show(members: list[Member]) -> None:
        text = _as_text(given.path, members, out)
        as_json = {"path": given.path, "members": list(map(_as_json, members))}
        out.result(as_json, out.clear_screen() + text if given.watch else text)

    with options.session(given, out) as client:
        objects = kinds.at(client, given.path, given.timeout)
        # The node of a group may have data, and then it is just a value while the group is empty.
        found = kinds.expect(
            objects, "a group", ("group", "shards", "value") if given.watch else ("group", "shards")
        )
        group = client.group(f"{given.path}/workers" if found and found.kind == "shards" else given.path)
        if given.watch:
            with group.watch() as lists:
                for members in lists:
                    show(members)
        else:
            show(group.members(timeout=given.timeout))
    return exit_codes.OK


def _as_json(member: Member) -> dict[str, object]:
    return {
        "name": member.name,
        **data_fields(member.data),
        "since": member.since.isoformat(),
        # A string, because many JSON readers lack 64-bit integers. In the form of ZooKeeper's own tools.
        "session_id": f"{member.session_id & (2**64 - 1):#x}",
    }


def _as_text(path: str, members: list[Member], out: Console) -> str:
    if not members:
        return f"the group {path} has no members"
    return out.table(_HEADER, map(_row, members))


def _row(member: Member) -> tuple[str, ...]:
    data = member.data.decode(errors="backslashreplace")
    shown = data if len(data) <= _MAX_SHOWN else f"{data[:_MAX_SHOWN]}..."
    return printable(member.name), member.since.astimezone().strftime("%Y-%m-%d %H:%M:%S"), printable(shown)
