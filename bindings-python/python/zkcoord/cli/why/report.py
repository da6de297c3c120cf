"""Shows what the search has found, as text and as JSON."""

from __future__ import annotations

import shlex
from dataclasses import dataclass

from zkcoord.cli import queues
from zkcoord.cli.console import printable, seconds
from zkcoord.cli.why.answer import Hold, Wait
from zkcoord.cli.why.cycles import on_cycles
from zkcoord.cli.why.search import Holder, Lock

_FREE = "nobody holds it; `zkcoord ls -r /` lists the locks that are held"
_STATES = {
    "dropped": "guard dropped",
    "lost": "lost, not released",
    "closed": "client closed, guard not released",
    "granted": "granted, caller not resumed",
    "acquiring": "held by a multi-mutex that waits",
}


@dataclass
class Report:
    """The locks by their absolute paths, which are shown relative to the chroot of the command."""

    locks: dict[str, Lock]
    chroot: str

    def __post_init__(self) -> None:
        self._deadlock = on_cycles(self.locks, {"sure"})
        self._cycle = [
            path for path in on_cycles(self.locks, {"sure", "likely"}) if path not in self._deadlock
        ]

    def as_text(self) -> str:
        """Returns the report for a terminal. What the holders have written is escaped."""
        lines = [line for path, lock in self.locks.items() for line in self._lock_lines(path, lock)]
        if self._deadlock:
            lines.append(self._verdict("deadlock", self._deadlock, ""))
        if self._cycle:
            unless = "unless a guard was passed on, or one of these calls is not awaited"
            lines.append(self._verdict("cycle", self._cycle, f"; it is stuck, {unless}"))
        return "\n".join(map(printable, lines))

    def as_json(self) -> dict[str, object]:
        """Returns the report for ``--json``, whose paths all include the chroot."""
        locks = [
            {
                "path": path,
                "problem": lock.problem,
                "waiters": len(lock.waiters),
                "held_below": lock.held_below,
                "holders": list(map(_holder_json, lock.holders)),
            }
            for path, lock in self.locks.items()
        ]
        return {"locks": locks, "deadlock": self._deadlock, "cycle": self._cycle}

    def _verdict(self, name: str, paths: list[str], caveat: str) -> str:
        return f"{name}: {', '.join(map(self._shown, paths))}{caveat}{self._first_timeout(paths)}"

    def _first_timeout(self, paths: list[str]) -> str:
        answers = [holder.answer for path in paths for holder in self.locks[path].holders]
        waits = [wait for answer in answers if answer for hold in answer.holds for wait in hold.waits]
        left = [wait.time_left for wait in waits if wait.path in paths and wait.time_left is not None]
        return f"; one of these calls times out in {seconds(min(left))}, which may end it" if left else ""

    def _shown(self, path: str) -> str:
        is_inside = f"{path}/".startswith(f"{self.chroot}/")
        return (path.removeprefix(self.chroot) or "/") if is_inside else f"{path} (outside the chroot)"

    def _summary(self, path: str, lock: Lock) -> str:
        if lock.held_below:
            listing = f"zkcoord ls -r {shlex.quote(self._shown(path))}"
            return f"{lock.held_below} held below it, and nobody waits; `{listing}` lists them"
        return lock.problem or (f"{len(lock.waiters)} waiting" if lock.holders else _FREE)

    def _lock_lines(self, path: str, lock: Lock) -> list[str]:
        lines = [f"{self._shown(path)}: {self._summary(path, lock)}"]
        for holder in lock.holders:
            identity, answer = holder.contender.identity, holder.answer
            for hold in answer.holds if answer else []:
                age = f"granted {seconds(hold.age)} ago"
                lines.append(f"  {identity}  {_STATES.get(hold.state, hold.state)}, {age}, {hold.runner}")
                lines.append(f"    acquired at {hold.site or 'an unknown line'}")
                lines.extend(map(self._wait_line, hold.waits))
            if not answer or not answer.holds:
                fields = queues.as_json(holder.contender)
                queued = holder.contender.waiting_since.astimezone().strftime("%Y-%m-%d %H:%M:%S")
                lines.append(f"  {identity}  queued at {queued}, session {fields['session_id']}")
                lines.append(
                    f"    {holder.problem or 'it has no guard: the lock lingers, or is being released'}"
                )
            elif answer.is_truncated:
                lines.append("    and more, for which its answer had no room")
        return lines

    def _wait_line(self, wait: Wait) -> str:
        site = f" at {wait.site.partition(' < ')[0]}" if wait.site else ""
        timeout = "" if wait.time_left is None else f", times out in {seconds(wait.time_left)}"
        return f"    waits {seconds(wait.age)} for {self._shown(wait.path)}{site}{timeout}"


def _holder_json(holder: Holder) -> dict[str, object]:
    answer = holder.answer
    return {
        **queues.as_json(holder.contender),
        "problem": holder.problem,
        "holds": list(map(_hold_json, answer.holds if answer else [])),
        "truncated": bool(answer and answer.is_truncated),
    }


def _hold_json(hold: Hold) -> dict[str, object]:
    waits = [
        {
            "path": wait.path,
            "link": wait.link,
            "age": wait.age,
            "time_left": wait.time_left,
            "site": wait.site,
        }
        for wait in hold.waits
    ]
    return {"state": hold.state, "age": hold.age, "runner": hold.runner, "site": hold.site, "waits": waits}
