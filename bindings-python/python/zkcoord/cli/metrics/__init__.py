"""The command ``zkcoord metrics PATH...``, which reports the objects below some paths to Prometheus.

``scan.py`` reads the figures, ``gauges.py`` names and formats them, and ``server.py`` serves them.
"""

from __future__ import annotations

import argparse
import logging
from collections.abc import Iterator
from contextlib import contextmanager

from zkcoord.cli import exit_codes, options
from zkcoord.cli.console import Console, printable
from zkcoord.cli.metrics import gauges
from zkcoord.cli.metrics.scan import Scanner
from zkcoord.errors import InvalidArgument, ZkcoordError

_DESCRIPTION = """\
Exports the locks, elections, jobs, groups and counters at and under each PATH in Prometheus's
text format, whichever library created them. Prints the metrics once, or serves them with
--port. zkcoord_up is 0 if the servers could not be read, and nothing else is reported then.

For each PATH, zkcoord_scan_objects counts the objects; free locks, empty groups and jobs that
never ran have no series. zkcoord_scan_unreadable_objects counts those hidden by an ACL or a
newer format, which are named on stderr. zkcoord_scan_duration_seconds is the time of the scan.

An object has at most eight series. zkcoord_scan_omitted_objects counts the objects beyond
--max-objects. The given paths have priority, followed by elections, jobs and groups, locks by
the length of their queue, counters, and job keys.

The exporter needs only read permission, except for jobs with a period or schedule, where
reading the servers' clock takes a small transaction.
"""
_EPILOG = """\
examples:
  zkcoord metrics /locks /jobs
  zkcoord metrics --port 9281 /locks /jobs              at http://127.0.0.1:9281/metrics
  zkcoord metrics --port 9281 --address 0.0.0.0 /locks  reachable from other machines
"""
_LOOPBACK = "127.0.0.1"


def add_to(commands: options.Commands) -> None:
    """Adds the command to the command line."""
    parser = options.add_command(
        commands,
        "metrics",
        run,
        summary="export locks, jobs, groups and counters to Prometheus",
        description=_DESCRIPTION,
        epilog=_EPILOG,
        path="one or more paths, like /locks or /",
        paths="+",
    )
    parser.add_argument("--port", type=_port, help="serve the metrics on this port; 0 picks a free one")
    parser.add_argument("--address", metavar="HOST", help=f"the address to listen on; default: {_LOOPBACK}")
    parser.add_argument(
        "--max-objects",
        metavar="N",
        type=options.count,
        default=1000,
        help="report at most N objects; default: 1000",
    )
    # Prometheus gives up after 10 s by default, and would then not learn that the servers are to blame.
    parser.add_argument(
        "--timeout",
        metavar="S",
        type=options.period,
        default=8.0,
        help="seconds allowed for reading all paths; default: 8",
    )


def run(given: argparse.Namespace, out: Console) -> int:
    """Runs the command."""
    if not given.timeout:
        given.parser.error("--timeout 0: must be more than 0")
    if given.port is not None:
        return _serve(given, out)
    if given.address is not None:
        given.parser.error("--address needs --port")
    try:
        with options.session(given, out, given.timeout) as client:
            scan = Scanner(client, given.path, given.max_objects, given.timeout).scan()
    except InvalidArgument:
        raise
    except ZkcoordError:
        _print(gauges.DOWN, out)
        raise
    for problem in scan.problems:
        out.event("unreadable", printable(problem), message=problem)
    _print(scan.samples, out)
    return exit_codes.OK


def _print(samples: list[gauges.Sample], out: Console) -> None:
    out.result({"metrics": list(map(gauges.as_json, samples))}, gauges.as_text(samples).removesuffix("\n"))


def _serve(given: argparse.Namespace, out: Console) -> int:
    # Python's HTTP server would slow down the start of all other commands.
    from zkcoord.cli.metrics.server import Server

    address = given.address or _LOOPBACK
    # An exporter that starts during an outage has to report it.
    with (
        _warnings_shown(out),
        options.connect(given, wait=False, create_chroot=False, writes=False) as client,
    ):
        scanner = Scanner(client, given.path, given.max_objects, given.timeout)
        try:
            server = Server(address, given.port, scanner, out)
        except (OSError, UnicodeError) as error:
            why = getattr(error, "strerror", None) or error
            out.error("CANNOT_LISTEN", f"port {given.port} of {address}: {why}; see --port and --address")
            return exit_codes.UNAVAILABLE
        with server:
            out.result({"url": server.url}, f"serving {server.url}")
            server.serve_forever()
    return exit_codes.OK


@contextmanager
def _warnings_shown(out: Console) -> Iterator[None]:
    """Shows the client's warnings: a scan only times out, and the log says why no server accepts the client."""

    class Handler(logging.Handler):
        def emit(self, record: logging.LogRecord) -> None:
            out.event("warning", printable(record.getMessage()), message=record.getMessage())

    logger, handler = logging.getLogger("zkcoord"), Handler(logging.WARNING)
    logger.addHandler(handler)
    try:
        yield
    finally:
        logger.removeHandler(handler)


def _port(text: str) -> int:
    if not text.isascii() or not text.isdecimal() or int(text) > 65535:
        raise argparse.ArgumentTypeError(f"must be an integer from 0 to 65535: {text!r}")
    return int(text)
