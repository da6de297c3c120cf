"""The clients whose metrics one registry of Prometheus or one provider of OpenTelemetry gets."""

from __future__ import annotations

import dataclasses
from collections.abc import Iterable

from zkcoord import _arguments
from zkcoord._operations.client import ClientOperations
from zkcoord.errors import ForkedError
from zkcoord.metrics import Metric, Metrics, Series


class Clients:
    """Clients whose figures are added up: a registry or a provider takes each metric only once.

    It has no lock, which a child of ``fork()`` might inherit locked.
    """

    def __init__(self) -> None:
        self._clients: dict[ClientOperations, None] = {}

    def add(self, client: object) -> None:
        """Adds a client, unless it is there."""
        if not isinstance(client, ClientOperations):
            raise _arguments.invalid("client", client, "must be a client of zkcoord", "type")
        client.metrics()  # refuses the client of a parent process
        self._clients[client] = None

    def remove(self, client: ClientOperations) -> None:
        """Removes a client, if it is there."""
        self._clients.pop(client, None)

    def read(self) -> dict[ClientOperations, Metrics]:
        """Returns the figures of each. Leaves out those of a parent process, which reports them itself."""
        figures: dict[ClientOperations, Metrics] = {}
        for client in list(self._clients):
            try:
                figures[client] = client.metrics()
            except ForkedError:
                self.remove(client)
        return figures

    def total(self) -> list[Metric]:
        """Returns the sums over all of them."""
        by_metric = zip(*(figures.metrics for figures in self.read().values()), strict=True)
        return [
            dataclasses.replace(same[0], series=_added(series for metric in same for series in metric.series))
            for same in by_metric
        ]


def _added(all_series: Iterable[Series]) -> tuple[Series, ...]:
    by_labels: dict[tuple[str, ...], Series] = {}
    for series in all_series:
        key = tuple(series.labels.values())
        if (other := by_labels.get(key)) is not None:
            pairs = zip(series.buckets, other.buckets, strict=True)
            buckets = tuple((bound, count + more) for (bound, count), (_, more) in pairs)
            series = Series(series.labels, series.value + other.value, series.sum + other.sum, buckets)
        by_labels[key] = series
    return tuple(by_labels.values())
