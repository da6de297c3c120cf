"""Checks the cron expression of a job without a server."""

from __future__ import annotations

from datetime import UTC, datetime, timedelta, timezone

from zkcoord import _arguments, _zkcoord

__all__ = ["schedule_ambiguity", "scheduled_times"]

_MAX_COUNT = 10_000


def scheduled_times(schedule: str, count: int, *, tz: str | None = None) -> list[datetime]:
    """Returns the next ``count`` times of a schedule, at most 10,000, in the zone ``tz`` or in UTC.

    Raises:
        InvalidArgument: An argument is invalid, or the expression is ambiguous.
    """
    if type(count) is not int or not 1 <= count <= _MAX_COUNT:
        raise _arguments.invalid("count", count, f"must be an integer from 1 to {_MAX_COUNT}", "value")
    zone = "UTC" if tz is None else _arguments.text("tz", tz)
    found = _zkcoord.Once.scheduled_times(
        _arguments.text("schedule", schedule), zone, datetime.now(UTC), count
    )
    return [moment.astimezone(timezone(timedelta(seconds=offset))) for moment, offset in found]


def schedule_ambiguity(schedule: str) -> str | None:
    """Returns advice if Quartz or Spring would read an expression differently. ``client.once`` refuses those."""
    return _zkcoord.Once.schedule_ambiguity(_arguments.text("schedule", schedule))
