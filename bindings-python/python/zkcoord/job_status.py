"""The past and the next run of a job."""

from __future__ import annotations

from dataclasses import dataclass
from datetime import datetime


@dataclass(frozen=True, slots=True)
class JobStatus:
    """The past and the next run of a job. Made by ``once.status()``. Times are by the servers' clock, in UTC.

    Attributes:
        last_success: The time at which the last successful run ended.
        last_failure: The time at which the last failed run began. A run has failed too if its process died.
        duration: The seconds that the last successful run took.
        by: The identity of the client that runs the job, or began the last run.
        running: ``True`` if a client runs the job.
        next_due: The time of the next run that is to begin, which may have passed. ``None`` without a period or a
            schedule.
        overdue: ``True`` from when a run fails or is late until a run succeeds. Late means five minutes after
            ``next_due``, or a quarter of the time between two runs if that is less. A job that has never run is
            overdue, unless it is waiting for its first scheduled time. A paused job is never overdue. A run that
            hangs makes the job overdue only at the next scheduled time.
        paused: ``True`` if the job is paused.
        triggered: ``True`` from a trigger until its run starts.
        attempts: The number of attempts at the last run. 0 once it has succeeded, and without the option ``attempts``.
        given_up: ``True`` from when the last attempt has failed until the job's next time.
    """

    last_success: datetime | None
    last_failure: datetime | None
    duration: float | None
    by: str | None
    running: bool
    next_due: datetime | None
    overdue: bool
    paused: bool = False
    triggered: bool = False
    attempts: int = 0
    given_up: bool = False
