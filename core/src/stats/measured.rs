//! Times each wait for a lock and each hold once, for the handle's statistics, the client's metrics and the tracing span.

use std::fmt::Display;
use std::sync::{Arc, Weak};
use std::time::Duration;

use tracing::Span;
use tracing::field::Empty;

use super::Meters;
use crate::metrics::Instruments;
use crate::metrics::labels::{Acquire, Reason, Run};
use crate::util::time::Instant;

/// An acquire that has not started yet.
pub(crate) struct Call {
    meters: Arc<Meters>,
    /// Boxed, because a thousand calls may wait, and most programs do not trace.
    trace: Option<Box<Trace>>,
}

struct Trace {
    span: Span,
    /// Reports the queue position to a binding, which records it in its own tracing span.
    on_position: Option<OnPosition>,
}

type OnPosition = Arc<dyn Fn(usize) + Send + Sync>;

/// An acquire under way. If it is dropped before its end, it counts as cancelled.
pub(crate) struct Wait {
    call: Call,
    /// `None` once the wait has ended.
    start: Option<Instant>,
    /// Whether the call is traced and its queue position has not been recorded yet.
    lacks_position: bool,
}

/// A lock that a caller holds.
pub(crate) struct Held {
    since: Instant,
    /// Weak, because the statistics are not needed once the last handle of the lock is dropped.
    meters: Weak<Meters>,
    instruments: Arc<Instruments>,
    /// Whether a job is running under the lock. If the hold ends first, the run counts as failed.
    is_running: bool,
}

impl Call {
    /// Creates the call and its span. Call this on the caller's thread, where the parent span is known.
    pub(crate) fn new(meters: &Arc<Meters>, path: &dyn Display) -> Call {
        let span = tracing::info_span!(
            "zkcoord.acquire",
            zkcoord.kind = meters.instruments.kind.text(),
            zkcoord.name = &*meters.instruments.name,
            zkcoord.path = %path,
            zkcoord.position = Empty,
            zkcoord.token = Empty,
            zkcoord.result = Empty,
        );
        Call {
            meters: meters.clone(),
            trace: (!span.is_disabled()).then(|| Box::new(Trace { span, on_position: None })),
        }
    }

    /// Reports the position to a listener too, if there is one.
    pub(crate) fn on_position(mut self, on_position: Option<OnPosition>) -> Call {
        if on_position.is_some() {
            let span = self.trace.map_or_else(Span::none, |trace| trace.span);
            self.trace = Some(Box::new(Trace { span, on_position }));
        }
        self
    }

    pub(crate) fn start(self) -> Wait {
        self.meters.instruments.begin_wait();
        Wait { lacks_position: self.trace.is_some(), call: self, start: Some(Instant::now()) }
    }
}

impl Wait {
    /// Records the call's first queue position, if the call is traced. Returns whether it did.
    pub(crate) fn note_position(&mut self, position: impl FnOnce() -> usize) -> bool {
        let is_first = std::mem::take(&mut self.lacks_position);
        if is_first && let Some(trace) = &self.call.trace {
            let position = position();
            trace.span.record("zkcoord.position", position);
            trace.on_position.iter().for_each(|listener| listener(position));
        }
        is_first
    }

    /// Records that a waiting acquire got the lock.
    pub(crate) fn succeed(&mut self, token: u64) -> Held {
        let start = self.start;
        let held = self.succeed_try(token);
        start.inspect(|start| self.call.meters.waits.success(held.since - *start));
        held
    }

    /// Records that a non-waiting acquire got the lock. It is left out of the wait statistics, which are used to predict how
    /// long waits take.
    pub(crate) fn succeed_try(&mut self, token: u64) -> Held {
        self.note_position(|| 0);
        if let Some(trace) = &self.call.trace {
            trace.span.record("zkcoord.token", token);
        }
        let since = self.end(Acquire::Acquired);
        let instruments = self.call.meters.instruments.clone();
        instruments.begin_hold();
        Held { since, meters: Arc::downgrade(&self.call.meters), instruments, is_running: false }
    }

    /// Ends a call whose deadline has passed.
    pub(crate) fn time_out(&mut self) {
        let start = self.start;
        let now = self.end(Acquire::Timeout);
        start.inspect(|start| self.call.meters.waits.timeout(now - *start));
    }

    /// Records the result, unless the call has already ended. Returns the current time.
    pub(crate) fn end(&mut self, result: Acquire) -> Instant {
        let now = Instant::now();
        if let Some(start) = self.start.take() {
            self.call.meters.instruments.end_wait(result, now - start);
        }
        if let Some(trace) = self.call.trace.take() {
            trace.span.record("zkcoord.result", result.text());
        }
        now
    }
}

impl Drop for Wait {
    fn drop(&mut self) {
        if self.start.is_some() {
            self.end(Acquire::Cancelled);
        }
    }
}

impl Held {
    pub(crate) fn instruments(&self) -> &Arc<Instruments> {
        &self.instruments
    }

    /// Notes that a job has started under the lock.
    pub(crate) fn start_run(&mut self) {
        self.is_running = true;
    }

    /// Makes the caller responsible for counting the result of the running job. Returns the instruments to count it in, or
    /// `None` if no job is running.
    pub(crate) fn take_run(&mut self) -> Option<Arc<Instruments>> {
        std::mem::take(&mut self.is_running).then(|| self.instruments.clone())
    }

    /// Ends the hold by a release.
    pub(crate) fn release(self) {
        let took = self.since.elapsed();
        self.meters.upgrade().inspect(|meters| meters.holds.success(took));
        self.count(None, took);
    }

    /// Ends the hold by a loss. `reason` is `None` if the holder gave the lock up voluntarily.
    pub(crate) fn lose(self, reason: Option<Reason>) {
        self.count(reason, self.since.elapsed());
    }

    fn count(&self, loss: Option<Reason>, took: Duration) {
        if self.is_running {
            self.instruments.count_run(Run::Failed);
        }
        self.instruments.end_hold(loss, took);
    }
}
