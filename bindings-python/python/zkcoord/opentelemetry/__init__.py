"""The metrics of clients, and a span for each acquire, for ``opentelemetry-api``, which must be installed.

::

    import zkcoord.opentelemetry

    zkcoord.opentelemetry.instrument(client)

A collection spends at most a quarter of its timeout on recording durations, and defers the rest.
"""

from __future__ import annotations

from collections.abc import Callable
from functools import partial

from opentelemetry import metrics, trace

import zkcoord
import zkcoord.aio
from zkcoord import _arguments
from zkcoord.opentelemetry._instruments import Instruments
from zkcoord.opentelemetry._span import acquire_span

__all__ = ["instrument"]

# By provider. The global one is None, because it is another object once it has been set.
_by_provider: dict[metrics.MeterProvider | None, Instruments] = {}


def instrument(
    client: zkcoord.Client | zkcoord.aio.Client,
    *,
    meter_provider: metrics.MeterProvider | None = None,
    tracer_provider: trace.TracerProvider | None = None,
) -> Callable[[], None]:
    """Reports the metrics of the client at each collection, and makes a span for each acquire of one of its locks.

    The figures of several clients are added up. A child of ``fork()`` reports only the clients that it has made.

    OpenTelemetry cannot import a histogram, so each duration is recorded separately, and the minimum and maximum
    are estimates. A span has the attributes ``zkcoord.kind``, ``zkcoord.name``, ``zkcoord.result``,
    ``zkcoord.path``, ``zkcoord.token`` and ``zkcoord.position``, which is the position in the queue.

    Args:
        client: A client for threads or for asyncio.
        meter_provider: ``None``: the global one, also if it is set later.
        tracer_provider: ``None``: the global one, also if it is set later.

    Returns:
        A function that ends both.

    Raises:
        InvalidArgument: An argument is invalid.
        ForkedError: This process is a child of the one that connected.
    """
    for name, provider, method in (
        ("meter", meter_provider, "get_meter"),
        ("tracer", tracer_provider, "get_tracer"),
    ):
        if provider is not None and not callable(getattr(provider, method, None)):
            raise _arguments.invalid(f"{name}_provider", provider, f"must have the method {method}", "type")
    key = None if meter_provider is metrics.get_meter_provider() else meter_provider
    instruments = _by_provider.get(key) or _by_provider.get(meter_provider or metrics.get_meter_provider())
    if instruments is None:
        meter = metrics.get_meter("zkcoord", zkcoord.__version__, meter_provider)
        instruments = _by_provider[key] = Instruments(meter)
    instruments.add(client)
    client._start_span = partial(
        acquire_span, trace.get_tracer("zkcoord", zkcoord.__version__, tracer_provider)
    )

    def end() -> None:
        instruments.remove(client)
        client._start_span = None

    return end
