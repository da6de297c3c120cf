"""The command ``zkcoord once PATH -- CMD...``, which runs a command once per period, time or key, over all hosts."""

from __future__ import annotations

import argparse
import os
import re
import sys
import time
from contextlib import suppress

from zkcoord import cron
from zkcoord.cli import command, exit_codes, options
from zkcoord.cli.console import Console, printable
from zkcoord.cli.once.actions import ACTIONS, administer
from zkcoord.cli.once.job import check_kind, job_of, local_time
from zkcoord.cli.program import CannotRun
from zkcoord.errors import (
    AcquireTimeout,
    ConnectionLost,
    ZkcoordError,
)
from zkcoord.no_turn import NoTurn
from zkcoord.once import Turn

_DESCRIPTION = """\
Runs a command unless a host has already run it for this period, scheduled time or key. Start
it on every host from cron or a systemd timer: one of them runs the command, and the others
stand by until it ends. Pass the scheduler's times and zone to --schedule and --tz, because
with --every, a trial run by hand can cost the next scheduled one.

A run succeeds if the command exits with 0 on its own. If it fails or its host dies, the next
host to ask runs it again. The servers' clock decides when a run is due; see docs/once.md.
With --every, a run may start up to a quarter of the period early.
The command gets its scheduled time in ZKCOORD_DUE, like 2026-01-31T02:00:00Z, and that of
the last successful run in ZKCOORD_LAST_SUCCESS_DUE if it is known. The rest of the
environment and signals work as for zkcoord lock.

Without --timeout, a process skips a recurring job if eight others have stood by for its run
for 30 s. A standby takes over 10 s after a failure, and at once after a planned stop.

A job that is backing off or given up exits with 75 even with --skip-ok. So does a key that is
not done, unless it is running elsewhere and --timeout is 0. Each key has its own status, so
pass --key to --status; without it, no key is checked and the exit code is 0.
"""
_EPILOG = """\
examples:
  zkcoord once --every 1d /jobs/report -- ./make-report
  zkcoord once --every 1d --timeout 0 /jobs/report -- ./make-report    # do not stand by
  zkcoord once --schedule '0 2 1 * *' --tz Europe/Berlin /jobs/invoices -- ./send-invoices
  zkcoord once --key 2026-add-invoices /jobs/migrations -- ./migrate
  zkcoord once --every 1h --skip-ok /jobs/cleanup -- ./clean-up        # succeeds on all hosts
  zkcoord once --every 1d --max-hold 2h /jobs/report -- ./make-report  # stop it if it hangs
  zkcoord once --status /jobs/report                                   # fails if the job is overdue
  zkcoord once --pause /jobs/report                                    # until --resume
  zkcoord once --trigger /jobs/report                                  # one more run
  zkcoord once --schedule '0 9 * * MON#1' --tz UTC --next 3            # check an expression

exit codes: 0 the command ran and succeeded; 75 not this host's turn; 76 the command exited
with 0 after losing its lock or being told to stop, so another host may run it again; 74 its
start or success may not have been recorded; 69 no server responds; 1 with --status, the job
is overdue; 1 with --pause, --resume or --trigger, there is no such job. The rest are the
same as for zkcoord lock.
"""
_UNEXPANDED = re.compile(
    r"""
    \$[{(] | `.+`                       # an expansion or a command of a shell
    | (?<![A-Za-z0-9$])\$[A-Za-z_]      # a variable that begins a word
    | \$[A-Z][A-Z0-9_]+\b               # inside a word only one in capitals, because Foo$Bar is a class of Java
    | \{\{ | \A(\{\w+\}|<\w+>|%\w+%|%s)\Z    # a placeholder of a template
    """,
    re.VERBOSE,
)


def add_to(commands: options.Commands) -> None:
    """Adds the command to the command line."""
    parser = options.add_command(
        commands,
        "once",
        run,
        summary="run a command once per period, scheduled time or key, on one host",
        description=_DESCRIPTION,
        epilog=_EPILOG,
        path="the job's node, like /jobs/report",
        paths="?",
        takes_command=True,
    )
    parser.usage = (
        "zkcoord once (--every PERIOD | --schedule CRON | --key KEY) [options] PATH -- CMD...\n"
        "       zkcoord once (--status | --pause | --resume | --trigger | --forget) [--key KEY] PATH\n"
        "       zkcoord once --schedule CRON [--tz ZONE] --next N"
    )
    which = parser.add_mutually_exclusive_group()
    which.add_argument(
        "--every", metavar="PERIOD", type=options.period, help="once per period, like 30m, 12h or 1d"
    )
    which.add_argument(
        "--schedule", metavar="CRON", help="once per scheduled time of a cron expression, like '0 2 1 * *'"
    )
    which.add_argument("--key", help="once per key, like a date or a release name")
    parser.add_argument(
        "--tz",
        metavar="ZONE",
        help="the time zone of the schedule, like Europe/Berlin; required unless this host is in UTC",
    )
    parser.add_argument(
        "--max-delay", metavar="S", type=options.period, help="skip a scheduled time older than this, like 1h"
    )
    parser.add_argument(
        "--attempts",
        metavar="N",
        type=options.count,
        help="start at most N runs for one time or key, over all hosts, with a back-off; default: no limit",
    )
    instead = parser.add_mutually_exclusive_group()
    instead.add_argument(
        "--next", metavar="N", type=options.count, help="print the next N scheduled times; needs no server"
    )
    for flag, meaning in ACTIONS.items():
        instead.add_argument(flag, dest="action", action="store_const", const=flag[2:], help=meaning)
    parser.add_argument(
        "--on",
        choices=("success", "start"),
        default="success",
        help="record a run when it succeeds, or as soon as it starts; default: success",
    )
    parser.add_argument(
        "--skip-ok",
        action="store_true",
        help="exit silently with 0 if the job is done, or recurs and is paused or running elsewhere",
    )
    parser.add_argument(
        "--timeout",
        metavar="S",
        type=options.duration,
        help="seconds to stand by while another host runs the command; default: until the next run is due",
    )
    command.add_options(parser)


def run(given: argparse.Namespace, out: Console) -> int:
    """Runs the command."""
    if given.schedule is not None and given.tz is None and (time.timezone or time.altzone):
        given.parser.error(
            "--schedule needs --tz on a host that is not in UTC: pass --tz UTC, or the zone of the scheduler "
            "that starts this command, like --tz Europe/Berlin"
        )
    if given.next is not None:
        return _print_next(given, out)
    if given.path is None:
        given.parser.error("the following arguments are required: PATH")
    if given.action is not None:
        return administer(given, out)
    if given.every is None and given.schedule is None and given.key is None:
        given.parser.error("one of the arguments --every --schedule --key is required")
    if given.key is not None and _UNEXPANDED.search(given.key):
        given.parser.error(
            f"--key {printable(given.key)} has a variable that was not expanded, so every later run would be "
            "skipped: start this command through a shell, as in sh -c '...', or choose a key without it"
        )
    command.check(given)
    started = time.monotonic()
    with options.connect(given) as client:
        locked = command.LockedCommand(given, out, client)
        try:
            if given.timeout is None:
                check_kind(given, client, given.connect_timeout or options.CONNECT_TIMEOUT)
                left = None
            else:
                check_kind(given, client, max(given.timeout, client.session_timeout / 4))
                left = max(0.0, started + given.timeout - time.monotonic())
            turn = job_of(given, client).begin(left, wait_for_schedule=True)
        except AcquireTimeout as error:
            # Exit code 75 would claim that another host runs the job.
            raise ConnectionLost(str(error)) from error
        if not turn:
            return _not_its_turn(given, out, turn)
        with turn:
            if code := _run_in_turn(given, out, locked, turn):
                sys.exit(code)  # an exception, so that the run does not count
    return exit_codes.OK


def _run_in_turn(given: argparse.Namespace, out: Console, locked: command.LockedCommand, turn: Turn) -> int:
    """Runs the command. Returns the exit code, which is 0 only if the run has succeeded."""
    # A job without these times must not inherit those of the job which started it.
    for name in ("ZKCOORD_DUE", "ZKCOORD_LAST_SUCCESS_DUE"):
        os.environ.pop(name, None)
    try:
        ended = locked.run(turn.guard)
    except CannotRun:
        if given.on == "start":
            with suppress(ZkcoordError):  # the reason why it cannot run is the more useful error
                turn.withdraw()
        raise
    code = ended.code
    if code == 0 and (ended.for_the_lock or ended.on_request):
        out.event("interrupted", f"{given.path}: the command was told to end, so the run has failed")
        code = exit_codes.LOST
    if ended.on_request:
        # Exit as a program does that cleans up after Ctrl-C, so that the turn counts this as a planned stop.
        stop = SystemExit(code)
        stop.__context__ = KeyboardInterrupt()
        raise stop
    return code


def _is_skip_ok(given: argparse.Namespace, why: str) -> bool:
    """Returns ``False`` for a job without whose work ``zkcoord once --skip-ok ... && ./serve`` must not go on."""
    if given.key is None:
        return why in ("done", "running", "paused")
    return why == "done" or (why == "running" and given.timeout == 0)


def _not_its_turn(given: argparse.Namespace, out: Console, turn: NoTurn) -> int:
    is_ok = given.skip_ok and _is_skip_ok(given, turn.why)
    if out.json or given.verbose or not (is_ok or given.quiet):
        who, since = printable(turn.by), local_time(turn.since)
        reason = {
            "running": f"{who} is running it, since {since}",
            "done": f"{who} has run it, since {since}",
            "paused": f"{who} has paused it, since {since}",
            "backing_off": f"it has failed on {who}, and its next attempt is not due yet",
            "given_up": f"it is given up, because its last attempt has failed on {who}; --trigger allows another",
        }
        text = f"{given.path}: {reason[turn.why]}"
        if turn.why == "done" and not turn.by and given.max_delay is not None:
            text = f"{given.path}: the scheduled time {local_time(turn.since)} is older than --max-delay"
        out.event("skipped", text, why=turn.why, by=turn.by, since=turn.since.isoformat())
    return exit_codes.OK if is_ok else exit_codes.TIMED_OUT


def _print_next(given: argparse.Namespace, out: Console) -> int:
    if given.schedule is None:
        given.parser.error("--next needs --schedule")
    if given.command is not None:
        given.parser.error("--next runs no command")
    times = cron.scheduled_times(str(given.schedule), given.next, tz=given.tz)
    text = "\n".join(f"{moment:%a %Y-%m-%d %H:%M:%S %z}" for moment in times)
    out.result({"next": [moment.isoformat() for moment in times]}, text)
    return exit_codes.OK
