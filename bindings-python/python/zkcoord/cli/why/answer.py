"""Parses a holder's answer, whose format is in ZNODES.md. Another program has written it, so nothing is trusted."""

from __future__ import annotations

import re
from dataclasses import dataclass, field

_MAX_BYTES = 16 * 1024
_HEADER = re.compile(r"zkcoord-why ([0-9]{1,9})")
_HOLD = re.compile(r"hold\t([a-z]+)\t([0-9]{1,15})\t([^\t]*)\t([^\t]*)")
_WAIT = re.compile(r"wait\t(sure|likely)\t([0-9]{1,15})\t([0-9]{0,15})\t(-?[0-9]{1,19})\t(/[^\t]+)\t([^\t]*)")


class BadAnswer(Exception):
    """The answer is missing or cannot be used. The message says why."""


@dataclass
class Wait:
    """A call that the code under a hold is waiting for. Times are in seconds, and the path includes the chroot."""

    link: str
    age: float
    time_left: float | None
    session_id: int
    path: str
    site: str


@dataclass
class Hold:
    """One guard of a node. ``runner`` is its thread or task, and ``site`` the place of its acquire, or empty."""

    state: str
    age: float
    runner: str
    site: str
    waits: list[Wait] = field(default_factory=list[Wait])


@dataclass
class Answer:
    """The holds of one node."""

    holds: list[Hold]
    is_truncated: bool


def parse(data: bytes) -> Answer:
    """Returns the answer in ``data``.

    Raises:
        BadAnswer: It is too long, damaged, or of a newer version.
    """
    header, *lines = data.decode(errors="replace").removesuffix("\n").split("\n")
    version = _HEADER.fullmatch(header)
    if version and int(version[1]) > 1:
        raise BadAnswer(f"its answer has the format {version[1]}; upgrade this zkcoord")
    if len(data) > _MAX_BYTES:
        raise BadAnswer(f"its answer has {len(data)} bytes, more than the {_MAX_BYTES} that zkcoord writes")
    if not version:
        raise BadAnswer("its answer is damaged in line 1")
    answer = Answer([], is_truncated=False)
    for number, line in enumerate(lines, 2):
        if found := _HOLD.fullmatch(line):
            answer.holds.append(Hold(found[1], int(found[2]) / 1000, found[3], found[4]))
        elif (found := _WAIT.fullmatch(line)) and answer.holds:
            time_left = int(found[3]) / 1000 if found[3] else None
            wait = Wait(found[1], int(found[2]) / 1000, time_left, int(found[4]), found[5], found[6])
            answer.holds[-1].waits.append(wait)
        elif line == "truncated":
            answer.is_truncated = True
        else:
            raise BadAnswer(f"its answer is damaged in line {number}")
    return answer
