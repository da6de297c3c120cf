"""The shared code of the rate limiters and miss guards, and the methods by which a client makes them."""

from __future__ import annotations

from collections.abc import AsyncGenerator, Callable, Generator
from datetime import timedelta
from typing import Any, Generic, Literal, TypeVar

from zkcoord import _arguments, _zkcoord
from zkcoord._arguments.omitted import is_omitted, marks_defaults
from zkcoord._interpreter.decision import decision_of
from zkcoord._operations.base import Recipe, RecipeWithStats
from zkcoord.decision import Decision

_RateLimiter = TypeVar("_RateLimiter")
_MissGuard = TypeVar("_MissGuard")


class LimitFactory(Generic[_RateLimiter, _MissGuard]):
    """The part of a client that makes rate limiters and miss guards."""

    _native: _zkcoord.Client
    _rate_limiter_class: Callable[[_zkcoord.RateLimiter, object, str], _RateLimiter]
    _miss_guard_class: Callable[[_zkcoord.MissGuard, object, str], _MissGuard]

    @marks_defaults("permits", "per")
    def rate_limiter(
        self,
        path: str,
        *,
        permits: float = 100,
        per: float | timedelta = 1.0,
        burst: int | None = None,
        on_unreachable: Literal["raise", "allow", "deny"] = "raise",
        name: str | None = None,
    ) -> _RateLimiter:
        """Returns a rate limiter at ``path``, which limits all clients together. Makes no request.

        No call is granted beyond these numbers, unless ``update`` has set a limit for all. If clients give different
        numbers, the strictest apply to all, until no client has asked for permits with them for 20 seconds. Without
        ``permits``, ``per`` and ``burst``, the stored limit applies, and calls for permits raise while there is none.

        Args:
            path: The node of the limiter, below the chroot; created by the first acquisition.
            burst: How many permits are granted at once after a pause, from 1 to 1,000,000. ``None``: as many as
                ``permits``. At most this many are granted in any ``per * burst / permits`` seconds: after 100 at once
                with 10 per second, no more for ten seconds. From then on permits are granted evenly while callers wait.
            permits: How many permits are granted in any ``per`` seconds, up to 1,000,000. A fraction makes the period
                longer: 0.5 per second is one in two seconds.
            per: The length of the period in seconds, from 0.001 to 31 days.
            on_unreachable: The outcome when no server answers. ``"raise"``: the call raises, or waits for a connection
                if it waits at all. ``"allow"`` and ``"deny"``: it is answered as if there were no limit, or as if it
                were exhausted; ``acquire`` when no server could be reached for a quarter of the session timeout, or at
                its own timeout. A frozen server takes up to twice as long to notice, and an ``acquire`` that times out
                in the first quarter raises.
            name: Its label in metrics.

        Raises:
            InvalidArgument: An argument is invalid.

        Example::

            limiter = client.rate_limiter("/limits/api", permits=100, per=1.0)
            limiter.acquire(timeout=5)
            call_api()
        """
        has_numbers = not (is_omitted(permits) and is_omitted(per) and burst is None)
        native = self._native.rate_limiter(
            path=_arguments.text("path", path),
            permits=_arguments.number("rate_limiter.permits", permits),
            per=_arguments.seconds("per", per),
            burst=_arguments.optional(_arguments.count, "burst", burst),
            has_numbers=has_numbers,
            on_unreachable=_arguments.text("on_unreachable", on_unreachable),
            name=_arguments.optional(_arguments.text, "name", name),
        )
        return self._rate_limiter_class(
            native, self, f"{path} permits={permits} per={per}" if has_numbers else path
        )

    def miss_guard(
        self,
        path: str,
        *,
        threshold: int = 3,
        window: float | timedelta = 60.0,
        hold: float | timedelta = 30.0,
        share: bool = True,
        load_timeout: float | timedelta = 60.0,
        on_unreachable: Literal["raise", "allow", "deny"] = "raise",
        name: str | None = None,
    ) -> _MissGuard:
        """Returns a guard against lookups of keys that do not exist. Makes no request.

        All clients of the path should give the same threshold, window and hold. Each miss is recorded with those of the
        client that records it.

        Args:
            path: The node below which the records of the keys are kept, below the chroot; created if it is missing.
            threshold: How many misses within the window make a key absent, from 1 to 1000.
            window: The seconds within which misses count together, from 0.001 to 86400.
            hold: For how many seconds the key is then reported absent, from 0.001 to 86400.
            share: ``True`` returns a value that one caller has found to all callers of this client that asked before
                its load began. They get the same object. Later callers wait for the next load, to avoid stale data.
                ``False`` lets each caller look the key up itself.
            load_timeout: After how many seconds other callers may look a key up that is still being looked up, from
                0.001 to 86400. The slow lookup goes on, and its caller gets the value.
            on_unreachable: The outcome when no server answers. ``"raise"``: the call waits for a connection, and raises
                if its timeout is 0. ``"allow"``: the key is looked up without the servers when none could be reached
                for a quarter of the session timeout, or at the timeout of the call if that is shorter; callers of this
                client still share a lookup, and misses are not recorded. ``"deny"``: the key is then reported absent.
                A frozen server takes up to twice as long to notice, and a call that times out in the first quarter
                raises.
            name: Its label in metrics.

        Raises:
            InvalidArgument: An argument is invalid.

        Example::

            users = client.miss_guard("/misses/users", threshold=3, window=60, hold=30)
            user = users.load("user-42", query, timeout=5)
        """
        native = self._native.miss_guard(
            path=_arguments.text("path", path),
            threshold=_arguments.count("threshold", threshold),
            window=_arguments.seconds("miss_guard.window", window),
            hold=_arguments.seconds("hold", hold),
            share=_arguments.boolean("share", share),
            load_timeout=_arguments.seconds("load_timeout", load_timeout),
            on_unreachable=_arguments.text("on_unreachable", on_unreachable),
            name=_arguments.optional(_arguments.text, "name", name),
        )
        return self._miss_guard_class(native, self, path)


class RateLimiterOperations(RecipeWithStats[_zkcoord.RateLimiter]):
    """The operations of a rate limiter."""

    def _acquire(self, permits: int, timeout: float | timedelta | None) -> _zkcoord.Op[None]:
        return self._native.acquire(_arguments.count("permits", permits), _arguments.timeout(timeout))

    def _try_acquire(self, permits: int, timeout: float | timedelta | None) -> _zkcoord.Op[bool]:
        return self._native.try_acquire(_arguments.count("permits", permits), _arguments.timeout(timeout))

    def _check(self, permits: int, timeout: float | timedelta | None) -> _zkcoord.Op[Decision]:
        checked = self._native.check(_arguments.count("permits", permits), _arguments.timeout(timeout))
        return checked.then(decision_of)

    def _peek(self, permits: int, timeout: float | timedelta | None) -> _zkcoord.Op[Decision]:
        seen = self._native.peek(_arguments.count("permits", permits), _arguments.timeout(timeout))
        return seen.then(decision_of)

    def _update(
        self,
        permits: float | None,
        per: float | timedelta | None,
        burst: int | None,
        timeout: float | timedelta | None,
    ) -> _zkcoord.Op[None]:
        return self._native.update(
            _arguments.optional(_arguments.number, "rate_limiter.permits", permits),
            _arguments.optional(_arguments.seconds, "per", per),
            _arguments.optional(_arguments.count, "burst", burst),
            _arguments.timeout(timeout),
        )

    def _reset(self, timeout: float | timedelta | None) -> _zkcoord.Op[None]:
        return self._native.reset(_arguments.timeout(timeout))

    def _pause(self, duration: float | timedelta, timeout: float | timedelta | None) -> _zkcoord.Op[None]:
        return self._native.pause(_arguments.seconds("pause.duration", duration), _arguments.timeout(timeout))

    def _reserve(
        self, permits: int, timeout: float | timedelta | None
    ) -> _zkcoord.Op[_zkcoord.PermitReservation]:
        return self._native.reserve(_arguments.count("permits", permits), _arguments.timeout(timeout))


class PermitReservationOperations(Recipe[_zkcoord.PermitReservation]):
    """The properties of a reservation, and the operation that settles it."""

    @property
    def permits(self) -> int:
        """The estimate: the number of permits that were reserved."""
        return self._native.permits()

    @property
    def degraded(self) -> bool:
        """``True`` if no server responded, so ``on_unreachable`` granted the permits. Settling frees none then."""
        return self._native.degraded()

    def _settle(self, used: int, timeout: float | timedelta | None) -> _zkcoord.Op[None]:
        return self._native.settle(_arguments.count("used", used), _arguments.timeout(timeout))


class MissGuardOperations(Recipe[_zkcoord.MissGuard]):
    """The operations of a miss guard."""

    def _begin(
        self, key: str | bytes, timeout: float | timedelta | None, owner: int | None
    ) -> _zkcoord.Op[tuple[_zkcoord.LoadTurn, None] | tuple[None, Any]]:
        """Returns the turn to look the key up, or the answer: ``None``, or the value of another caller."""
        name, limit = _arguments.key(key), _arguments.timeout(timeout)
        return self._native.begin(name, limit, owner)

    def _report(
        self, turn: _zkcoord.LoadTurn, value: object, timeout: float | timedelta | None
    ) -> _zkcoord.Op[None]:
        # Only one of the callers would get the items of a generator, so each looks the key up itself.
        if value is not None and not isinstance(value, Generator | AsyncGenerator):
            turn.share(value)
        return turn.report(value is not None, _arguments.timeout(timeout))

    def _forget(self, key: str | bytes, timeout: float | timedelta | None) -> _zkcoord.Op[None]:
        return self._native.forget(_arguments.key(key), _arguments.timeout(timeout))
