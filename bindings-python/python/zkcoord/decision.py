"""The answer of a rate limiter, with what an HTTP server tells its clients."""

from __future__ import annotations

import math
from dataclasses import dataclass


@dataclass(frozen=True, slots=True)
class Decision:
    """The answer of ``limiter.check()`` and ``limiter.peek()``. It is true if the permits were granted.

    Its numbers are those of the node when this client last saw it, at most a few seconds ago, and after its own calls.

    Attributes:
        allowed: ``True`` if the permits were granted, or for a peek: would have been.
        limit: The permits of each period of the limit in force, which may be another client's.
        remaining: The number of permits that are still free.
        retry_after: The seconds after which the permits are free if nobody else takes them. 0 if the call was allowed.
        reset_after: The seconds after which all permits are free if nobody takes any.
        per: The period of the limit in force, in seconds.
        degraded: ``True`` if no server responded, so ``on_unreachable`` decided, or if the call timed out. The
            numbers then mean nothing.

    Example::

        decision = limiter.check()
        if not decision:
            return Response(status_code=429, headers=decision.headers())
    """

    allowed: bool
    limit: int
    remaining: int
    retry_after: float
    reset_after: float
    per: float
    degraded: bool = False

    def headers(self) -> dict[str, str]:
        """Returns ``RateLimit-Limit``, ``RateLimit-Remaining``, ``RateLimit-Reset`` and, if refused, ``Retry-After``.

        Times are rounded up to whole seconds, and are equal in a refusal.
        A degraded decision has no ``RateLimit`` headers. The headers follow
        ``draft-ietf-httpapi-ratelimit-headers-06``.
        """
        headers = {}
        if not self.degraded:
            headers["RateLimit-Limit"] = str(self.limit)
            headers["RateLimit-Remaining"] = str(min(self.remaining, self.limit))
            reset = self.reset_after if self.allowed else self.retry_after
            headers["RateLimit-Reset"] = str(math.ceil(reset))
        if not self.allowed:
            headers["Retry-After"] = str(math.ceil(self.retry_after))
        return headers

    def __bool__(self) -> bool:
        return self.allowed
