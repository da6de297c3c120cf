//! The table of all metrics: their names, and the counts from which their series are read.

use std::sync::atomic::{AtomicU64, Ordering};

use super::histogram::{Histogram, RequestDurations};
use super::instruments::Instruments;
use super::labels::{Acquire, Change, Decision, End, Kind, Reason, Run};
use super::registry::Registry;
use super::snapshot::MetricType::{Counter, Gauge, Histogram as Durations};
use super::snapshot::{Metric, MetricType, Metrics, Series};

/// The values that the session layer contributes to the metrics.
pub(crate) struct SessionMetrics<'a> {
    /// The name of each state, and whether the client is in it.
    pub(crate) states: [(&'static str, bool); 4],
    pub(crate) expirations: u64,
    pub(crate) requests: &'a RequestDurations,
}

/// The names in OpenTelemetry and in Prometheus, the type, the unit and the description of a metric.
type MetricDescriptor = (&'static str, &'static str, MetricType, &'static str, &'static str);

/// The metrics, in the order of the series in [`Registry::collect`].
#[rustfmt::skip]
const DESCRIPTORS: [MetricDescriptor; 14] = [
    ("zkcoord.lock.acquire.duration", "zkcoord_lock_acquire_duration_seconds", Durations, "s",
        "Time to acquire a lock, or to fail at it."),
    ("zkcoord.lock.hold.duration", "zkcoord_lock_hold_duration_seconds", Durations, "s",
        "Time for which a lock was held."),
    ("zkcoord.lock.held", "zkcoord_lock_held", Gauge, "{lock}",
        "Locks that this client holds."),
    ("zkcoord.lock.waiting", "zkcoord_lock_waiting", Gauge, "{call}",
        "Calls of this client that wait for a lock."),
    ("zkcoord.lock.losses", "zkcoord_lock_losses_total", Counter, "{lock}",
        "Locks that were lost while they were held."),
    ("zkcoord.election.leader", "zkcoord_election_leader", Gauge, "{election}",
        "Elections that this client leads."),
    ("zkcoord.shards.owned", "zkcoord_shards_owned", Gauge, "{shard}",
        "Shards that this client owns."),
    ("zkcoord.counters.changes", "zkcoord_counters_changes_total", Counter, "{change}",
        "Changes of counters."),
    ("zkcoord.limit.decisions", "zkcoord_limit_decisions_total", Counter, "{decision}",
        "Decisions of rate limiters and miss guards."),
    ("zkcoord.limit.degraded", "zkcoord_limit_degraded_total", Counter, "{decision}",
        "Decisions that were made because no server responded, or because the call timed out."),
    ("zkcoord.job.runs", "zkcoord_job_runs_total", Counter, "{run}",
        "Turns of jobs that run once."),
    ("zkcoord.session.state", "zkcoord_session_state", Gauge, "{client}",
        "1 for the state of the client, 0 for the others."),
    ("zkcoord.session.expirations", "zkcoord_session_expirations_total", Counter, "{session}",
        "Sessions that have expired."),
    ("zkcoord.request.duration", "zkcoord_request_duration_seconds", Durations, "s",
        "Time until a server has answered a request."),
];

type Labels = Vec<(&'static str, String)>;

impl Registry {
    /// Returns a snapshot of all metrics.
    pub(crate) fn collect(&self, session: &SessionMetrics<'_>) -> Metrics {
        let mut series: [Vec<Series>; DESCRIPTORS.len()] = Default::default();
        let [of_handles @ .., states, expirations, requests] = &mut series;
        self.all().iter().for_each(|instruments| add_series(instruments, of_handles));
        let state =
            |(state, is_present): (_, bool)| number(with_label(&[], "state", state), is_present.into());
        states.extend(session.states.map(state));
        expirations.push(number(Labels::new(), session.expirations));
        requests.push(durations(with_label(&[], "kind", "read"), &session.requests.reads));
        requests.push(durations(with_label(&[], "kind", "write"), &session.requests.writes));
        Metrics { metrics: DESCRIPTORS.into_iter().zip(series).map(metric).collect() }
    }
}

/// Adds the series of one kind and name.
fn add_series(instruments: &Instruments, series: &mut [Vec<Series>; 11]) {
    let [acquires, holds, held, waiting, losses, leader, shards, changes, decisions, degraded, runs] = series;
    let Instruments { kind, name, counts, .. } = instruments;
    let name_only = with_label(&[], "name", name);
    let labels = with_label(&with_label(&[], "kind", kind.text()), "name", name);
    // Builds one series for each value of a label, from the matching element of the array.
    macro_rules! by {
        ($read:ident, $labels:ident, $label:literal, $values:ident, $array:expr) => {
            $values::ALL
                .iter()
                .zip(&$array)
                .map(|(value, it)| $read(with_label(&$labels, $label, value.text()), it))
        };
    }
    if kind.is_lock() {
        losses.extend(by!(count, labels, "reason", Reason, counts.losses));
    }
    if kind.is_lock() && instruments.is_in_use() {
        acquires.extend(by!(durations, labels, "result", Acquire, counts.acquires));
        holds.extend(by!(durations, labels, "end", End, counts.holds));
        held.push(count(labels.clone(), &counts.held));
        waiting.push(count(labels.clone(), &counts.waiting));
    }
    match kind {
        Kind::Election if instruments.is_in_use() => leader.push(count(name_only, &counts.held)),
        Kind::Shard if instruments.is_in_use() => shards.push(count(name_only, &counts.held)),
        Kind::Once => runs.extend(by!(count, name_only, "result", Run, counts.runs)),
        _ if kind.is_counter() => changes.extend(by!(count, labels, "result", Change, counts.changes)),
        _ if kind.is_limit() => {
            decisions.extend(by!(count, labels, "result", Decision, counts.decisions));
            degraded.push(count(labels, &counts.degraded));
        }
        _ => {}
    }
}

fn metric((heading, series): (MetricDescriptor, Vec<Series>)) -> Metric {
    let (name, prometheus_name, r#type, unit, description) = heading;
    Metric { name, prometheus_name, r#type, unit, description, series }
}

fn with_label(labels: &[(&'static str, String)], label: &'static str, value: &str) -> Labels {
    labels.iter().cloned().chain([(label, value.to_owned())]).collect()
}

fn number(labels: Labels, value: u64) -> Series {
    Series { labels, value, sum: 0.0, buckets: Vec::new() }
}

fn count(labels: Labels, count: &AtomicU64) -> Series {
    number(labels, count.load(Ordering::Relaxed))
}

fn durations(labels: Labels, histogram: &Histogram) -> Series {
    let buckets = histogram.buckets();
    Series { labels, value: buckets.last().map_or(0, |(_, count)| *count), sum: histogram.sum(), buckets }
}
