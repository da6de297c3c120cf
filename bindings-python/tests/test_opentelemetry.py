"""The SDK of OpenTelemetry gets the metrics, and the span of an acquire below its parent."""

import asyncio
import itertools
from collections.abc import Iterator
from typing import Any

import pytest
import zkcoord
from conftest import TIMEOUT, Sandbox
from opentelemetry.sdk.metrics import MeterProvider
from opentelemetry.sdk.metrics.export import InMemoryMetricReader
from opentelemetry.sdk.trace import TracerProvider
from opentelemetry.sdk.trace.export import SimpleSpanProcessor
from opentelemetry.sdk.trace.export.in_memory_span_exporter import InMemorySpanExporter
from opentelemetry.trace import StatusCode
from zkcoord import aio
from zkcoord.opentelemetry import instrument


class Sdk:
    def __init__(self) -> None:
        self.reader, self.exporter = InMemoryMetricReader(), InMemorySpanExporter()
        self.meters, self.tracers = MeterProvider([self.reader]), TracerProvider()
        self.tracers.add_span_processor(SimpleSpanProcessor(self.exporter))
        self.providers: dict[str, Any] = {"meter_provider": self.meters, "tracer_provider": self.tracers}

    def points(self) -> dict[tuple[str, ...], Any]:
        """Returns the data points by the name of the metric and the values of the labels."""
        data: Any = self.reader.get_metrics_data()
        metrics = data.resource_metrics[0].scope_metrics[0].metrics
        return {
            (it.name, *point.attributes.values()): point for it in metrics for point in it.data.data_points
        }

    def request(self) -> Any:
        return self.tracers.get_tracer("test").start_as_current_span("request")

    def acquires(self) -> list[Any]:
        """Returns the spans within the request, which has ended."""
        *spans, request = self.exporter.get_finished_spans()
        assert all((span.name, span.parent) == ("zkcoord.acquire", request.context) for span in spans)
        return spans


@pytest.fixture
def sdk() -> Iterator[Sdk]:
    sdk = Sdk()
    yield sdk
    sdk.meters.shutdown()
    sdk.tracers.shutdown()


def test_the_sdk_gets_the_figures_of_the_client(client: zkcoord.Client, sdk: Sdk) -> None:
    instrument(client, **sdk.providers)
    mutex = client.mutex("/lock", name="a")
    for rounds in (1, 2):
        for _ in range(5):
            with mutex.acquire(), pytest.raises(zkcoord.AcquireTimeout):
                mutex.acquire(timeout=0.01)
        client.counter("/counter", name="b").add()
        with mutex.acquire():
            points, metrics = sdk.points(), client.metrics()
        assert points["zkcoord.lock.held", "mutex", "a"].value == 1
        assert points["zkcoord.counters.changes", "counter", "b", "ok"].value == rounds
        assert points["zkcoord.lock.acquire.duration", "mutex", "a", "timeout"].count == 5 * rounds
        for metric in metrics.metrics:
            for series in metric.series if "request" not in metric.name else ():
                point = points.get((metric.name, *series.labels.values()))
                if metric.type != "histogram":
                    assert point.value == series.value
                elif series.value:
                    bounds, counts = zip(*series.buckets, strict=True)
                    assert tuple(point.explicit_bounds) == bounds[:-1]
                    assert tuple(itertools.accumulate(point.bucket_counts)) == counts
                    assert point.sum == pytest.approx(series.sum)


def test_clients_are_added_up_until_they_are_removed(sandbox: Sandbox, sdk: Sdk) -> None:
    one, other = sandbox.client(), sandbox.client()
    end, _ = instrument(one, **sdk.providers), instrument(other, **sdk.providers)
    assert sdk.points()["zkcoord.session.state", "connected"].value == 2
    end()
    one.mutex("/lock").acquire().release()
    assert sdk.points()["zkcoord.session.state", "connected"].value == 1
    assert not sdk.exporter.get_finished_spans()
    with pytest.raises(zkcoord.InvalidArgument, match="meter_provider"):
        instrument(one, meter_provider=sdk.tracers)  # type: ignore[arg-type]


def test_a_replaced_client_keeps_its_counts_and_none_is_reported_twice(sandbox: Sandbox, sdk: Sdk) -> None:
    first, second = sandbox.client(), sandbox.client()
    for count, client in enumerate([first, second, first], 1):
        remove = instrument(client, **sdk.providers)
        with client.mutex("/lock"):
            client.counter("/counter").add()
        remove()
        points = sdk.points()
        assert points["zkcoord.counters.changes", "counter", "", "ok"].value == count
        assert points["zkcoord.lock.hold.duration", "mutex", "", "released"].count == count


def test_an_acquire_has_a_span_below_its_parent(client: zkcoord.Client, sdk: Sdk) -> None:
    instrument(client, **sdk.providers)
    mutex = client.mutex("/lock", name="a")
    with sdk.request(), mutex.acquire() as guard:
        assert mutex.try_acquire() is None
        with pytest.raises(zkcoord.AcquireTimeout):
            mutex.acquire(timeout=0.01)
        client.rw_lock("/rw").read.acquire().release()
        client.semaphore("/permits", 1).acquire().release()
        client.multi_mutex(["/a", "/b"]).acquire().release()
    acquired, busy, timed_out, *others = sdk.acquires()
    expected = {
        "kind": "mutex",
        "name": "a",
        "path": "/lock",
        "position": 0,
        "token": guard.token,
        "result": "acquired",
    }
    assert acquired.attributes == {f"zkcoord.{key}": value for key, value in expected.items()}
    assert (busy.attributes["zkcoord.result"], busy.status.status_code) == ("busy", StatusCode.UNSET)
    assert (timed_out.attributes["zkcoord.result"], timed_out.status.status_code) == (
        "timeout",
        StatusCode.ERROR,
    )
    subjects = [(span.attributes["zkcoord.kind"], span.attributes["zkcoord.path"]) for span in others]
    assert subjects == [("read_lock", "/rw"), ("semaphore", "/permits"), ("multi_mutex", "/a, /b")]


async def test_the_span_of_a_task_has_its_position(sandbox: Sandbox, sdk: Sdk) -> None:
    async with aio.connect(sandbox.hosts) as client:
        instrument(client, **sdk.providers)
        mutex, positions = client.mutex("/lock"), asyncio.Queue[int]()
        with sdk.request():
            guard, tasks = await mutex.try_acquire(), []
            for position in (1, 2):
                tasks.append(asyncio.create_task(mutex.acquire(on_queued=positions.put_nowait)))
                assert await asyncio.wait_for(positions.get(), TIMEOUT) == position
            tasks[1].cancel()
            await asyncio.wait([tasks[1]])
            assert guard is not None
            await guard.release()
            await (await tasks[0]).release()
    seen = [
        (span.attributes["zkcoord.result"], span.attributes["zkcoord.position"]) for span in sdk.acquires()
    ]
    assert seen == [("acquired", 0), ("cancelled", 2), ("acquired", 1)]


async def test_a_span_costs_no_requests(sandbox: Sandbox, sdk: Sdk) -> None:
    async with aio.connect(sandbox.hosts) as client:
        instrument(client, **sdk.providers)
        lock = client.mutex("/lock")

        async def use() -> None:
            async with lock.acquire():
                await asyncio.sleep(0)

        with sdk.request():
            await use()
            await asyncio.gather(*(use() for _ in range(200)))
        # A waiter that asks for its position makes more than five.
        assert client.metrics().value("zkcoord.request.duration") < 200 * 4
    assert max(span.attributes["zkcoord.position"] for span in sdk.acquires()) > 1


async def test_a_span_costs_no_requests_in_the_queue_of_a_semaphore(sandbox: Sandbox, sdk: Sdk) -> None:
    async with aio.connect(sandbox.hosts) as client:
        instrument(client, **sdk.providers)
        semaphore = client.semaphore("/permits", 4)

        async def use() -> None:
            async with semaphore.acquire():
                pass

        with sdk.request():
            # Count before any release: how many permits are then granted in one request depends on scheduling.
            async with semaphore.acquire(permits=4):
                waiters = asyncio.gather(*(use() for _ in range(200)))
                await asyncio.to_thread(sandbox.await_children, "/permits/locks", 200)
                # Responses arrive in order, so this waits for the requests that are in flight.
                await client.value("/missing").get()
                requests = client.metrics().value("zkcoord.request.duration")
            await waiters
        # A waiter that asks for its position makes more than three.
        assert requests < 200 * 2
    assert max(span.attributes["zkcoord.position"] for span in sdk.acquires()) > 1


@pytest.mark.unix("fork")
def test_a_child_of_fork_reports_only_its_own_client(sandbox: Sandbox) -> None:
    program = sandbox.run_python("""
        import warnings, zkcoord.opentelemetry
        from opentelemetry.sdk.metrics import MeterProvider, export
        warnings.simplefilter("ignore", DeprecationWarning)  # of fork() with threads
        reader = export.InMemoryMetricReader()
        provider = MeterProvider([reader])
        with zkcoord.connect(hosts) as client:
            zkcoord.opentelemetry.instrument(client, meter_provider=provider)
            if os.fork() == 0:
                zkcoord.opentelemetry.instrument(zkcoord.connect(hosts), meter_provider=provider)
                metrics = reader.get_metrics_data().resource_metrics[0].scope_metrics[0].metrics
                print([it.data.data_points[0].value for it in metrics if "state" in it.name], flush=True)
                os._exit(0)
            os.wait()
    """)
    assert program.communicate(timeout=TIMEOUT) == ("[1]\n", "")


def test_the_global_providers_may_be_set_later(sandbox: Sandbox) -> None:
    program = sandbox.run_python("""
        assert "opentelemetry" not in sys.modules
        import zkcoord.opentelemetry
        from opentelemetry import metrics
        from opentelemetry.sdk.metrics import MeterProvider, export
        with zkcoord.connect(hosts) as early, zkcoord.connect(hosts) as late:
            zkcoord.opentelemetry.instrument(early)
            reader = export.InMemoryMetricReader()
            metrics.set_meter_provider(MeterProvider([reader]))
            zkcoord.opentelemetry.instrument(late)
            early.mutex("/lock").acquire().release()
            found = {it.name: it.data for it in reader.get_metrics_data().resource_metrics[0].scope_metrics[0].metrics}
            print(found["zkcoord.session.state"].data_points[0].value, end=" ")
            print(found["zkcoord.lock.hold.duration"].data_points[0].count)
    """)
    assert program.communicate(timeout=TIMEOUT) == ("2 1\n", "")
