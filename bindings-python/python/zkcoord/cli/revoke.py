"""The command ``zkcoord revoke PATH``, which asks a lock's holders to release it, or takes it from them."""

from __future__ import annotations

import argparse
import time

from zkcoord.cli import exit_codes, options, queues
from zkcoord.cli.console import Console, printable
from zkcoord.client import Client
from zkcoord.contender import Contender
from zkcoord.errors import Unsupported

_DESCRIPTION = """\
Asks the holders of the lock, semaphore, election or job at PATH to release it. A holder is
free to ignore the request, and zkcoord lock, once and elect do. The command waits up to
2 s, and says who has not released. It refuses holders of kazoo and Curator's LeaderLatch.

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
# A holder begins to watch its node a second after the grant, so it may take that long to notice a request.
_RELEASE_WAIT = 2.0
_INTERVAL = 0.1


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
        holding = [] if given.force else _await_release(client, revoked, given.timeout)
    if not revoked:
        text = f"{given.path} was released in the meantime" if holders else f"nobody holds {given.path}"
    elif given.force:
        text = f"took {given.path} from {_names(revoked)}"
        out.event("warning", _FORCED, message=_FORCED)
    else:
        outcome = f"not released yet by {_names(holding)}; see --force" if holding else "released"
        text = f"asked {_names(revoked)} to release {given.path}: {outcome}"
    result = {
        "path": given.path,
        "forced": given.force,
        "holders": list(map(queues.as_json, revoked)),
        "still_holding": list(map(queues.as_json, holding)),
    }
    out.result(result, text)
    return exit_codes.OK


def _await_release(client: Client, holders: list[Contender], timeout: float) -> list[Contender]:
    """Waits briefly for the holders to release, and returns those that have not."""
    deadline = time.monotonic() + min(_RELEASE_WAIT, timeout)
    while True:
        directories = {each.node.rpartition("/")[0] for each in holders}
        nodes = {
            f"{path}/{name}" for path in directories for name in client.value(path).children(timeout=timeout)
        }
        holders = [each for each in holders if each.node in nodes]
        if not holders or time.monotonic() >= deadline:
            return holders
        time.sleep(_INTERVAL)


def _names(holders: list[Contender]) -> str:
    return ", ".join(dict.fromkeys(printable(each.identity or each.node) for each in holders))
