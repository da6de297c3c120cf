"""Finds the locks whose holders wait for each other."""

from __future__ import annotations

from collections.abc import Collection

from zkcoord.cli.why.search import Holder, Lock


def on_cycles(locks: dict[str, Lock], links: Collection[str]) -> list[str]:
    """Returns the paths that cannot become free, because they wait for themselves by these kinds of links.

    One blocked holder blocks a lock. A semaphore is blocked only if all its holders are.
    """
    awaited = {
        path: [_awaited(locks, holder, links) for holder in lock.holders] for path, lock in locks.items()
    }
    blocked = {path for path, holders in awaited.items() if holders}

    def is_blocked(path: str) -> bool:
        return (all if locks[path].is_semaphore else any)(paths & blocked for paths in awaited[path])

    while free := {path for path in blocked if not is_blocked(path)}:
        blocked -= free

    def reaches_itself(start: str) -> bool:
        reached: set[str] = set()
        front = {start}
        while front := {it for path in front for paths in awaited[path] for it in paths & blocked} - reached:
            reached |= front
        return start in reached

    return sorted(filter(reaches_itself, blocked))


def _awaited(locks: dict[str, Lock], holder: Holder, links: Collection[str]) -> set[str]:
    """Returns the paths that a holder has been waiting for since before the search."""
    holds = holder.answer.holds if holder.answer else []
    return {
        wait.path
        for hold in holds
        for wait in hold.waits
        # The answers come at different times, so only what is older than the search was true all at once.
        if wait.link in links
        and min(hold.age, wait.age) > holder.answered_after
        and _has_session(locks.get(wait.path), wait.session_id)
    }


def _has_session(lock: Lock | None, session_id: int) -> bool:
    """Returns whether the session is in the queue. If not, its call waits for the same path on other servers."""
    contenders = [*(each.contender for each in lock.holders), *lock.waiters] if lock else []
    return any(each.session_id == session_id for each in contenders)
