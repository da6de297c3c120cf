"""Allows each caller ten requests a minute across all hosts. See docs/frameworks.md."""

import re
from collections.abc import Callable
from ipaddress import IPv6Address, IPv6Network

import zkcoord
from django.conf import settings
from django.http import HttpRequest, HttpResponse

View = Callable[[HttpRequest], HttpResponse]

PROXIES = {"", "127.0.0.1", "::1"}
# Some proxies append the caller's port, as in 203.0.113.7:4711 or [2001:db8::7]:4711.
WITH_PORT = re.compile(r"^(?:([\d.]+)|\[(.+)\])(?::\d+)?$")


def client() -> zkcoord.Client:
    """Returns the client of this worker process."""
    return zkcoord.shared_client(settings.ZKCOORD_HOSTS)


def caller(address: str) -> str:
    """Returns an IPv4 address, or the network of an IPv6 address, since a subscriber has a whole network."""
    address = WITH_PORT.sub(r"\1\2", address)
    try:
        ip = IPv6Address(address)
    except ValueError:
        return address
    return str(ip.ipv4_mapped or IPv6Network((int(ip), 56), strict=False))


def limit(get_response: View) -> View:
    """Returns the middleware. Add this function to your MIDDLEWARE setting, before any cache."""

    def middleware(request: HttpRequest) -> HttpResponse:
        address = request.META.get("REMOTE_ADDR", "")
        if address in PROXIES:
            address = request.headers.get("X-Forwarded-For", "").split(",")[-1].strip()
        path = zkcoord.key_path("/limits/api", f"ip-{caller(address)}")
        decision = client().rate_limiter(path, permits=10, per=60, on_unreachable="allow").check(timeout=2)
        response = get_response(request) if decision else HttpResponse("too many requests", status=429)
        for name, value in decision.headers().items():
            response.setdefault(name, value)  # a view with its own limit keeps its headers
        return response

    return middleware
