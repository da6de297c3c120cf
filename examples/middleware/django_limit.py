"""Allows each address ten requests a minute across all hosts. See docs/frameworks.md."""

import functools
import math
import os
import threading
from collections.abc import Callable
from urllib.parse import quote

import zkcoord
from django.conf import settings
from django.http import HttpRequest, HttpResponse

View = Callable[[HttpRequest], HttpResponse]

PROXIES = {"", "127.0.0.1", "::1"}
connect, locks = functools.cache(zkcoord.connect), {}


def client() -> zkcoord.Client:
    """Connects on the first request, because a connection does not survive a fork."""
    with locks.setdefault(os.getpid(), threading.Lock()):  # created in the worker, after gevent's patching
        return connect(settings.ZKCOORD_HOSTS, wait=False)


def limit(get_response: View) -> View:
    """Returns the middleware. Add this function to your MIDDLEWARE setting."""

    def middleware(request: HttpRequest) -> HttpResponse:
        address = request.META.get("REMOTE_ADDR", "")
        if address in PROXIES:
            address = request.headers.get("X-Forwarded-For", "").split(",")[-1].strip()
        path = f"/limits/api/ip-{quote(address, safe='')}"
        limiter = client().rate_limiter(path, permits=10, per=60, on_unreachable="allow")
        decision = limiter.check(timeout=0.5)
        if decision.degraded:
            return get_response(request)
        response = get_response(request) if decision else HttpResponse("too many requests", status=429)
        response["RateLimit-Limit"] = decision.limit
        response["RateLimit-Remaining"] = decision.remaining
        response["RateLimit-Reset"] = math.ceil(decision.reset_after)
        if not decision:
            response["Retry-After"] = math.ceil(decision.retry_after)
        return response

    return middleware
