"""Tells a command's daemons from the orphans that Ctrl-C has just made.

A key reaches the command before we hear of it. If it ends a parent, we adopt that parent's child in another session,
and the child then looks like a daemon. Only the time of the adoption differs, and an adoption causes no signal.

1. While the command shares a terminal with us, we keep listing our children whose session has no other parent.
2. A moment after a list has changed, we ask the signal monitor. If it answers before it reports a key, the list is
   older than any key, and shows only daemons.
3. After a key, the sessions that are new to the list count as the command's work. A session whose leader has another
   parent goes with that parent, which may be a daemon such as tmux.
"""

from __future__ import annotations

import math
import os
import time

from zkcoord.cli.descendants import children_of, session_of
from zkcoord.cli.signal_monitor import SignalMonitor

# The seconds between two lists.
POLL = 0.05
# The moment of step 2, in seconds. sudo reads the key itself, and tells of it only by its end, just after its child's.
_DELAY = 0.1


class Adoptions:
    """The children of this process. Make it just before the command starts."""

    def __init__(self, monitor: SignalMonitor) -> None:
        self._monitor = monitor
        self._daemons = _detached_children()
        self._unconfirmed: dict[int, int] | None = None
        self._ask_at = math.inf

    def update(self, *, has_answered: bool) -> None:
        """Performs steps 1 and 2. Call it after handling the keys that the monitor has reported."""
        if has_answered and self._unconfirmed is not None:
            self._daemons, self._unconfirmed = self._unconfirmed, None
        if self._unconfirmed is None and (found := _detached_children()) != self._daemons:
            self._unconfirmed, self._ask_at = found, time.monotonic() + _DELAY
        if time.monotonic() >= self._ask_at:
            self._ask_at = math.inf
            self._monitor.request_answer()

    def new_sessions(self) -> set[int]:
        """Returns the sessions of step 3."""
        return {
            session
            for child, session in _detached_children().items()
            # A daemon may leave us orphans too.
            if child not in self._daemons and (child == session or session not in self._daemons.values())
        }


def _detached_children() -> dict[int, int]:
    """Returns our children in other sessions whose leader is gone or is our child too, each with its session."""
    children = {child: session_of(child) for child in children_of(os.getpid())}
    return {
        child: session
        for child, session in children.items()
        if session and session != os.getsid(0) and (session in children or session_of(session) is None)
    }
