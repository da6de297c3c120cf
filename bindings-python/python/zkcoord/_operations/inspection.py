"""The shared code of the locks whose queue can be read."""

from __future__ import annotations

from datetime import timedelta

from zkcoord import _arguments, _zkcoord
from zkcoord.contender import Contender, Queue


def inspect(
    native: _zkcoord.Mutex | _zkcoord.ReentrantMutex | _zkcoord.Semaphore, timeout: float | timedelta | None
) -> _zkcoord.Op[Queue]:
    """Returns the operation that reads the holders and waiters."""
    return native.inspect(_arguments.timeout(timeout)).then(_queue)


def _queue(found: tuple[list[_zkcoord._Contender], list[str]]) -> Queue:
    contenders, warnings = found
    return Queue((Contender(*contender) for contender in contenders), warnings)
