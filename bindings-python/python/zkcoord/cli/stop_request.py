"""A request to stop a command, which reaches each of its processes at most once.

A service stops its own workers, in its own order, and many programs abort at a second signal.

1. SIGTERM goes to the command alone. SIGINT and SIGQUIT go to its group, as they do from a terminal.
2. A shell passes no signal on, and runs no trap until its current step has ended. So its children get the signal too.
3. Once the command has ended, each remaining process gets the signal when its parent is gone. If the command is a
   shell, that applies at once, because its trap may be waiting for an orphan, or for the end of its output.
4. What a process starts after it has got the signal is its cleanup, and does not get it.

Steps 2 and 3 need Linux's ``/proc``. Without that, SIGTERM goes to the group too.
"""

from __future__ import annotations

import os
import signal
from contextlib import suppress

from zkcoord.cli.descendants import Process, children_of, has_own_proc, send, session_of
from zkcoord.cli.process_group import ProcessGroup

_SHELLS = {"ash", "bash", "csh", "dash", "fish", "ksh", "ksh93", "mksh", "rbash", "sh", "tcsh", "yash", "zsh"}


class StopRequest:
    """Performs steps 1 and 2.

    Args:
        group: The command's group.
        number: The signal.
        is_key: ``True`` if the terminal has already performed step 1.
    """

    def __init__(self, group: ProcessGroup, number: int, *, is_key: bool = False) -> None:
        self._group = group
        self._others = group.others
        self._number = number
        self._is_for_shell = group.code is None and _is_shell(group.id)
        found = self._others.find(is_stop=not is_key)
        # The ids of the processes that belong to no cleanup, and of those among them that have got the signal.
        self._work = {each.id for each in found}
        self._reached: set[int] = set()
        self._shells = set(filter(_is_shell, self._work))
        if number == signal.SIGTERM and has_own_proc():
            receivers = [group.id] if group.code is None else []
        else:
            self._reached = {each.id for each in found if each.group == self._others.group}
            receivers = [each.id for each in found if each.parent in self._reached & self._shells]
            if not is_key:
                group.signal(number)
        self._send(receivers, found)

    def reach_orphans(self) -> None:
        """Performs step 3 for the processes whose parent is gone by now."""
        may_reach = self._is_for_shell or self._group.code is not None
        if may_reach and self._work - self._reached and self._new_orphans(before := self._others.find()):
            found = self._others.find(is_stop=True)
            orphans = self._new_orphans(found)
            # A cleanup may be starting a daemon just now.
            new_sessions = {each.session for each in found} - {each.session for each in before}
            self._others.forget_sessions(new_sessions - self._work)
            self._send(orphans, found)

    def _new_orphans(self, found: list[Process]) -> list[int]:
        """Performs step 4, and returns the orphans that are still to get the signal."""
        ids = {each.id for each in found}
        orphans = {each.id for each in found if each.parent not in ids}
        # A shell that another process has signalled, as sudo does, may have started a step that no search saw.
        if (self._shells & self._work) - self._reached - ids:
            self._work |= orphans
        for each in sorted(found, key=lambda each: each.start_time):
            if each.parent in self._work and each.parent not in self._reached:
                self._work.add(each.id)
        self._work &= ids
        self._reached &= ids
        return sorted((orphans & self._work) - self._reached)

    def _send(self, receivers: list[int], found: list[Process]) -> None:
        """Performs step 2. A shell precedes its children, because it would otherwise go on to its next step."""
        for process in receivers:
            if process in self._reached:
                continue
            is_shell, session = _is_shell(process), session_of(process)
            children = {each.id for each in found if each.parent == process}
            # Look again at the last moment, because a child that is newer than the search is no cleanup either.
            children.update(child for child in children_of(process) if session_of(child) == session)
            send(process, self._number)
            self._reached.add(process)
            self._work |= children
            if is_shell:
                self._send(sorted(children), found)


def _is_shell(process: int) -> bool:
    # By the first argument, because the executable may be BusyBox, and is hidden if it runs as another user.
    with suppress(OSError), open(f"/proc/{process}/cmdline", "rb") as arguments:
        words = [os.path.basename(os.fsdecode(word)) for word in arguments.read().split(b"\0", 2)[:2]]
        # That of a login shell starts with a hyphen.
        return words[-1 if words[0] == "busybox" else 0].removeprefix("-") in _SHELLS
    return False
