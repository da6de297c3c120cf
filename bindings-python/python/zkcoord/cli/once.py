"""The command ``zkcoord once PATH -- CMD...``, which runs a command once per period, time or key, over all hosts."""

from __future__ import annotations

import argparse
import dataclasses
import os
import sys
import time
from contextlib import suppress
from datetime import datetime

from zkcoord import cron
from zkcoord.cli import command, exit_codes, kinds, options
from zkcoord.cli.console import Console, printable, seconds
from zkcoord.cli.program import CannotRun
from zkcoord.client import Client
from zkcoord.errors import (
    AcquireTimeout,
    BadData,
    ConnectionLost,
    InvalidArgument,
    NotAuthorized,
    ZkcoordError,
)
from zkcoord.job_status import JobStatus
from zkcoord.no_turn import NoTurn
from zkcoord.once import Once, Turn

_DESCRIPTION = """\
Runs a command unless another host is running it, or has already run it for this period,
scheduled time or key. Start it on every host from cron or a systemd timer, and one of them
runs the command. Pass the scheduler's times and zone to --schedule and --tz, because with
--every, a trial run by hand can cost the next scheduled one.

A run succeeds if the command exits with 0 on its own. If it fails or its host dies, the next
host to ask runs it again. The servers' clock decides when a run is due; see docs/once.md.
The command gets its scheduled time in ZKCOORD_DUE, like 2026-01-31T02:00:00Z. The rest of
the environment and signals work as for zkcoord lock.
"""
_EPILOG = """\
examples:
  zkcoord once --every 1d /jobs/report -- ./make-report
  zkcoord once --every 1d --timeout 2h /jobs/report -- ./make-report   # take over if it fails elsewhere
  zkcoord once --schedule '0 2 1 * *' --tz Europe/Berlin /jobs/invoices -- ./send-invoices
  zkcoord once --key 2026-add-invoices /jobs/migrations -- ./migrate
  zkcoord once --every 1h --skip-ok /jobs/cleanup -- ./clean-up        # succeeds on all hosts
  zkcoord once --status /jobs/report                                   # fails if the job is overdue
  zkcoord once --pause /jobs/report                                    # until --resume
  zkcoord once --trigger /jobs/report                                  # one more run
  zkcoord once --schedule '0 9 * * MON#1' --next 3                     # check an expression

exit codes: 0 the command ran and succeeded; 75 not this host's turn; 76 the command exited
with 0 after losing its lock or being told to stop, so another host may run it again; 74 its
start or success may not have been recorded; 69 no server responds; 1 with --status, the job
is overdue; 1 with --pause, --resume or --trigger, there is no such job. The rest are the
same as for zkcoord lock.
"""
# The options that act on a job instead of running a command.
_ACTIONS = {
    "--status": "show the last and next run, and fail if the job is overdue",
    "--pause": "start no more runs on any host; one that is under way finishes",
    "--resume": "end a pause; one run makes up for missed times",
    "--trigger": "make one more run due, even if the job is paused or given up",
    "--forget": "forget all runs, so that the job is due",
}
# The seconds that they wait for the servers, unless --timeout is given.
_ANSWER_TIMEOUT = 10.0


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
        "--tz", metavar="ZONE", help="the time zone of the schedule, like Europe/Berlin; default: UTC"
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
    for flag, meaning in _ACTIONS.items():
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
        help="exit silently with 0 if the job is done, paused or running elsewhere",
    )
    parser.add_argument(
        "--timeout",
        metavar="S",
        type=options.duration,
        default=0.0,
        help="seconds to stand by while another host runs the command, ready to take over; default: 0",
    )
    command.add_options(parser)


def run(given: argparse.Namespace, out: Console) -> int:
    """Runs the command."""
    if given.schedule is not None:
        advice = cron.schedule_ambiguity(given.schedule)
        if advice and not given.quiet:
            message = f"the schedule is ambiguous: {advice}"
            out.event("warning", f"warning: {message}", message=message)
    if given.next is not None:
        return _print_next(given, out)
    if given.path is None:
        given.parser.error("the following arguments are required: PATH")
    if given.action is not None:
        return _administer(given, out)
    if given.every is None and given.schedule is None and given.key is None:
        given.parser.error("one of the arguments --every --schedule --key is required")
    command.check(given)
    deadline = time.monotonic() + given.timeout
    with options.connect(given) as client:
        locked = command.LockedCommand(given, out, client)
        try:
            _check_kind(given, client, max(given.timeout, client.session_timeout / 4))
            asked = _job(given, client).begin(
                timeout=max(0.0, deadline - time.monotonic()), wait_for_schedule=True
            )
        except AcquireTimeout as error:
            # Exit code 75 would claim that another host runs the job.
            raise ConnectionLost(str(error)) from error
        with asked as turn:
            if not turn:
                return _not_its_turn(given, out, turn)
            if code := _run_in_turn(given, out, locked, turn):
                sys.exit(code)  # an exception, so that the run does not count
    return exit_codes.OK


def _job(given: argparse.Namespace, client: Client) -> Once:
    return client.once(
        given.path,
        every=given.every,
        schedule=given.schedule,
        tz=given.tz,
        max_delay=given.max_delay,
        attempts=given.attempts,
        key=given.key,
        on=given.on,
    )


def _check_kind(given: argparse.Namespace, client: Client, timeout: float) -> None:
    # A job can share its path, and nothing shows it there before its first run, or if it has keys.
    shared = (*kinds.LOCKS, *kinds.DATA) if given.command or given.key is not None else ()
    kinds.expect(kinds.at(client, given.path, timeout), "a job", ("once", *shared))


def _run_in_turn(given: argparse.Namespace, out: Console, locked: command.LockedCommand, turn: Turn) -> int:
    """Runs the command. Returns the exit code, which is 0 only if the run has succeeded."""
    os.environ.pop(
        "ZKCOORD_DUE", None
    )  # a job without a time must not inherit that of the job which started it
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


def _not_its_turn(given: argparse.Namespace, out: Console, turn: NoTurn) -> int:
    # Never report success for a job that has failed, or `zkcoord once ... && ./serve` would go on without it.
    is_ok = given.skip_ok and turn.why not in ("backing_off", "given_up")
    if out.json or given.verbose or not (is_ok or given.quiet):
        who, since = printable(turn.by), _local(turn.since)
        reason = {
            "running": f"{who} is running it, since {since}",
            "done": f"{who} has run it, since {since}",
            "paused": f"{who} has paused it, since {since}",
            "backing_off": f"it has failed on {who}, and its next attempt is not due yet",
            "given_up": f"it is given up, because its last attempt has failed on {who}; --trigger allows another",
        }
        text = f"{given.path}: {reason[turn.why]}"
        if turn.why == "done" and not turn.by and given.max_delay is not None:
            text = f"{given.path}: the scheduled time {_local(turn.since)} is older than --max-delay"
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


def _administer(given: argparse.Namespace, out: Console) -> int:
    """Runs one of the actions."""
    if given.command is not None:
        given.parser.error(f"--{given.action} runs no command")
    timeout = given.timeout or _ANSWER_TIMEOUT
    with options.session(given, out) as client:
        _check_kind(given, client, timeout)
        if given.action == "forget":
            _forget(given, client, out, timeout)
            return exit_codes.OK
        if given.action != "status":
            return _control(given, client, out, timeout)
        try:
            status = _job(given, client).status(timeout)
        except NotAuthorized:
            # Without a chroot, there is no node below which to ask for the leader's time.
            if not options.chroot_problem(given, client):
                raise
            out.error("NOT_FOUND", f"{given.path} has never run")
            return exit_codes.PROBLEMS_FOUND
        return _print_status(given, client, out, status, timeout)


def _control(given: argparse.Namespace, client: Client, out: Console, timeout: float) -> int:
    """Runs ``--pause``, ``--resume`` or ``--trigger``, and says what follows from it."""
    job = _job(given, client)
    change, text = {
        "pause": (job.pause, "is paused"),
        "resume": (job.resume, "is not paused any more"),
        "trigger": (
            job.trigger,
            "is triggered: a replica that serves it runs it now, or else the next host to ask",
        ),
    }[given.action]
    try:
        change(timeout=timeout)
    except InvalidArgument:
        key = "" if given.key is None else f" with the key {given.key}"
        advice = "check the path, the chroot and --key with zkcoord ls -r"
        if given.key is None and _count_keys(given, client, timeout):
            advice = (
                "each of its keys is a job of its own, so pass --key; --pause accepts a key before its run"
            )
        out.error("NOT_FOUND", f"no job has been run or served at {given.path}{key}; {advice}")
        return exit_codes.PROBLEMS_FOUND
    if given.action == "pause":
        with suppress(ZkcoordError):  # the job is paused, whether or not its status can be read
            status = job.status(timeout)
            if given.key is not None and status.by is None:
                text += f" for the key {given.key}, which has not run yet, so check its spelling"
            if status.running:
                text += f"; the run on {printable(status.by or '-')} goes on until it ends"
            if status.triggered:
                text += "; one more run will start, because it was triggered"
    out.result({"path": given.path, "action": given.action}, f"{given.path} {text}")
    return exit_codes.OK


def _print_status(
    given: argparse.Namespace, client: Client, out: Console, status: JobStatus, timeout: float
) -> int:
    text, fields = _describe(status, out), dataclasses.asdict(status)
    if status.by is None:  # no run is recorded, so say why if the ACL lets us find out
        with suppress(NotAuthorized):
            if kinds.is_missing(client, given.path, timeout):
                fields.update(missing=True)
                text = f"{given.path} does not exist: it is misspelled, or no run is recorded\n{text}"
            elif given.key is not None:
                text = (
                    f"{given.path} has no run with the key {given.key}: list its keys with zkcoord ls\n{text}"
                )
            elif status.next_due is None:
                if keys := _count_keys(given, client, timeout):
                    fields.update(keys=keys, overdue=False)
                    text = f"{given.path} has a status for each key: pass --key, or list them with zkcoord ls"
                elif status.overdue:
                    text = f"{given.path} has no run of its own: list the jobs below it with zkcoord ls -r\n{text}"
    times = {name: value.isoformat() for name, value in fields.items() if isinstance(value, datetime)}
    out.result({"path": given.path, **fields, **times}, text)
    return exit_codes.PROBLEMS_FOUND if fields["overdue"] else exit_codes.OK


def _count_keys(given: argparse.Namespace, client: Client, timeout: float) -> int:
    with suppress(NotAuthorized):
        names = client.value(given.path).children(timeout=timeout)
        return sum(bool(kinds.JOB_KEY.match(f"/{name}")) for name in names)
    return 0


def _forget(given: argparse.Namespace, client: Client, out: Console, timeout: float) -> None:
    job = _job(given, client)
    # Forgetting is also the remedy for a record that cannot be read.
    with suppress(BadData, NotAuthorized):
        status = job.status(timeout)
        if not (status.by or status.last_success or status.last_failure):
            key = "without a key" if given.key is None else f"with the key {given.key}"
            out.warning(f"{given.path} has no run {key}; there is nothing to forget")
    job.forget(timeout)


def _describe(status: JobStatus, out: Console) -> str:
    lines = {
        "last success": _local(status.last_success),
        "duration": "-" if status.duration is None else seconds(status.duration),
        "last failure": _local(status.last_failure),
        "by": printable(status.by or "-"),
        "running": "yes" if status.running else "no",
        "next due": _local(status.next_due),
        "overdue": out.style("yes", "red") if status.overdue else "no",
    }
    if status.paused:
        lines["paused"] = "yes"
    if status.triggered:
        lines["triggered"] = "yes"
    if status.attempts:
        lines["attempts"] = f"{status.attempts}{', given up' if status.given_up else ''}"
    return "\n".join(f"{name:14}{value}" for name, value in lines.items())


def _local(moment: datetime | None) -> str:
    return moment.astimezone().strftime("%Y-%m-%d %H:%M:%S %z") if moment else "-"
