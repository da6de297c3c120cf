"""The command that ``lock``, ``once`` and ``elect`` run while they hold a lock: its options and its environment."""

from __future__ import annotations

import argparse
import os
import sys
import time
from contextlib import suppress

from zkcoord import diagnostics
from zkcoord.cli import options, program
from zkcoord.cli.console import Console
from zkcoord.client import Client
from zkcoord.errors import InvalidArgument, Unsupported
from zkcoord.guard import Guard

# It names signals that Windows lacks.
if sys.platform != "win32":
    from zkcoord.cli.supervision import Ended, Supervisor
    from zkcoord.cli.watchdog import check_shell


def add_options(parser: options.Parser) -> None:
    """Adds the options about the command and the messages."""
    parser.add_argument(
        "--max-hold",
        metavar="S",
        type=options.period,
        help="stop the command after S seconds: SIGTERM, then SIGKILL after --grace; default: no limit",
    )
    parser.add_argument(
        "--grace",
        metavar="S",
        type=options.duration,
        help="seconds between SIGTERM and SIGKILL, at most 3/8 of the session timeout; default: 1/4 of it",
    )
    verbosity = parser.add_mutually_exclusive_group()
    verbosity.add_argument(
        "-v", "--verbose", action="store_true", help="report progress even without a terminal"
    )
    verbosity.add_argument("-q", "--quiet", action="store_true", help="report only errors and losses")


def check(given: argparse.Namespace) -> None:
    """Checks that there is a command before the lock is waited for, which may take hours.

    Raises:
        CannotRun: It does not exist or is not executable.
    """
    if not given.command or not given.command[0]:
        given.parser.error(f"missing the command to run; usage: {given.parser.usage}")
    if given.max_hold == 0:
        raise InvalidArgument("--max-hold 0: must be more than 0")
    if sys.platform == "win32":
        raise Unsupported("running a command needs signals and process groups, which Windows lacks; use WSL")
    if not hasattr(os, "waitid"):
        raise Unsupported("running a command needs os.waitid, which macOS has from Python 3.13 on")
    check_shell()
    program.check(given.command[0])


def time_left(client: Client, deadline: float | None) -> float | None:
    """Returns the timeout for a read that precedes an acquire. After the deadline, it gets as long as a try."""
    if deadline is None:
        return None
    return max(0.0, deadline - time.monotonic()) or client.session_timeout / 4


def _callers_environment() -> dict[str, str]:
    """Returns the environment without the ``LC_CTYPE`` that Python sets for itself in the C locale (PEP 538).

    With that, ``grep`` would drop the lines of a file that are not UTF-8. Only Linux keeps the caller's value.
    """
    environment = dict(os.environ)
    with suppress(OSError), open("/proc/self/environ", "rb") as file:
        at_start = os.fsdecode(file.read()).split("\0")
        environment.pop("LC_CTYPE", None)
        for name, _, value in (entry.partition("=") for entry in at_start):
            if name == "LC_CTYPE":
                environment.setdefault(name, value)
    return environment


class LockedCommand:
    """The command, and the client whose locks it runs under."""

    def __init__(
        self, given: argparse.Namespace, out: Console, client: Client, *, is_service: bool = False
    ) -> None:
        self._given = given
        self._out = out
        # Leave out the arguments, which may hold secrets.
        name = os.path.basename(given.command[0])
        diagnostics.fix_site(f"the start of the command {name}, by {given.parser.prog}")
        self._supervisor = Supervisor(out, client, given.grace, is_quiet=given.quiet, is_service=is_service)

    def run(self, guard: Guard, path: str | None = None) -> Ended:
        """Runs the command until its processes are gone, the lock is about to be lost, or ``--max-hold`` is over.

        ``path`` is that of the lock, if the arguments name several.

        Raises:
            CannotRun: It could not be started.
        """
        path = path or self._given.path
        if self._given.verbose or self._out.json:
            text = f"acquired {path}, token {guard.token}"
            self._out.event("acquired", text, token=guard.token, node=guard.node)
        environment = {**_callers_environment(), "ZKCOORD_TOKEN": str(guard.token), "ZKCOORD_LOCK": path}
        for name, due in (("ZKCOORD_DUE", guard.due), ("ZKCOORD_LAST_SUCCESS_DUE", guard.last_success_due)):
            if due is not None:
                environment[name] = due.isoformat().replace("+00:00", "Z")
        # The command may print its environment, or pass it on. The name of a file or a principal is no secret.
        for name in ("ZKCOORD_AUTH", "ZKCOORD_SASL", "ZKCOORD_TLS_KEY_PASSWORD"):
            value = environment.get(name, "")
            if not value.startswith("@") and not (name == "ZKCOORD_SASL" and value.startswith("kerberos")):
                environment.pop(name, None)
        ended = self._supervisor.run(guard, self._given.command, environment, self._given.max_hold)
        if self._out.json:
            self._out.event("ended", "", code=ended.code)
        return ended
