"""Builds the decisions of rate limiters."""

from __future__ import annotations

from dataclasses import fields

from zkcoord.decision import Decision

_set_allowed, _set_limit, _set_remaining, _set_retry_after, _set_reset_after, _set_per, _set_degraded = (
    getattr(Decision, field.name).__set__ for field in fields(Decision)
)


def decision_of(values: tuple[bool, int, int, float, float, float, bool]) -> Decision:
    """Returns ``Decision(*values)``.

    It fills the slots directly, because the constructor of a frozen dataclass costs more than the check itself.
    """
    allowed, limit, remaining, retry_after, reset_after, per, degraded = values
    decision = object.__new__(Decision)
    _set_allowed(decision, allowed)
    _set_limit(decision, limit)
    _set_remaining(decision, remaining)
    _set_retry_after(decision, retry_after)
    _set_reset_after(decision, reset_after)
    _set_per(decision, per)
    _set_degraded(decision, degraded)
    return decision
