"""The command ``zkcoord counter PATH``, which reads, changes and follows a counter."""

from __future__ import annotations

import argparse
import re

from zkcoord.cli import exit_codes, kinds, options
from zkcoord.cli.console import Console
from zkcoord.client import Client
from zkcoord.errors import BadData

_DESCRIPTION = """\
Prints the value of the counter at PATH, after applying the change if there is one. A change
is applied exactly once or not at all; if the outcome is unknown, the exit code is 74.
For a striped counter, get prints the sum.
"""
_EPILOG = """\
examples:
  zkcoord counter /counters/runs              print the value; 0 if the counter does not exist
  zkcoord counter /counters/runs add          add 1
  zkcoord counter /counters/stock add -3
  zkcoord counter /counters/runs set 0
  zkcoord counter /counters/runs delete       remove its node
  zkcoord counter /counters/runs repair 0     overwrite the node only if it is not a valid counter
  zkcoord counter /counters/jobs watch        print a line for every change
"""


def add_to(commands: options.Commands) -> None:
    """Adds the command to the command line."""
    parser = options.add_command(
        commands,
        "counter",
        run,
        summary="read, change or watch a counter",
        description=_DESCRIPTION,
        epilog=_EPILOG,
        path="the counter's path, like /counters/runs",
    )
    parser.usage = "zkcoord counter [options] PATH [get | add [N] | set N | delete | repair N | watch]"
    parser.add_argument(
        "action",
        choices=("get", "add", "set", "delete", "repair", "watch"),
        nargs="?",
        default="get",
        help="default: get",
    )
    parser.add_argument(
        "number", metavar="N", type=_integer, nargs="?", help="the number to add (default: 1) or to set"
    )
    parser.add_argument(
        "--format",
        choices=("i64", "i32", "text"),
        help="how the number is stored: i64 for Curator's DistributedAtomicLong, i32 for its SharedCount, text for "
        "kazoo's Counter; default: i64",
    )
    options.add_timeout(parser, default=10.0)


def run(given: argparse.Namespace, out: Console) -> int:
    """Runs the command."""
    number: int | None = given.number
    if given.action in ("set", "repair") and number is None:
        given.parser.error(
            f"{given.action}: missing the new value; usage: zkcoord counter PATH {given.action} N"
        )
    if given.action in ("get", "delete", "watch") and number is not None:
        given.parser.error(f"{given.action}: takes no number, but got {number}")
    with options.session(
        given, out, creates=given.action in ("add", "set"), writes=given.action == "delete"
    ) as client:
        counter = client.counter(given.path, format=given.format or "i64")
        kind = _checked_kind(client, given)

        def show(value: int) -> None:
            out.result({"path": given.path, "value": value}, str(value))

        if kind == "striped_counter":
            show(client.striped_counter(given.path).sum(timeout=given.timeout))
        elif given.action == "watch":
            with counter.watch() as values:
                for value in values:
                    show(value)
        elif given.action == "add":
            show(counter.add(1 if number is None else number, timeout=given.timeout))
        elif given.action == "delete":
            # An empty node may be a value, so leave it. The read fails if the node is unreadable.
            if kind is None and counter.get(timeout=given.timeout) == 0:
                out.warning(f"there is no counter at {given.path}")
            else:
                counter.delete(timeout=given.timeout)
            show(0)
        elif given.action == "set" and number is not None:
            counter.set(number, timeout=given.timeout)
            show(number)
        elif number is not None:
            repaired = counter.repair(number, timeout=given.timeout)
            if not repaired:
                out.warning(f"{given.path} needs no repair; nothing was changed")
            show(number if repaired else counter.get(timeout=given.timeout))
        else:
            show(counter.get(timeout=given.timeout))
    return exit_codes.OK


def _checked_kind(client: Client, given: argparse.Namespace) -> str | None:
    """Returns the kind of object at the path, or raises ``BadData`` if the action would misread or damage it."""
    accepted = ["counter", "striped_counter"]
    # A damaged counter is listed as a value, and so is a binary one whose bytes happen to be printable.
    if given.action == "repair" or given.format:
        accepted.append("value")
    # Curator keeps a semaphore's number of permits in such a counter.
    if given.format == "i32" and given.action in ("get", "set"):
        accepted.append("semaphore")
    found = kinds.expect(kinds.at(client, given.path, given.timeout), "a counter", accepted)
    if found is None:
        return None
    if found.kind == "striped_counter" and given.action != "get":
        raise BadData(
            f"cannot {given.action} {given.path}: its kind is striped_counter, which supports only get"
        )
    if (found.kind, found.detail) == ("value", "8 bytes") and not given.format:
        raise kinds.refusal(found, "a counter")  # a repair would take the text for a valid number
    if found.kind == "counter" and not given.format:
        stored = kinds.counter_format(client, found, given.timeout)
        if stored != "i64":
            raise BadData(f"{given.path} is a counter in the {stored} format; pass --format {stored}")
    return found.kind


def _integer(text: str) -> int:
    if not re.fullmatch(r"[+-]?[0-9]{1,30}", text):
        raise argparse.ArgumentTypeError(f"must be an integer: {text!r}")
    return int(text)
