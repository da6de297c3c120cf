"""Finds the violations in a history. It knows no library, and shares no code with one."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from enum import Enum
from itertools import pairwise

from history import Counter, History, Hold, Observation


class Kind(Enum):
    TWO_HOLDERS = "two holders"
    TWO_HOLDERS_AFTER_PAUSE = "two holders, the first was paused"
    TOKEN = "token did not grow"
    COUNTED_TWICE = "add counted twice"
    LOST = "acknowledged add not counted"
    FAILED_COUNTED = "failed add counted"
    NOT_LINEARIZABLE = "value not linearizable"
    NO_PROGRESS = "no progress after the faults"


@dataclass(frozen=True)
class Violation:
    kind: Kind
    detail: str


@dataclass(frozen=True)
class Pause:
    client: int
    start: int
    end: int


def check_locks(history: History, pauses: list[Pause]) -> Iterator[Violation]:
    """Reports each hold during which another one began, and each token that is not above that of the hold before."""
    holds = sorted(history.holds.values(), key=lambda hold: (hold.lock, hold.start))
    for first, second in pairwise(holds):
        if first.lock != second.lock:
            continue
        if second.start <= first.end:
            kind = Kind.TWO_HOLDERS_AFTER_PAUSE if was_paused(first, pauses) else Kind.TWO_HOLDERS
            yield Violation(kind, f"{(first.end - second.start) / 1e9:.1f} s: {first} and {second}")
        elif second.token <= first.token:
            yield Violation(Kind.TOKEN, f"{first} and then {second}")


def was_paused(hold: Hold, pauses: list[Pause]) -> bool:
    return any(p.client == hold.client and p.start <= hold.end and hold.start <= p.end for p in pauses)


def check_counter(name: str, counter: Counter, final: Observation) -> Iterator[Violation]:
    """Reports each add that the final value counts wrongly, and each value that no order of the adds explains."""
    for add in counter.adds.values():
        times = final.times(add.digit)
        if times > 1:
            yield Violation(Kind.COUNTED_TWICE, f"counter {name}: {add}")
        elif times == 0 and add.outcome == "acknowledged":
            yield Violation(Kind.LOST, f"counter {name}: {add}")
        elif times == 1 and add.outcome == "failed":
            yield Violation(Kind.FAILED_COUNTED, f"counter {name}: {add}")
    values = {seen: seen.digits() for seen in [*counter.observations, final]}
    for seen in values:
        if reason := contradiction(seen, values, counter, final):
            yield Violation(Kind.NOT_LINEARIZABLE, f"counter {name}: {seen} {reason}")


def contradiction(
    seen: Observation, values: dict[Observation, frozenset[int]], counter: Counter, final: Observation
) -> str | None:
    """Returns why a value cannot have been that of the counter at any moment of its call, if that is so."""
    digits = values[seen]
    if any(digit not in counter.adds or counter.adds[digit].start > seen.end for digit in digits):
        return "contains an add that had not begun"
    if seen.digit is not None and seen.digit not in digits:
        return "lacks its own add"
    # The result of an add is the first value that contains it, unless the add counted twice.
    is_first = seen.digit is not None and final.times(seen.digit) == 1
    for other, others in values.items():
        if other.end < seen.start and not others <= digits:
            return f"is older than {other}"
        if other.end <= seen.end and not (others <= digits or digits <= others):
            return f"has the adds in another order than {other}"
        follows = others < digits if is_first else others <= digits
        if other is not seen and other.digit in digits and final.times(other.digit) == 1 and not follows:
            return f"contains the add of {other}, but does not follow it"
    return None


def check_progress(
    history: History, since: int, clients: Iterable[int], locks: Iterable[str]
) -> Iterator[Violation]:
    """Reports each client that has not added since that time, and each lock that was not granted since then."""
    adders = {add.client for add in history.adds() if add.start > since and add.outcome == "acknowledged"}
    granted = {hold.lock for hold in history.holds.values() if hold.start > since}
    yield from (Violation(Kind.NO_PROGRESS, f"client {c} adds nothing") for c in clients if c not in adders)
    yield from (Violation(Kind.NO_PROGRESS, f"nobody gets {lock}") for lock in locks if lock not in granted)
