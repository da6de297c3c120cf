"""The command ``zkcoord value PATH``, which reads, sets and deletes a value."""

from __future__ import annotations

import argparse
import os
import sys

from zkcoord.cli import exit_codes, kinds, options
from zkcoord.cli.console import Console, data_fields
from zkcoord.client import Client
from zkcoord.errors import BadData, InvalidArgument

_DESCRIPTION = """\
Prints, sets or deletes the bytes stored at PATH. A pipe or a file receives them exactly,
with no added newline. get and delete exit with 1 if there is no value.
"""
_EPILOG = """\
examples:
  zkcoord value /config/primary
  zkcoord value /config/primary set db-2:5432
  zkcoord value /config/routes set - < routes.json
  zkcoord value /config/flags set -- --verbose        for data that starts with a dash
  zkcoord value /config/primary delete
"""
# More than any value, so that the core refuses endless input instead of this process running out of memory.
_MAX_READ = 2**21


def add_to(commands: options.Commands) -> None:
    """Adds the command to the command line."""
    parser = options.add_command(
        commands,
        "value",
        run,
        summary="read, set or delete a value",
        description=_DESCRIPTION,
        epilog=_EPILOG,
        path="the value's path, like /config/primary",
    )
    parser.usage = "zkcoord value [options] PATH [get | set DATA | delete]"
    add = parser.add_argument
    add("action", choices=("get", "set", "delete"), nargs="?", default="get", help="default: get")
    add("data", metavar="DATA", nargs="?", help="the new value, or - to read it from stdin")
    add("--force", action="store_true", help="treat the node as plain bytes, whatever it appears to be")
    options.add_timeout(parser, default=10.0)


def run(given: argparse.Namespace, out: Console) -> int:
    """Runs the command."""
    if given.action == "set" and given.data is None:
        given.parser.error("set: missing the new value; pass DATA, or - to read stdin")
    if given.action != "set" and given.data is not None:
        given.parser.error(f"{given.action}: takes no data")
    data = _read_stdin() if given.data == "-" else os.fsencode(given.data or "")
    with options.session(given, out, creates=given.action == "set") as client:
        value = client.value(given.path)
        if not given.force:
            _check_kind(client, given.path, given.timeout)
        if given.action == "set":
            value.set(data, timeout=given.timeout)
            out.data({"path": given.path, **data_fields(data)}, b"")
        elif given.action == "delete":
            deleted = value.delete(timeout=given.timeout)
            out.data({"path": given.path, "deleted": deleted}, b"")
            if not deleted:
                return _not_found(given.path, out)
        elif (stored := value.get(timeout=given.timeout)) is not None:
            out.data({"path": given.path, **data_fields(stored.data), "version": stored.version}, stored.data)
        else:
            return _not_found(given.path, out)
    return exit_codes.OK


def _not_found(path: str, out: Console) -> int:
    out.error("NOT_FOUND", f"there is no value at {path}")
    return exit_codes.PROBLEMS_FOUND


def _read_stdin() -> bytes:
    if sys.stdin is None:
        raise InvalidArgument("set -: stdin is closed")
    return sys.stdin.buffer.read(_MAX_READ)


def _check_kind(client: Client, path: str, timeout: float) -> None:
    # Read first, so that a value that someone creates meanwhile is not taken for a node without a kind.
    stored = client.value(path).get(stale=True, timeout=timeout)
    found = kinds.expect(kinds.at(client, path, timeout), "a value", ("value", "counter"))
    # A value of digits and kazoo's counter are the same thing.
    if found and found.kind == "counter" and kinds.counter_format(client, found, timeout) != "text":
        raise kinds.refusal(found, "a value")
    if not found and stored and stored.data:
        raise BadData(
            f"{path} is not a value: it is an ephemeral node, or part of another object; see --force"
        )
