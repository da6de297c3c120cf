//! The changes that wait for the writer of a ledger.

use tokio::sync::oneshot;

use super::Model;
use super::batch::{Batch, Request};
use super::node::WriterMemory;
use crate::util::time::Instant;

/// The maximum number of changes that share a write. In a larger batch, computing the changes would dominate the callers' wait.
const MAX_BATCH: usize = 10_000;

#[derive(Debug)]
pub(super) struct Pending<M: Model> {
    pub(super) queue: Vec<Request<M>>,
    pub(super) writer: Writer<M>,
}

/// The state of a ledger's writer. The contents are boxed, because a program may have thousands of idle counters.
#[derive(Debug)]
pub(super) enum Writer<M: Model> {
    /// No writer is running. Holds the last writer's memory, until the ledger has been idle for a while.
    Stopped(Option<Box<WriterMemory<M>>>),
    /// A writer is running. `Some` while it waits for more requests.
    Running(Option<Box<WakeCondition>>),
}

/// The condition that ends a writer's wait for more requests: the queue has `requests` entries, or a request arrives after `until`.
#[derive(Debug)]
pub(super) struct WakeCondition {
    requests: usize,
    until: Instant,
    /// Dropping this sender wakes the writer.
    _wake_on_drop: oneshot::Sender<()>,
}

impl<M: Model> Default for Pending<M> {
    fn default() -> Pending<M> {
        Pending { queue: Vec::new(), writer: Writer::Stopped(None) }
    }
}

impl<M: Model> Pending<M> {
    /// Queues a request. If no writer is running, marks one as running and returns its [`WriterMemory`]; the caller must then spawn
    /// the writer. `now` is called only if the writer is waiting for more requests.
    pub(super) fn push(
        &mut self,
        request: Request<M>,
        now: impl FnOnce() -> Instant,
    ) -> Option<Box<WriterMemory<M>>> {
        self.queue.push(request);
        self.writer.on_request_queued(self.queue.len(), now)
    }

    /// Returns a receiver that completes once the queue has `requests` entries, or at the first request after `until`. Returns
    /// `None` if the queue is already that long.
    pub(super) fn wait_for(&mut self, requests: usize, until: Instant) -> Option<oneshot::Receiver<()>> {
        (self.queue.len() < requests).then(|| {
            let (waits, complete) = oneshot::channel();
            self.writer =
                Writer::Running(Some(Box::new(WakeCondition { requests, until, _wake_on_drop: waits })));
            complete
        })
    }

    /// Moves the oldest requests to the end of `batch`, as many as fit.
    pub(super) fn fill(&mut self, batch: &mut Batch<M>) {
        let later = self.queue.split_off(self.queue.len().min(MAX_BATCH - batch.len()));
        batch.append(std::mem::replace(&mut self.queue, later));
    }
}

impl<M: Model> Writer<M> {
    pub(super) fn is_running(&self) -> bool {
        matches!(self, Writer::Running(_))
    }

    /// Returns the memory that the last writer has left.
    pub(super) fn memory(&self) -> Option<&WriterMemory<M>> {
        match self {
            Writer::Stopped(memory) => memory.as_deref(),
            Writer::Running(_) => None,
        }
    }

    /// Returns the number of the last write that is remembered.
    pub(super) fn number(&self) -> u64 {
        self.memory().map_or(0, |memory| memory.number)
    }

    /// Marks the writer as stopped, and saves its cached state for the next writer.
    pub(super) fn stop(&mut self, mut memory: Box<WriterMemory<M>>) {
        // Keep the cached node only if a dedupe record exists. If the node is deleted and recreated, the record is gone, so the
        // next write fails safely. Without a record, the new node's version could match the cached version by chance.
        if memory.dedupe_version().is_none() {
            memory.node = None;
        }
        *self = Writer::Stopped(Some(memory));
    }

    /// Handles a new request, with which the queue has `queued` entries. Wakes a waiting writer if its condition is met. If no
    /// writer is running, returns the [`WriterMemory`] with which to start one.
    fn on_request_queued(
        &mut self,
        queued: usize,
        now: impl FnOnce() -> Instant,
    ) -> Option<Box<WriterMemory<M>>> {
        match self {
            Writer::Stopped(memory) => {
                let memory = memory.take().unwrap_or_default();
                *self = Writer::Running(None);
                Some(memory)
            }
            Writer::Running(wanted) => {
                drop(wanted.take_if(|wanted| queued >= wanted.requests || now() >= wanted.until));
                None
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::ledger::batch::tests::Sum;

    /// Queues `count` requests. Returns whether any of them had to start a new writer.
    fn push(pending: &mut Pending<Sum>, count: u64, now: Instant) -> bool {
        let push = |change| pending.push(Request::new(change, oneshot::channel().0, None), || now).is_some();
        (0..count).map(push).filter(|needs| *needs).count() > 0
    }

    #[test]
    fn one_writer_runs_until_it_stops() {
        let (mut pending, now) = (Pending::default(), Instant::now());
        assert!(!pending.writer.is_running() && push(&mut pending, 1, now));
        assert!(pending.writer.is_running() && !push(&mut pending, 2, now));
        pending.writer = Writer::Stopped(None);
        assert!(push(&mut pending, 1, now));
    }

    #[test]
    fn a_batch_is_filled_only_up_to_its_limit() {
        let (mut pending, mut batch) = (Pending::default(), Batch::new(Vec::new()));
        for (count, taken, left) in [(3, 3, 0), (MAX_BATCH as u64, MAX_BATCH, 3), (1, MAX_BATCH, 4)] {
            push(&mut pending, count, Instant::now());
            pending.fill(&mut batch);
            assert_eq!((batch.len(), pending.queue.len()), (taken, left));
        }
    }

    #[test]
    fn a_wait_ends_with_the_last_request_or_with_the_first_that_is_late() {
        let (mut pending, now) = (Pending::default(), Instant::now());
        push(&mut pending, 1, now);
        let mut complete = pending.wait_for(3, now + Duration::from_nanos(1)).unwrap();
        push(&mut pending, 1, now);
        assert_eq!(complete.try_recv(), Err(oneshot::error::TryRecvError::Empty));
        push(&mut pending, 1, now);
        assert_eq!(complete.try_recv(), Err(oneshot::error::TryRecvError::Closed));
        let mut complete = pending.wait_for(9, now).unwrap();
        push(&mut pending, 1, now);
        assert_eq!(complete.try_recv(), Err(oneshot::error::TryRecvError::Closed));
    }
}
