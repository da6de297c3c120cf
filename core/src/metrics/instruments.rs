//! The counts that all handles of one kind and name share.

use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use parking_lot::Mutex;

use super::histogram::Histogram;
use super::labels::{Acquire, Change, Decision, End, Kind, Reason, Run};
use crate::error::Result;
use crate::util::time::Instant;

/// The metric counters shared by all handles of the same kind and name. Each kind of handle uses only the counters that apply to it.
pub(crate) struct Instruments {
    pub(crate) kind: Kind,
    pub(crate) name: Arc<str>,
    pub(super) counts: Counts,
    /// When a warning was last logged that one of these handles made a decision without a server.
    pub(crate) warned: Mutex<Option<Instant>>,
}

#[derive(Default)]
pub(super) struct Counts {
    pub(super) acquires: [Histogram; Acquire::ALL.len()],
    pub(super) holds: [Histogram; End::ALL.len()],
    pub(super) waiting: AtomicU64,
    pub(super) held: AtomicU64,
    pub(super) losses: [AtomicU64; Reason::ALL.len()],
    pub(super) changes: [AtomicU64; Change::ALL.len()],
    pub(super) decisions: [AtomicU64; Decision::ALL.len()],
    pub(super) degraded: AtomicU64,
    pub(super) runs: [AtomicU64; Run::ALL.len()],
}

impl Instruments {
    pub(crate) fn new(kind: Kind, name: &str) -> Arc<Instruments> {
        Arc::new(Instruments { kind, name: name.into(), counts: Counts::default(), warned: Mutex::default() })
    }

    pub(crate) fn begin_wait(&self) {
        increment(&self.counts.waiting);
    }

    pub(crate) fn end_wait(&self, result: Acquire, took: Duration) {
        self.counts.acquires[result as usize].record(took);
        self.counts.waiting.fetch_sub(1, Ordering::Relaxed);
    }

    pub(crate) fn begin_hold(&self) {
        increment(&self.counts.held);
    }

    pub(crate) fn end_hold(&self, loss: Option<Reason>, took: Duration) {
        let end = if loss.is_some() { End::Lost } else { End::Released };
        self.counts.holds[end as usize].record(took);
        loss.inspect(|reason| self.count_loss(*reason));
        self.counts.held.fetch_sub(1, Ordering::Relaxed);
    }

    pub(crate) fn count_loss(&self, reason: Reason) {
        increment(&self.counts.losses[reason as usize]);
    }

    pub(crate) fn count_change<T>(&self, outcome: &Result<T>) {
        increment(&self.counts.changes[Change::of(outcome) as usize]);
    }

    pub(crate) fn count_decision(&self, decision: Decision) {
        increment(&self.counts.decisions[decision as usize]);
    }

    /// Counts a decision that was made without a server, and returns the total.
    pub(crate) fn count_degraded(&self) -> u64 {
        self.counts.degraded.fetch_add(1, Ordering::Relaxed) + 1
    }

    pub(crate) fn count_run(&self, run: Run) {
        increment(&self.counts.runs[run as usize]);
    }

    /// Returns whether to export the gauges and histograms. Unnamed instruments are hidden until they are used, because they
    /// exist for every kind. Otherwise a program without any unnamed election would seem to have an election without a leader.
    pub(super) fn is_in_use(&self) -> bool {
        !self.name.is_empty()
            || self.counts.waiting.load(Ordering::Relaxed) > 0
            || !self.counts.acquires.iter().all(Histogram::is_empty)
    }
}

impl fmt::Debug for Instruments {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // Omit the 150 counts, which would clutter the output of every handle.
        f.debug_struct("Instruments")
            .field("kind", &self.kind)
            .field("name", &self.name)
            .finish_non_exhaustive()
    }
}

fn increment(count: &AtomicU64) {
    count.fetch_add(1, Ordering::Relaxed);
}
