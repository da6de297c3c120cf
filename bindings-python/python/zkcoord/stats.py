"""Statistics of waits and holds, and the probability that the next wait succeeds in time."""

from __future__ import annotations

from dataclasses import dataclass, fields
from datetime import timedelta
from typing import Self

from zkcoord import _arguments, _zkcoord


@dataclass(frozen=True, slots=True)
class HoldStats:
    """Statistics of the holds of one lock object, in seconds. Only holds that ended with a release count.

    Mean, deviation and quantiles are those of the latest 1,024 holds.

    Attributes:
        count: The number of holds.
        mean: The mean.
        stddev: The standard deviation.
        p50: The median.
        p99: The 99th percentile.
    """

    count: int
    mean: float
    stddev: float
    p50: float
    p99: float


class _Estimated:
    """A slot that is not a field, so that ``asdict()`` and ``astuple()`` return only the public figures."""

    # The mean and the deviation of all waits, of which those that timed out would have taken longer than their budgets.
    __slots__ = ("_estimate",)

    def _with_estimate(self, estimate: tuple[float, float]) -> Self:
        object.__setattr__(self, "_estimate", estimate)
        return self


@dataclass(frozen=True, slots=True)
class WaitStats(_Estimated):
    """Statistics of the successful waits of one lock, counter or limiter object, in seconds. Made by its ``stats()``.

    Mean, deviation and quantiles are those of the successful among the latest 1,024 waits.

    Attributes:
        count: The number of successful waits.
        timeouts: The number of waits that ended with :class:`~zkcoord.AcquireTimeout`.
        mean: The mean.
        stddev: The standard deviation.
        p50: The median.
        p99: The 99th percentile.
        holds: The holds of locks acquired by waiting or by trying. All zero for objects that hold nothing.
    """

    count: int
    timeouts: int
    mean: float
    stddev: float
    p50: float
    p99: float
    holds: HoldStats = HoldStats(0, 0.0, 0.0, 0.0, 0.0)

    def success_probability(self, budget_seconds: float | timedelta) -> float:
        """Returns the probability, from 0 to 1, that a wait succeeds within a time. NaN before the second wait.

        It is an estimate: after n waits its error is about 0.45 / √n, and it cannot reflect later changes. Waits that
        timed out count as longer than their timeouts.

        Args:
            budget_seconds: The time in seconds.

        Raises:
            InvalidArgument: ``budget_seconds`` is not a number of at least 0.

        Example::

            if mutex.stats().success_probability(0.5) < 0.1:
                raise Busy("not now")  # rather than queue in vain
        """
        budget = _arguments.seconds("budget_seconds", budget_seconds)
        mean, stddev = self._mean_and_stddev()
        return _zkcoord.success_probability(self.count + self.timeouts, mean, stddev, budget)

    def _mean_and_stddev(self) -> tuple[float, float]:
        return getattr(self, "_estimate", None) or (self.mean, self.stddev)

    def __getstate__(self) -> dict[str, object]:
        # Copies keep the estimate, which the state of a dataclass would leave out.
        state = {it.name: getattr(self, it.name) for it in fields(self)}
        return {**state, "_estimate": self._mean_and_stddev()}

    def __setstate__(self, state: dict[str, object]) -> None:
        for name, value in state.items():
            object.__setattr__(self, name, value)
