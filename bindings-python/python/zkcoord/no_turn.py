"""The answer to a client that is not to run a job."""

from __future__ import annotations

from dataclasses import dataclass
from datetime import datetime
from typing import Literal

from zkcoord._operations.advice import BlockAdvice


@dataclass(frozen=True, slots=True)
class NoTurn(BlockAdvice):
    """The answer to a client that is not to run a job, which is false. Made by ``once.begin()``.

    Unlike a :class:`Turn`, it cannot be entered: ``with`` raises ``TypeError``, because its block would run the job.

    Attributes:
        why: ``"running"`` if another client runs the job, ``"done"`` if it has been run, ``"paused"``,
            ``"backing_off"`` after a failure, or ``"given_up"`` after the last of its ``attempts``.
        by: The identity of the client that began the last run, or that paused the job.
        since: The time at which it did so, by the servers' clock, in UTC.
        guard: ``None``.
    """

    why: Literal["running", "done", "paused", "backing_off", "given_up"]
    by: str
    since: datetime
    guard: None = None

    @property
    def due(self) -> None:
        """``None``, for code that has not asked whether it has the turn."""
        return None

    def __bool__(self) -> Literal[False]:
        return False
