"""The figures of ``zkcoord metrics``, and Prometheus's text format. docs/metrics.md lists them."""

from __future__ import annotations

from collections.abc import Mapping
from enum import Enum
from typing import NamedTuple


class Gauge(Enum):
    """A figure: its name for Prometheus, and its help."""

    UP = "zkcoord_up", "1 if the servers could be read, otherwise 0."
    DURATION = "zkcoord_scan_duration_seconds", "The time that reading all paths took."
    OBJECTS = "zkcoord_scan_objects", "The objects at and below a path that was given."
    OMITTED = "zkcoord_scan_omitted_objects", "The objects beyond --max-objects."
    UNREADABLE = "zkcoord_scan_unreadable_objects", "The objects that could not be read completely."
    HOLDERS = "zkcoord_object_holders", "The holders, or the held permits of a semaphore."
    WAITERS = "zkcoord_object_waiters", "The callers that wait."
    HOLDER_AGE = "zkcoord_object_holder_age_seconds", "The time since the first holder began to wait."
    HOLDER_TIME = "zkcoord_object_holder_timestamp_seconds", "The time at which the first holder queued."
    NUMBERS_USED = "zkcoord_object_sequence_numbers_used", "The used sequence numbers, of 2147483647."
    OVERDUE = "zkcoord_object_overdue", "1 if a job is overdue, otherwise 0."
    PAUSED = "zkcoord_object_paused", "1 if a job is paused, otherwise 0."
    GIVEN_UP = "zkcoord_object_given_up", "1 if all attempts of a job have failed, otherwise 0."
    LAST_SUCCESS = "zkcoord_object_last_success_timestamp_seconds", "The end of the last successful run."
    MEMBERS = "zkcoord_object_members", "The members of a group, or the workers of shards."
    VALUE = "zkcoord_object_value", "The value of a counter, or the sum of a striped counter."

    def __init__(self, metric: str, meaning: str) -> None:
        self.metric: str = metric
        self.meaning: str = meaning


class Sample(NamedTuple):
    """The value of one series."""

    gauge: Gauge
    labels: Mapping[str, str]
    value: float


# All that is reported without the servers: old figures would pass for present ones.
DOWN = [Sample(Gauge.UP, {}, 0)]

_ESCAPES = str.maketrans({"\\": r"\\", '"': r"\"", "\n": r"\n"})


def as_text(samples: list[Sample]) -> str:
    """Returns the samples in Prometheus's text format, in which those of one gauge stand together."""
    lines = []
    for gauge in Gauge:
        if own := [_line(sample) for sample in samples if sample.gauge is gauge]:
            lines += [f"# HELP {gauge.metric} {gauge.meaning}", f"# TYPE {gauge.metric} gauge", *own]
    return "\n".join(lines) + "\n"


def as_json(sample: Sample) -> dict[str, object]:
    """Returns a sample for ``--json``."""
    return {"name": sample.gauge.metric, "labels": sample.labels, "value": sample.value}


def _line(sample: Sample) -> str:
    labels = ",".join(f'{name}="{text.translate(_ESCAPES)}"' for name, text in sample.labels.items())
    return f"{sample.gauge.metric}{f'{{{labels}}}' if labels else ''} {sample.value}"
