"""The counts of a sweep."""

from __future__ import annotations

from dataclasses import dataclass


@dataclass(frozen=True, slots=True)
class SweepReport:
    """The counts of what ``client.sweep(path)`` has deleted, or in a dry run would delete.

    Attributes:
        dry_run: ``True`` if nothing was really deleted.
        examined: The number of nodes that were read.
        deleted: The sum of the counts by kind.
        rate_limiters: The number of rate limiters of which no permit counted any more.
        window_counters: The number of window counters of which no event counted any more.
        miss_keys: The number of keys of miss guards that were neither held absent nor in use.
        once_keys: The number of keys of jobs.
        records: The number of records that clients which are gone have left.
        stripes: The number of stripes that were merged into their striped counters.
        directories: The number of empty directories.
        refused: The number of nodes that were left out because of an operator's ACL or a refused request.
    """

    dry_run: bool
    examined: int
    deleted: int
    rate_limiters: int
    window_counters: int
    miss_keys: int
    once_keys: int
    records: int
    stripes: int
    directories: int
    refused: int
