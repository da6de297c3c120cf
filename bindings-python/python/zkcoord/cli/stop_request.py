"""A request to stop a command, which reaches each of its processes at most once.

A service stops its own workers, in its own order, and many programs abort at a second signal.

1. SIGTERM goes to the command alone. SIGINT and SIGQUIT go to its group, as they do from a terminal.
2. A shell passes no signal on, and runs no trap until its current step has ended. So its children get the signal too.
3. Once the command has ended, each remaining process gets the signal when its parent is gone.

Steps 2 and 3 need Linux's ``/proc``. Without that, SIGTERM goes to the group too.
"""

from __future__ import annotations

import os
import signal
from contextlib import suppress

from zkcoord.cli.descendants import Process, has_own_proc, send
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
        self._others = group.others
        self._number = number
        self._reached: set[tuple[int, int]] = set()
        found = self._others.find(is_stop=not is_key)
        if number == signal.SIGTERM and has_own_proc():
            first = [each for each in found if each.id == group.id and group.code is None]
            send_to_first = group.signal_leader
        else:
            first = [each for each in found if each.group == self._others.group]
            send_to_first = group.signal
        children = _children_of_shells(first, found)
        if not is_key:
            send_to_first(number)
        self._reached.update(each.identity for each in first)
        self._send(children)

    def reach_orphans(self) -> None:
        """Performs step 3 for the processes whose parent is gone by now."""
        if self._new_orphans(self._others.find()):
            found = self._others.find(is_stop=True)
            orphans = self._new_orphans(found)
            self._send(orphans + _children_of_shells(orphans, found))

    def _new_orphans(self, found: list[Process]) -> list[Process]:
        ids = {each.id for each in found}
        return [each for each in found if each.parent not in ids and each.identity not in self._reached]

    def _send(self, receivers: list[Process]) -> None:
        for each in receivers:
            if each.identity not in self._reached:
                self._reached.add(each.identity)
                send(each.id, self._number)


def _children_of_shells(receivers: list[Process], found: list[Process]) -> list[Process]:
    """Returns the processes that step 2 adds to the receivers. Call it while these still live.

    A shell precedes its children, because it would otherwise go on to its next step.
    """
    chain = list(receivers)
    seen = {each.id for each in chain}
    for parent in chain:
        if _is_shell(parent.id):
            children = [each for each in found if each.parent == parent.id and each.id not in seen]
            seen.update(each.id for each in children)
            chain.extend(children)
    return chain[len(receivers) :]


def _is_shell(process: int) -> bool:
    # By the first argument, because the executable may be BusyBox, and is hidden if it runs as another user.
    with suppress(OSError), open(f"/proc/{process}/cmdline", "rb") as arguments:
        words = [os.path.basename(os.fsdecode(word)) for word in arguments.read().split(b"\0", 2)[:2]]
        # That of a login shell starts with a hyphen.
        return words[-1 if words[0] == "busybox" else 0].removeprefix("-") in _SHELLS
    return False
