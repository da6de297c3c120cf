"""The command ``zkcoord limit PATH``, which shows, changes, pauses and resets a rate limiter."""

from __future__ import annotations

import argparse
import math

from zkcoord.cli import exit_codes, kinds, options
from zkcoord.cli.console import Console
from zkcoord.client import Client

_DESCRIPTION = """\
Applies the change, if any, and prints the rate limit at PATH and the available permits,
without using one. A limit set here overrides that of all programs until you unset it.
"""
_EPILOG = """\
examples:
  zkcoord limit /limits/api                           print the limit and the free permits
  zkcoord limit /limits/api set --permits 50          change the permits, and keep the period
  zkcoord limit /limits/api set --permits 9 --per 1h
  zkcoord limit /limits/api unset                     go back to the programs' own limit
  zkcoord limit /limits/user-42 reset                 forget the used permits, and end a pause
  zkcoord limit /limits/api pause 5m                  grant no permits for five minutes
"""
_NUMBERS: tuple[str, ...] = ("limit", "per", "remaining", "retry_after", "reset_after")


def add_to(commands: options.Commands) -> None:
    """Adds the command to the command line."""
    parser = options.add_command(
        commands,
        "limit",
        run,
        summary="show, change, pause or reset a rate limiter",
        description=_DESCRIPTION,
        epilog=_EPILOG,
        path="the rate limiter's path, like /limits/api",
    )
    parser.usage = (
        "zkcoord limit [options] PATH [show | set [--permits N] [--per S] [--burst N] | unset | reset]\n"
        "       zkcoord limit [options] PATH pause S"
    )
    add = parser.add_argument
    add(
        "action",
        choices=("show", "set", "unset", "reset", "pause"),
        nargs="?",
        help="default: show, or set if you pass a new limit",
    )
    add(
        "duration",
        metavar="S",
        type=options.duration,
        nargs="?",
        help="how long to pause, in seconds or like 5m",
    )
    add("--permits", metavar="N", type=_number, help="permits per period; may be fractional")
    add("--per", metavar="S", type=options.period, help="the period, in seconds or like 5m, 12h or 1d")
    add("--burst", metavar="N", type=options.count, help="how many permits may be used at once")
    options.add_timeout(parser, default=10.0)


def run(given: argparse.Namespace, out: Console) -> int:
    """Runs the command."""
    has_values = (given.permits, given.per, given.burst) != (None, None, None)
    action = given.action or ("set" if has_values else "show")
    if action == "set" and not has_values:
        given.parser.error("set: give --permits, --per or --burst")
    if action != "set" and has_values:
        given.parser.error(f"{action}: takes none of --permits, --per and --burst")
    if action == "pause" and given.duration is None:
        given.parser.error("pause: give a duration, like 30s or 5m")
    if action != "pause" and given.duration is not None:
        given.parser.error(f"{action}: takes no duration")
    with options.session(given, out, creates=action == "set", writes=action != "show") as client:
        limiter = client.rate_limiter(given.path)
        detail = _detail(client, given)
        if action == "set" or (action == "unset" and detail):
            limiter.update(given.permits, given.per, given.burst, timeout=given.timeout)
            detail = _detail(client, given)
        elif action == "reset" and detail:
            limiter.reset(timeout=given.timeout)
        elif given.duration is not None:
            limiter.pause(given.duration, timeout=given.timeout)
        elif action != "show":
            out.warning(f"there is no rate limiter at {given.path}; nothing was changed")
        text = detail = detail or "not in use"
        numbers: dict[str, float | None] = dict.fromkeys(_NUMBERS)
        # A limiter that no program uses has no limit, and a peek would tell the defaults of this handle.
        if not detail.startswith("not in use"):
            decision = limiter.peek(timeout=given.timeout)
            numbers = {name: getattr(decision, name) for name in _NUMBERS}
            wait = "" if decision.allowed else f", the next in {math.ceil(decision.retry_after)} s"
            text = f"{detail}: {decision.remaining} free{wait}"
    out.result({"path": given.path, **numbers, "detail": detail}, text)
    return exit_codes.OK


def _detail(client: Client, given: argparse.Namespace) -> str | None:
    """Returns the limit as ``zkcoord ls`` shows it, or ``None`` if the node has none."""
    found = kinds.expect(kinds.at(client, given.path, given.timeout), "a rate limiter", ("rate_limiter",))
    if found is None:
        client.value(given.path).get(stale=True, timeout=given.timeout)  # fails if an ACL hides the limit
    return found.detail if found else None


def _number(text: str) -> float:
    try:
        return float(text)
    except ValueError:
        raise argparse.ArgumentTypeError(f"must be a number: {text!r}") from None
