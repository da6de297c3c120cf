"""Serves the figures over HTTP: each request to ``/metrics`` gets those of a scan that ended after it arrived."""

from __future__ import annotations

import socket
import socketserver
import threading
import time
from contextlib import suppress
from http import HTTPStatus
from http.server import BaseHTTPRequestHandler

from zkcoord.cli.console import Console, printable
from zkcoord.cli.metrics import gauges
from zkcoord.cli.metrics.scan import Scanner
from zkcoord.errors import ZkcoordError


class Server(socketserver.ThreadingTCPServer):
    """A server with a thread for each connection, so that a silent one delays no other.

    Attributes:
        url: The address of the figures.

    Raises:
        OSError: It cannot listen on the address.
    """

    allow_reuse_address = True
    daemon_threads = True

    def __init__(self, host: str, port: int, scanner: Scanner, out: Console) -> None:
        self.address_family: int = socket.AF_INET6 if ":" in host else socket.AF_INET
        super().__init__((host.strip("[]"), port), _Handler)
        host, port = self.socket.getsockname()[:2]
        self.url: str = f"http://{f'[{host}]' if ':' in host else host}:{port}/metrics"
        self._scanner = scanner
        self._out = out
        self._lock = threading.Lock()
        self._text = ""
        self._scanned = float("-inf")
        self._is_up = True
        self._problems: set[str] = set()

    def figures(self) -> str:
        """Returns the figures. Requests that arrive during a scan share it, so they do not multiply the load."""
        arrived = time.monotonic()
        with self._lock:
            if self._scanned < arrived:
                self._text = gauges.as_text(self._scan())
                self._scanned = time.monotonic()
            return self._text

    def _scan(self) -> list[gauges.Sample]:
        """Returns the samples of a new scan, and reports each problem when it begins."""
        was_up, self._is_up = self._is_up, False
        try:
            scan = self._scanner.scan()
        except ZkcoordError as error:
            if was_up:
                self._out.event("unanswered", printable(str(error)), code=error.code)
            return gauges.DOWN
        self._is_up = True
        if not was_up:
            self._out.event("answered", "the servers respond again")
        for problem in scan.problems:
            if problem not in self._problems:
                self._out.event("unreadable", printable(problem), message=problem)
        self._problems = set(scan.problems)
        return scan.samples


class _Handler(BaseHTTPRequestHandler):
    # The seconds after which a silent connection is closed.
    timeout = 10

    def handle(self) -> None:
        # Prometheus closes the connection at its own timeout.
        with suppress(ConnectionError):
            super().handle()

    def do_GET(self) -> None:
        assert isinstance(self.server, Server)
        if self.path.partition("?")[0] != "/metrics":
            self.send_error(HTTPStatus.NOT_FOUND, explain="The figures are at /metrics")
            return
        body = self.server.figures().encode()
        self.send_response(HTTPStatus.OK)
        self.send_header("Content-Type", "text/plain; version=0.0.4; charset=utf-8")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, format: str, *args: object) -> None:
        """Logs nothing: a line for each scrape would hide the problems."""
