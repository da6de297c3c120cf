"""The command ``zkcoord revoke PATH``, which asks a lock's holders to release it, or takes it from them."""

from __future__ import annotations

import argparse

from zkcoord.cli import exit_codes, options, queues
from zkcoord.cli.console import Console, printable
from zkcoord.errors import Unsupported

_DESCRIPTION = """\
Asks the holders of the lock, semaphore, election or job at PATH to release it. A holder is
free to ignore the request, and zkcoord lock, once and elect do.

--force deletes the holders' nodes instead. The next waiter then acquires the lock while the
old holder may still be working, so only fencing tokens protect your data.
"""
_EPILOG = """\
examples:
  zkcoord revoke /locks/report
  zkcoord revoke --force /locks/report
  zkcoord revoke --force --holder web-2:4711 /limits/gpus    leave the other holders alone
"""
_FORCED = "the old holder may still be working; until it stops, only fencing tokens protect your data"


def add_to(commands: options.Commands) -> None:
    """Adds the command to the command line."""
    parser = options.add_command(
        commands,
        "revoke",
        run,
        summary="ask a lock's holder to release it, or take it away",
        description=_DESCRIPTION,
        epilog=_EPILOG,
        path="the lock's path, like /locks/report",
    )
    parser.add_argument("--force", action="store_true", help="delete the holder's node instead of asking")
    parser.add_argument(
        "--holder",
        metavar="NAME",
        help="only this identity or node, as zkcoord inspect shows it; default: all holders",
    )
    options.add_timeout(parser, default=10.0)


def run(given: argparse.Namespace, out: Console) -> int:
    """Runs the command."""
    with options.session(given, out) as client:
        everyone = [each for each in queues.read(client, given.path, given.timeout) if each.role == "holder"]
        holders = [
            each
            for each in everyone
            if given.holder in (None, each.identity, each.node, each.node.rpartition("/")[2])
        ]
        if given.holder is not None and not holders:
            problem = f"{given.holder} does not hold {given.path}; see zkcoord inspect"
            if asked := [printable(each.node) for each in everyone if each.identity == "__REVOKE__"]:
                problem = f"a request to release has replaced the holder's identity; pass --holder {' or '.join(asked)}"
            out.error("NOT_FOUND", problem)
            return exit_codes.PROBLEMS_FOUND
        if given.force:
            revoked = [each for each in holders if client.value(each.node).delete(timeout=given.timeout)]
        elif holders and all(each.library == "kazoo" for each in holders):
            raise Unsupported(f"{given.path} is held by kazoo, which ignores such requests; see --force")
        else:
            revoked = [each for each in holders if client.request_revoke(each.node, given.timeout)]
    names = ", ".join(dict.fromkeys(printable(each.identity or each.node) for each in revoked))
    if not revoked:
        text = f"{given.path} was released in the meantime" if holders else f"nobody holds {given.path}"
    elif given.force:
        text = f"took {given.path} from {names}"
        out.event("warning", _FORCED, message=_FORCED)
    else:
        text = f"asked {names} to release {given.path}; if the request is ignored, see --force"
    out.result(
        {"path": given.path, "forced": given.force, "holders": list(map(queues.as_json, revoked))}, text
    )
    return exit_codes.OK
