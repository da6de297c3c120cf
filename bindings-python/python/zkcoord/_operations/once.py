"""The shared code of the jobs that run once."""

from __future__ import annotations

from datetime import timedelta

from zkcoord import _arguments, _zkcoord
from zkcoord._operations.owner import enclosing_functions
from zkcoord._operations.recipe import Recipe
from zkcoord.job_status import JobStatus


class OnceOperations(Recipe[_zkcoord.Once]):
    """The operations of a job that runs once."""

    def _begin(self, timeout: float | timedelta | None) -> _zkcoord.Op[_zkcoord.OnceRun | _zkcoord._NoTurn]:
        return self._native.begin(_arguments.timeout(timeout), enclosing_functions.get())

    def _status(self, timeout: float | timedelta | None) -> _zkcoord.Op[JobStatus]:
        return self._native.status(_arguments.timeout(timeout)).then(lambda fields: JobStatus(*fields))

    def _forget(self, timeout: float | timedelta | None) -> _zkcoord.Op[None]:
        return self._native.forget(_arguments.timeout(timeout))
