"""The checker finds planted violations, and accepts correct histories."""

import pytest
from checker import Kind, Pause, check_counter, check_locks, check_progress
from history import History, Observation


def history(*clients: str) -> History:
    """Returns the history of clients whose lines are separated by commas."""
    result = History()
    for client, lines in enumerate(clients):
        result.read(client, lines.replace(",", "\n") + "\n")
    return result


@pytest.mark.parametrize(
    ("first", "second", "pauses", "expected"),
    [
        ("held a 1 10 10, held a 1 10 19", "held a 2 20 30", [], []),
        ("held a 2 10 25", "held b 1 20 30", [], []),
        ("held a 1 10 10, held a 1 10 21", "held a 2 20 30", [], [Kind.TWO_HOLDERS]),
        ("held a 1 10 50", "held a 2 20 21, held a 3 30 31", [], [Kind.TWO_HOLDERS]),
        ("held a 1 10 21", "held a 2 20 30", [Pause(1, 11, 19), Pause(0, 1, 9)], [Kind.TWO_HOLDERS]),
        ("held a 1 10 21", "held a 2 20 30", [Pause(0, 11, 21)], [Kind.TWO_HOLDERS_AFTER_PAUSE]),
        ("held a 2 10 19", "held a 2 20 30", [], [Kind.TOKEN]),
        ("held a 2 10 19", "held a 1 20 30", [], [Kind.TOKEN]),
    ],
)
def test_locks(first: str, second: str, pauses: list[Pause], expected: list[Kind]) -> None:
    assert [violation.kind for violation in check_locks(history(first, second), pauses)] == expected


# The first client adds 1, which has the digit 0, and the second adds 8, which has the digit 1.
ADDED = "adding c 0 10, added c 0 1 20"


@pytest.mark.parametrize(
    ("first", "second", "final", "expected"),
    [
        (ADDED, "read c 0 15 25, adding c 1 30, added c 1 9 40, read c 9 41 42", 9, set()),
        ("adding c 0 10, added c 0 9 20", "adding c 1 15, added c 1 8 40", 9, set()),
        # An add without an answer may count at any later time, or never.
        ("adding c 0 10", "read c 0 20 30, read c 1 40 50", 1, set()),
        ("adding c 0 10", "adding c 1 10, failed c 1", 0, set()),
        ("adding c 0 10, added c 0 10 20", "adding c 1 11, added c 1 9 15", 10, {Kind.COUNTED_TWICE}),
        ("adding c 0 10", "read c 0 1 2", 4, {Kind.COUNTED_TWICE}),
        (ADDED, "read c 0 1 2", 0, {Kind.LOST, Kind.NOT_LINEARIZABLE}),
        ("adding c 0 10, failed c 0", "read c 0 1 2", 1, {Kind.FAILED_COUNTED}),
        # Older than an add, older than a read, ahead of its time, and invented.
        (ADDED, "read c 0 21 22", 1, {Kind.NOT_LINEARIZABLE}),
        ("adding c 0 10", "read c 1 11 12, read c 0 13 14", 1, {Kind.NOT_LINEARIZABLE}),
        (ADDED, "read c 1 1 9", 1, {Kind.NOT_LINEARIZABLE}),
        (ADDED, "read c 1 21 22", 9, {Kind.NOT_LINEARIZABLE}),
        # Both adds claim to be the first, both the second, and one is missing from its own result.
        (ADDED, "adding c 1 10, added c 1 8 21", 9, {Kind.NOT_LINEARIZABLE}),
        ("adding c 0 10, added c 0 9 20", "adding c 1 10, added c 1 9 21", 9, {Kind.NOT_LINEARIZABLE}),
        ("adding c 0 10, added c 0 0 20", "read c 0 1 2", 1, {Kind.NOT_LINEARIZABLE}),
    ],
)
def test_counters(first: str, second: str, final: int, expected: set[Kind]) -> None:
    violations = check_counter("c", history(first, second).counter("c"), Observation(final, 100, 100))
    assert {violation.kind for violation in violations} == expected


def test_progress_needs_an_add_of_each_client_and_a_grant_of_each_lock() -> None:
    both = history(f"{ADDED}, held a 1 10 20", "adding c 1 10, failed c 1, held b 1 4 20")
    details = [violation.detail for violation in check_progress(both, 9, [0, 1], ["a", "b"])]
    assert details == ["client 1 adds nothing", "nobody gets b"]


def test_the_incomplete_line_of_a_running_client_is_left_out() -> None:
    partial = History()
    partial.read(0, "held a 1 10 20\nheld a 1 10 3")
    assert [hold.end for hold in partial.holds.values()] == [20]
