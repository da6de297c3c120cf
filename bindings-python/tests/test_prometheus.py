"""The collector for prometheus-client."""

import gc
import weakref

import pytest
import zkcoord
import zkcoord.prometheus
from conftest import TIMEOUT, Sandbox
from prometheus_client import CollectorRegistry, generate_latest
from prometheus_client.parser import text_string_to_metric_families


def _samples(text: str) -> set[tuple[object, ...]]:
    """Without the requests, to which heartbeats add."""
    return {
        (family.type, name, frozenset((k, float(v) if k == "le" else v) for k, v in labels.items()), value)
        for family in text_string_to_metric_families(text)
        for name, labels, value, *_ in family.samples
        if "request" not in name
    }


def test_a_registry_has_the_figures_of_the_text(client: zkcoord.Client) -> None:
    registry, name = CollectorRegistry(), 'a"} 1\n\\n é'
    zkcoord.prometheus.register(client, registry)
    client.counter("/counter").add()
    with client.mutex("/lock", name=name).acquire():
        assert registry.get_sample_value("zkcoord_lock_held", {"kind": "mutex", "name": name}) == 1
        assert _samples(generate_latest(registry).decode()) == _samples(client.metrics_text())


def test_clients_are_added_up(sandbox: Sandbox) -> None:
    registry, clients = CollectorRegistry(), [sandbox.client(), sandbox.client()]
    removals = [zkcoord.prometheus.register(client, registry) for client in [*clients, clients[0]]]
    for client in clients:
        client.mutex("/lock").acquire().release()
    labels = {"kind": "mutex", "name": "", "end": "released", "le": "+Inf"}
    assert registry.get_sample_value("zkcoord_lock_hold_duration_seconds_bucket", labels) == 2
    removals[1]()
    assert registry.get_sample_value("zkcoord_lock_hold_duration_seconds_bucket", labels) == 2
    with pytest.raises(zkcoord.InvalidArgument, match="client"):
        zkcoord.prometheus.register(registry, registry)  # type: ignore[arg-type]


def test_a_closed_client_leaves_only_its_counts(sandbox: Sandbox) -> None:
    registry, labels = CollectorRegistry(), {"kind": "counter", "name": "", "result": "ok"}
    with zkcoord.connect(sandbox.hosts) as client:
        zkcoord.prometheus.register(client, registry)
        client.counter("/counter").add()
        assert registry.get_sample_value("zkcoord_session_state", {"state": "connected"}) == 1
    assert registry.get_sample_value("zkcoord_session_state", {"state": "connected"}) == 0
    closed = weakref.ref(client)
    del client
    gc.collect()
    assert closed() is None
    assert registry.get_sample_value("zkcoord_counters_changes_total", labels) == 1
    assert registry.get_sample_value("zkcoord_session_state", {"state": "closed"}) == 1


@pytest.mark.unix("fork")
def test_a_child_of_fork_reports_only_its_own_client(sandbox: Sandbox) -> None:
    program = sandbox.run_python("""
        import warnings, zkcoord.prometheus
        from prometheus_client import REGISTRY
        warnings.simplefilter("ignore", DeprecationWarning)  # of fork() with threads
        def changes():
            labels = {"kind": "counter", "name": "", "result": "ok"}
            print(REGISTRY.get_sample_value("zkcoord_counters_changes_total", labels), flush=True)
        def work(count):
            with zkcoord.connect(hosts) as client:
                zkcoord.prometheus.register(client)
                for _ in range(count):
                    client.counter("/counter").add()
        work(3)
        if os.fork() == 0:
            changes(), work(1), changes(), os._exit(0)
        os.wait()
        changes()
    """)
    assert program.communicate(timeout=TIMEOUT) == ("None\n1\n3\n", "")
