"""The command ``zkcoord doctor PATH``, which looks for problems and recommends what to do about them.

1. Ask every address for its mode and version, by ``srvr``. It may lead to several servers, so ask repeatedly.
2. Connect as programs do, and measure round trips to the leader.
3. Find out what the ACLs permit at PATH, by transactions that fail on purpose: nothing is changed.
4. Inspect the queue for libraries that do not see each other and for sequence numbers that run out.
5. Count the empty directories around PATH, which the servers may be too slow to delete.
"""

from __future__ import annotations

import argparse
import statistics
import time
import uuid
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import asdict, dataclass
from typing import Literal

from zkcoord.cli import exit_codes, options, queues
from zkcoord.cli.console import Console, printable
from zkcoord.cli.servers import Server, addresses, ask
from zkcoord.client import Client
from zkcoord.diagnostics import empty_directories
from zkcoord.errors import BadData, InvalidArgument, ZkcoordError
from zkcoord.tls import Tls

_DESCRIPTION = """\
Checks the servers, the session, the permissions and the queue at PATH, and recommends
what to do about problems. Changes nothing. Exits with 0 if nothing is broken, even if
there are warnings, and with 1 otherwise.
"""
_EPILOG = """\
examples:
  zkcoord doctor /locks/report
  zkcoord doctor --hosts zk1:2181,zk2:2181,zk3:2181/app /locks/report
  zkcoord doctor --json /locks/report | jq '.checks[] | select(.status != "ok")'
"""
_STOCK_SYNC_LIMIT = 10.0
# The seconds that are allowed for an election and the reconnect.
_ELECTION = 5.0
# The connections to each address. More could exceed maxClientCnxns.
_SAMPLES = 8
_ROUND_TRIPS = 7
_SLOW = 0.1
# What the servers delete in a minute by default, which is also how often they look.
_BACKLOG = 10_000
_LAST_NUMBER = 2**31 - 1
_STYLES = {"ok": "green", "warn": "yellow", "fail": "red"}


@dataclass(frozen=True, slots=True)
class Check:
    """The result of one check.

    Attributes:
        name: The subject of the check.
        status: The outcome.
        message: The finding.
        advice: The recommended action, if the message does not contain it.
    """

    name: str
    status: Literal["ok", "warn", "fail"]
    message: str
    advice: str = ""


def add_to(commands: options.Commands) -> None:
    """Adds the command to the command line."""
    parser = options.add_command(
        commands,
        "doctor",
        run,
        summary="look for problems",
        description=_DESCRIPTION,
        epilog=_EPILOG,
        path="the directory of a lock, like /locks/report",
    )
    options.add_timeout(parser, default=5.0)


def run(given: argparse.Namespace, out: Console) -> int:
    """Runs the command."""
    checks = []
    for check in _run_checks(given):
        checks.append(check)
        if not out.json:
            mark = out.style(check.status.ljust(4), _STYLES[check.status])
            out.result(None, f"{mark}  {check.name.ljust(11)}  {printable(check.message)}")
            if check.advice:
                out.result(None, f"{' ' * 19}{printable(check.advice)}")
    has_failed = any(check.status == "fail" for check in checks)
    if out.json:
        has_warned = any(check.status == "warn" for check in checks)
        status = "fail" if has_failed else "warn" if has_warned else "ok"
        out.result({"path": given.path, "status": status, "checks": [asdict(check) for check in checks]}, "")
    return exit_codes.PROBLEMS_FOUND if has_failed else exit_codes.OK


def _run_checks(given: argparse.Namespace) -> Iterator[Check]:
    servers = _ask_servers(options.hosts(given), given.timeout, options.tls(given))
    yield from _check_servers(servers)
    try:
        started = time.monotonic()
        client = options.connect(given, create_chroot=False, writes=False)
    except InvalidArgument:
        raise  # invalid usage is not a finding
    except ZkcoordError as error:
        advice = "start the servers, or see --hosts, --auth, --sasl, --tls and --connect-timeout"
        yield Check("session", "fail", str(error), advice)
        return
    with client:
        yield from _check_session(given, client, time.monotonic() - started)
        yield from _check_failover(servers, client.session_timeout)
        try:
            yield from _check_round_trips(given, client)
            if problem := options.chroot_problem(given, client):
                yield Check(
                    "chroot",
                    "warn",
                    problem,
                    "if it is spelled correctly, the first program to connect creates it",
                )
            else:
                yield from _check_permissions(given, client)
                yield from _check_backlog(given, client)
        except InvalidArgument:
            raise
        except ZkcoordError as error:
            advice = "check whether the servers are overloaded or restarting"
            yield Check("requests", "fail", str(error), advice)


def _ask_servers(hosts: str, timeout: float, tls: Tls | None) -> list[Server]:
    # Empty if hosts is invalid, which connecting reports.
    wanted = addresses(hosts) * _SAMPLES
    with ThreadPoolExecutor(max_workers=max(1, len(wanted))) as pool:
        return list(pool.map(lambda address: ask(address, timeout, tls), wanted))


def _check_servers(servers: list[Server]) -> Iterator[Check]:
    answering = [server for server in servers if server.error is None]
    names = dict.fromkeys(server.name for server in servers)
    for name in names:
        yield _check_address(
            [server for server in servers if server.name == name], any_answers=bool(answering)
        )
    if any(server.version == "3.9.3" for server in servers):
        message = "an ensemble of ZooKeeper 3.9.3 can lose committed writes (ZOOKEEPER-4925)"
        yield Check("version", "warn", message, "upgrade to the latest release of 3.9")
    modes = sorted({server.mode for server in answering if server.mode})
    # A server reports these modes only while it has a leader, which a balancer may never show.
    in_quorum = {server.name for server in servers if server.mode in ("leader", "follower", "observer")}
    if "standalone" in modes and in_quorum:
        message = "a standalone server answers beside the ensemble: new clients there acquire locks that others hold"
        yield Check("ensemble", "fail", message, "take it out of rotation until it has joined the ensemble")
    elif "standalone" in modes:
        message = "a standalone server: without it no lock can be acquired, and its disk is the only copy"
        yield Check("ensemble", "warn", message, "run three or five servers in production")
    elif modes and all(server.mode for server in servers) and not in_quorum:
        advice = "check whether more than half of the ensemble is running"
        yield Check("ensemble", "fail", "no server is the leader", advice)
    elif modes:
        message = f"{len(in_quorum)} of {len(names)} addresses report a quorum"
        if others := [name for name in names if name not in in_quorum]:
            advice = "restore those servers before you restart any other"
            yield Check("ensemble", "warn", f"{message}; missing: {', '.join(others)}", advice)
        else:
            yield Check("ensemble", "ok", f"{message}: {', '.join(modes)}")


def _check_address(samples: list[Server], *, any_answers: bool) -> Check:
    name = samples[0].name
    if all(server.error for server in samples):
        advice = "start it, or remove it from --hosts; if it runs, check firewalls"
        return Check("server", "warn" if any_answers else "fail", f"{name}: {samples[0].error}", advice)
    found = {f"{server.mode}{_version(server)}" for server in samples if server.mode}
    if not found:
        # Not a failure: a proxy may drop srvr and still pass sessions, which step 2 finds out.
        problem = next(server.problem for server in samples if server.problem)
        return Check(
            "server", "warn", f"{name} {problem}", "check its log, and whether it can reach the other servers"
        )
    message = f"{name} answers: {'; '.join(sorted(found))}"
    failed = sum(server.mode is None for server in samples)
    if not failed:
        return Check("server", "ok", message)
    advice = "if the address leads to several servers, check each of them; otherwise check maxClientCnxns"
    return Check("server", "warn", f"{message}; {failed} of {len(samples)} connections failed", advice)


def _version(server: Server) -> str:
    product = "ClickHouse Keeper" if server.is_keeper else "ZooKeeper"
    return f", {product} {server.version}" if server.version else ""


def _check_session(given: argparse.Namespace, client: Client, took: float) -> Iterator[Check]:
    granted = client.session_timeout
    session = f"session {client.session_id & (2**64 - 1):#x}, opened in {took * 1000:.0f} ms"
    if granted == given.session_timeout:
        yield Check("session", "ok", f"{session}, with a timeout of {granted:g} s")
    else:
        message = f"{session}; requested a timeout of {given.session_timeout:g} s, granted {granted:g} s"
        advice = "request what the servers grant, or change their minSessionTimeout and maxSessionTimeout"
        yield Check("session", "warn", message, advice)


def _check_failover(servers: list[Server], session_timeout: float) -> Iterator[Check]:
    if all(server.mode in (None, "standalone") for server in servers):
        return
    limits = [server.sync_limit for server in servers if server.sync_limit]
    silence = max(limits, default=_STOCK_SYNC_LIMIT)
    # A lock survives an outage of half the session timeout.
    needed = 2 * (silence + _ELECTION)
    source = "syncLimit" if limits else "assuming the stock syncLimit, as the command conf is disabled"
    message = f"a leader that goes silent stops writes for {silence:g} s ({source})"
    if session_timeout >= needed:
        yield Check("failover", "ok", f"{message}; locks survive that")
    else:
        advice = f"to keep them, use a session timeout of {needed:g} s, or lower syncLimit"
        yield Check("failover", "warn", f"{message}; locks can be lost then", advice)


def _check_round_trips(given: argparse.Namespace, client: Client) -> Iterator[Check]:
    # The node does not exist. It is read after a sync, so that the leader answers too.
    missing = client.counter(f"/zkcoord-doctor-{uuid.uuid4().hex}")
    times = []
    for _ in range(_ROUND_TRIPS):
        started = time.monotonic()
        missing.get(timeout=given.timeout)
        times.append(time.monotonic() - started)
    median = statistics.median(times)
    message = f"median {median * 1000:.1f} ms, maximum {max(times) * 1000:.1f} ms, of {_ROUND_TRIPS}"
    if median < _SLOW:
        yield Check("round trip", "ok", message)
    else:
        advice = "acquiring a lock takes at least one: run the servers closer to their clients"
        yield Check("round trip", "warn", message, advice)


def _check_permissions(given: argparse.Namespace, client: Client) -> Iterator[Check]:
    access = client.access(given.path, given.timeout)
    exists = access.nearest == given.path
    where = access.nearest if exists else f"{access.nearest} ({given.path} does not exist yet)"
    refused = [reason for action, reason in access.refusals.items() if action != "container"]
    if refused:
        advice = "authenticate with --auth or --sasl, or have the ACL changed"
        yield Check("permissions", "fail", "; ".join(refused), advice)
    else:
        yield Check("permissions", "ok", f"may list, create and delete nodes in {where}")
    if exists and "list" not in access.refusals:
        yield from _check_queue(given, client, access.next_number)


def _check_backlog(given: argparse.Namespace, client: Client) -> Iterator[Check]:
    parent, count = empty_directories(client, given.path, _BACKLOG, given.timeout)
    if count > _BACKLOG:
        message = f"about {count:,} nodes in {parent} may be empty directories"
        advice = (
            "servers delete 10,000 a minute by default; if the number keeps growing, "
            "raise their Java property znode.container.maxPerMinute"
        )
        yield Check("backlog", "warn", message, advice)


def _check_queue(given: argparse.Namespace, client: Client, next_number: int) -> Iterator[Check]:
    try:
        queue = queues.read(client, given.path, given.timeout)
    except BadData as other_kind:
        yield Check("queue", "ok", str(other_kind))
        return
    holders = [each.identity for each in queue if each.role == "holder"]
    if queue:
        yield Check("queue", "ok", f"held by {', '.join(holders)}; {len(queue) - len(holders)} waiting")
    else:
        yield Check("queue", "ok", "nobody holds it or waits for it")
    for warning in queue.warnings:
        yield Check("queue", "warn", warning)
    used = f"{next_number:,} of {_LAST_NUMBER:,} sequence numbers used"
    advice = "delete the directory while nobody holds the lock or waits for it; the numbers restart at 0"
    if next_number >= _LAST_NUMBER:
        yield Check("numbers", "fail", used, advice)
    elif next_number > _LAST_NUMBER * 0.9:
        yield Check("numbers", "warn", used, advice)
    else:
        yield Check("numbers", "ok", used)
