"""A rate limiter for all clients of the ensemble, for asyncio."""

from __future__ import annotations

from datetime import timedelta

from zkcoord._operations.limits import RateLimiterOperations
from zkcoord.aio._bridge import result_of
from zkcoord.aio.permit_reservation import PermitReservation
from zkcoord.decision import Decision


class RateLimiter(RateLimiterOperations):
    """A rate limiter that all clients share: :class:`zkcoord.RateLimiter` for asyncio.

    Made by ``client.rate_limiter(path)``.

    Example::

        limiter = client.rate_limiter("/limits/api", permits=100, per=1.0)
        await limiter.acquire(timeout=5)
        await call_api()
    """

    async def acquire(self, permits: int = 1, timeout: float | timedelta | None = None) -> None:
        """Waits until ``permits`` may be used, all at once. As :meth:`zkcoord.RateLimiter.acquire`."""
        await result_of(self._acquire(permits, timeout))

    async def reserve(self, permits: int, timeout: float | timedelta | None = None) -> PermitReservation:
        """Waits for ``permits``, as an estimate that can be settled later. As :meth:`zkcoord.RateLimiter.reserve`."""
        return PermitReservation(await result_of(self._reserve(permits, timeout)), self._client, self._name)

    async def try_acquire(self, permits: int = 1, timeout: float | timedelta | None = None) -> bool:
        """Uses ``permits`` if all of them are free now. Returns ``True`` if they were."""
        return await result_of(self._try_acquire(permits, timeout))

    async def check(self, permits: int = 1, timeout: float | timedelta | None = None) -> Decision:
        """Uses ``permits`` if they are free now, and tells what to answer. As :meth:`zkcoord.RateLimiter.check`."""
        return await result_of(self._check(permits, timeout))

    async def peek(self, permits: int = 1, timeout: float | timedelta | None = None) -> Decision:
        """Returns what :meth:`check` would, and uses nothing."""
        return await result_of(self._peek(permits, timeout))

    async def update(
        self,
        permits: float | None = None,
        per: float | timedelta | None = None,
        burst: int | None = None,
        timeout: float | timedelta | None = None,
    ) -> None:
        """Changes the limit for all clients while they run. As :meth:`zkcoord.RateLimiter.update`."""
        await result_of(self._update(permits, per, burst, timeout))

    async def reset(self, timeout: float | timedelta | None = None) -> None:
        """Forgets the permits that all clients have used or reserved. As :meth:`zkcoord.RateLimiter.reset`."""
        await result_of(self._reset(timeout))

    async def pause(self, duration: float | timedelta, timeout: float | timedelta | None = None) -> None:
        """Grants no permits to any client for a while. As :meth:`zkcoord.RateLimiter.pause`."""
        await result_of(self._pause(duration, timeout))
