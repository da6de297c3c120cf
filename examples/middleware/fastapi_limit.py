"""Allows each caller ten requests a minute across all hosts. See docs/frameworks.md."""

import os
import re
from ipaddress import IPv6Address, IPv6Network

from fastapi import FastAPI, Request
from fastapi.requests import HTTPConnection
from fastapi.responses import JSONResponse
from starlette.datastructures import MutableHeaders
from starlette.types import ASGIApp, Message, Receive, Scope, Send
from zkcoord import Decision, aio, key_path

PROXIES = {"", "127.0.0.1", "::1"}
# Some proxies append the caller's port, as in 203.0.113.7:4711 or [2001:db8::7]:4711.
WITH_PORT = re.compile(r"^(?:([\d.]+)|\[(.+)\])(?::\d+)?$")


def client() -> aio.Client:
    """Returns the client of this worker process."""
    return aio.shared_client(os.environ.get("ZKCOORD_HOSTS", "localhost:2181"))


def caller(address: str) -> str:
    """Returns an IPv4 address, or the network of an IPv6 address, since a subscriber has a whole network."""
    address = WITH_PORT.sub(r"\1\2", address)
    try:
        ip = IPv6Address(address)
    except ValueError:
        return address
    return str(ip.ipv4_mapped or IPv6Network((int(ip), 56), strict=False))


async def check(request: HTTPConnection) -> Decision:
    """Asks for a permit for the caller's address."""
    address = request.client.host if request.client else ""
    if address in PROXIES:
        address = ",".join(request.headers.getlist("X-Forwarded-For")).split(",")[-1].strip()
    path = key_path("/limits/api", f"ip-{caller(address)}")
    return await client().rate_limiter(path, permits=10, per=60, on_unreachable="allow").check(timeout=2)


def limit(app: ASGIApp) -> ASGIApp:
    """Returns the middleware. A dependency could not add headers to a response that a route makes itself."""

    async def middleware(scope: Scope, receive: Receive, send: Send) -> None:
        if scope["type"] == "lifespan":
            await app(scope, receive, send)
            return
        decision = await check(HTTPConnection(scope))
        headers = scope["limit_headers"] = decision.headers()

        async def send_with_headers(message: Message) -> None:
            if message["type"] == "http.response.start":
                message = {"headers": [], **message}
                own = MutableHeaders(scope=message)
                for name, value in headers.items():
                    own.setdefault(name, value)  # a route with its own limit keeps its headers
            await send(message)

        if decision:
            await app(scope, receive, send_with_headers)
        elif scope["type"] == "websocket":
            await send({"type": "websocket.close"})  # the server refuses the handshake with 403
        else:
            await JSONResponse({"detail": "too many requests"}, 429, headers)(scope, receive, send)

    return middleware


app = FastAPI()
app.add_middleware(limit)  # add CORSMiddleware after this, so that browsers can read a 429


@app.exception_handler(Exception)
async def failed(request: Request, _error: Exception) -> JSONResponse:
    """Adds the headers to a 500, which bypasses all middleware. The server still logs the error."""
    return JSONResponse({"detail": "internal server error"}, 500, request.scope.get("limit_headers"))


@app.get("/")
async def hello() -> str:
    """Stands for your own routes."""
    return "hello"
