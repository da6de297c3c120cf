"""Allows each address ten requests a minute across all hosts. See docs/frameworks.md."""

from collections.abc import Callable

import zkcoord
from django.conf import settings
from django.http import HttpRequest, HttpResponse

View = Callable[[HttpRequest], HttpResponse]

PROXIES = {"", "127.0.0.1", "::1"}


def client() -> zkcoord.Client:
    """Returns the client of this worker process."""
    return zkcoord.shared_client(settings.ZKCOORD_HOSTS)


def limit(get_response: View) -> View:
    """Returns the middleware. Add this function to your MIDDLEWARE setting."""

    def middleware(request: HttpRequest) -> HttpResponse:
        address = request.META.get("REMOTE_ADDR", "")
        if address in PROXIES:
            address = request.headers.get("X-Forwarded-For", "").split(",")[-1].strip()
        path = zkcoord.key_path("/limits/api", f"ip-{address}")
        decision = client().rate_limiter(path, permits=10, per=60, on_unreachable="allow").check(timeout=0.5)
        response = get_response(request) if decision else HttpResponse("too many requests", status=429)
        for name, value in decision.headers().items():
            response[name] = value
        return response

    return middleware
