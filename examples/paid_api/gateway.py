"""A gateway to a paid API. All its processes share the API's quotas. See README.md in this folder.

UPSTREAM_URL=https://api.example.com/complete PORT=8000 python gateway.py
curl localhost:8000 -H 'Tenant: ada' -d '{"prompt": "Hello", "max_tokens": 500}'
"""

import json
import math
import os
from contextlib import suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.error import HTTPError
from urllib.request import Request, urlopen

import zkcoord

UPSTREAM_URL = os.environ["UPSTREAM_URL"]
PERIOD = 60
WAIT = 5  # the seconds for which a request may wait at its tenant's limit

client = zkcoord.connect(os.environ.get("ZKCOORD_HOSTS", "localhost:2181"))


def limiter(path: str, permits: int) -> zkcoord.RateLimiter:
    """Returns a limiter that refuses calls while ZooKeeper is unreachable, so that an outage costs no money."""
    return client.rate_limiter(path, permits=permits, per=PERIOD, on_unreachable="deny")


tokens = limiter("/paid-api/tokens", 10_000)
requests = limiter("/paid-api/requests", 60)


def reserve_all(*wanted: tuple[zkcoord.RateLimiter, int]) -> list[zkcoord.PermitReservation]:
    """Reserves at each limit in turn. If one refuses, the earlier ones get their permits back."""
    reservations: list[zkcoord.PermitReservation] = []
    try:
        for limit, permits in wanted:
            # Only the first may wait, or the earlier permits would age before the call is made.
            reservations.append(limit.reserve(permits, timeout=0 if reservations else WAIT))
    except zkcoord.ZkcoordError:
        for reservation in reservations:
            reservation.settle(0)
        raise
    return reservations


def complete(tenant: str, body: bytes) -> tuple[int, bytes, float | None]:
    """Calls the API within all limits. Returns the status, the body, and the seconds after which to try again."""
    try:
        asked = json.loads(body)
        estimate = len(asked["prompt"]) // 4 + asked["max_tokens"]
        own = limiter(zkcoord.key_path("/paid-api/tenants", tenant), 20)
        turn, budget, _ = reserve_all((own, 1), (tokens, estimate), (requests, 1))
    except zkcoord.AcquireTimeout as error:
        return 503 if error.unreachable else 429, b"", error.retry_after
    except (zkcoord.InvalidArgument, ValueError, LookupError, TypeError) as error:
        return 400, str(error).encode(), None  # also for an estimate above the whole quota

    try:
        with urlopen(
            Request(UPSTREAM_URL, body, {"Content-Type": "application/json"}), timeout=60
        ) as response:
            answer: bytes = response.read()
    except OSError as error:
        if not (isinstance(error, HTTPError) and error.code == 429):
            return 502, b"", None  # the cost is unknown, so the estimate stands
        header = error.headers.get("Retry-After", "")
        retry_after = int(header) if header.isdecimal() else 1
        with suppress(zkcoord.ZkcoordError):  # after a failure, the next 429 tries again
            requests.pause(retry_after, timeout=WAIT)
        budget.settle(0)
        turn.settle(0)
        return 429, b"", retry_after
    budget.settle(json.loads(answer)["usage"]["total_tokens"])
    return 200, answer, None


class Handler(BaseHTTPRequestHandler):
    """Serves one request."""

    def do_POST(self) -> None:
        """Passes the request on to the API."""
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        status, answer, retry_after = complete(self.headers.get("Tenant", "anonymous"), body)
        self.send_response(status)
        if retry_after is not None:
            self.send_header("Retry-After", str(math.ceil(retry_after)))
        self.end_headers()
        self.wfile.write(answer)


with client, ThreadingHTTPServer(("127.0.0.1", int(os.environ.get("PORT", "8000"))), Handler) as server:
    print("port", server.server_port, flush=True)
    server.serve_forever()
