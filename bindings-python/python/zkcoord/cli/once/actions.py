"""The actions of ``zkcoord once`` for operators, such as ``--status`` and ``--pause``."""

from __future__ import annotations

import argparse
import dataclasses
from contextlib import suppress
from datetime import datetime

from zkcoord.cli import exit_codes, kinds, options
from zkcoord.cli.console import Console, printable, seconds
from zkcoord.cli.once.job import check_kind, job_of, local_time
from zkcoord.client import Client
from zkcoord.errors import (
    BadData,
    InvalidArgument,
    NotAuthorized,
    ZkcoordError,
)
from zkcoord.job_status import JobStatus

# The options that act on a job instead of running a command.
ACTIONS = {
    "--status": "show the last and next run, and fail if the job is overdue",
    "--pause": "start no more runs on any host; one that is under way finishes",
    "--resume": "end a pause; one run makes up for missed times",
    "--trigger": "make one more run due, even if the job is paused or given up",
    "--forget": "forget all runs, so that the job is due",
}
# The seconds that they wait for the servers, unless --timeout is given.
_ANSWER_TIMEOUT = 10.0


def administer(given: argparse.Namespace, out: Console) -> int:
    """Runs one of the actions."""
    if given.command is not None:
        given.parser.error(f"--{given.action} runs no command")
    timeout = given.timeout or _ANSWER_TIMEOUT
    with options.session(given, out, writes=given.action != "status") as client:
        check_kind(given, client, timeout)
        if given.action == "forget":
            _forget(given, client, out, timeout)
            return exit_codes.OK
        if given.action != "status":
            return _control(given, client, out, timeout)
        try:
            status = job_of(given, client).status(timeout)
        except NotAuthorized:
            # Without a chroot, there is no node below which to ask for the leader's time.
            if not options.chroot_problem(given, client):
                raise
            out.error("NOT_FOUND", f"{given.path} has never run")
            return exit_codes.PROBLEMS_FOUND
        return _print_status(given, client, out, status, timeout)


def _control(given: argparse.Namespace, client: Client, out: Console, timeout: float) -> int:
    """Runs ``--pause``, ``--resume`` or ``--trigger``, and says what follows from it."""
    job = job_of(given, client)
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
    job = job_of(given, client)
    # Forgetting is also the remedy for a record that cannot be read.
    with suppress(BadData, NotAuthorized):
        status = job.status(timeout)
        if not (status.by or status.last_success or status.last_failure):
            key = "without a key" if given.key is None else f"with the key {given.key}"
            out.warning(f"{given.path} has no run {key}; there is nothing to forget")
    job.forget(timeout)


def _describe(status: JobStatus, out: Console) -> str:
    lines = {
        "last success": local_time(status.last_success),
        "duration": "-" if status.duration is None else seconds(status.duration),
        "last failure": local_time(status.last_failure),
        "by": printable(status.by or "-"),
        "running": "yes" if status.running else "no",
        "next due": local_time(status.next_due),
        "overdue": out.style("yes", "red") if status.overdue else "no",
    }
    if status.paused:
        lines["paused"] = "yes"
    if status.triggered:
        lines["triggered"] = "yes"
    if status.attempts:
        lines["attempts"] = f"{status.attempts}{', given up' if status.given_up else ''}"
    return "\n".join(f"{name:14}{value}" for name, value in lines.items())
