"""The history of one library's clients, read from the lines that they print. README.md lists the lines."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import Literal


@dataclass
class Hold:
    """The time from the first to the last check at which a client believed that it held a lock."""

    client: int
    lock: str
    token: int
    start: int
    end: int


@dataclass
class Add:
    """An add of ``8 ** digit``. No other add to its counter has that digit."""

    client: int
    digit: int
    start: int
    outcome: Literal["acknowledged", "failed", "unknown"] = "unknown"


@dataclass(frozen=True)
class Observation:
    """The value that a read returned, or the add with this digit."""

    value: int
    start: int
    end: int
    digit: int | None = None

    def times(self, digit: int) -> int:
        """Returns how often the value contains the add with this digit."""
        return self.value >> 3 * digit & 7

    def digits(self) -> frozenset[int]:
        """Returns the digits of the adds that the value contains."""
        return frozenset(digit for digit in range(22) if self.times(digit))


@dataclass
class Counter:
    adds: dict[int, Add] = field(default_factory=dict)
    observations: list[Observation] = field(default_factory=list)


@dataclass
class History:
    holds: dict[tuple[int, str, int], Hold] = field(default_factory=dict)
    counters: dict[str, Counter] = field(default_factory=dict)

    def read(self, client: int, text: str) -> None:
        """Adds the lines of a client, except a last one that is incomplete."""
        for line in text.split("\n")[:-1]:
            event, name, *words = line.split()
            match event, [int(word) for word in words]:
                case "held", [token, start, now]:
                    self.holds[client, name, start] = Hold(client, name, token, start, now)
                case "adding", [digit, start]:
                    self.counter(name).adds[digit] = Add(client, digit, start)
                case "added", [digit, value, end]:
                    add = self.counter(name).adds[digit]
                    add.outcome = "acknowledged"
                    self.counter(name).observations.append(Observation(value, add.start, end, digit))
                case "failed", [digit]:
                    self.counter(name).adds[digit].outcome = "failed"
                case "read", [value, start, end]:
                    self.counter(name).observations.append(Observation(value, start, end))
                case _:
                    raise ValueError(f"client {client} printed an unknown line: {line!r}")

    def counter(self, name: str) -> Counter:
        return self.counters.setdefault(name, Counter())

    def adds(self) -> list[Add]:
        return [add for counter in self.counters.values() for add in counter.adds.values()]
