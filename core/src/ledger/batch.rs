//! Requests to change a node, and batches of them that share one write.

use std::fmt::Debug;
use std::sync::Arc;
use std::sync::atomic::{AtomicU8, Ordering};

use tokio::sync::oneshot;

use super::Model;
use crate::error::{Error, Result};
use crate::session::LeaderTimeRange;

/// Delivers the outcome of a change, or the part of it that the caller asked for.
pub(crate) trait Reply<O>: Debug + Send {
    fn send(self, outcome: Result<O>);

    /// Returns whether the caller no longer waits.
    fn is_abandoned(&self) -> bool;
}

/// Sends the whole outcome.
impl<O: Debug + Send> Reply<O> for oneshot::Sender<Result<O>> {
    fn send(self, outcome: Result<O>) {
        // Ignore the error, which only means that the caller has stopped waiting.
        drop(oneshot::Sender::send(self, outcome));
    }

    fn is_abandoned(&self) -> bool {
        self.is_closed()
    }
}

/// Whether a request is queued, in flight or abandoned. Shared with the caller, which withdraws the request at its deadline.
#[derive(Debug, Default)]
pub(super) struct Progress(AtomicU8);

const QUEUED: u8 = 0;
const IN_FLIGHT: u8 = 1;
const ABANDONED: u8 = 2;

impl Progress {
    /// Records that the caller no longer waits. Returns whether the change is in flight, so that it may or may not be applied.
    pub(super) fn abandon(&self) -> bool {
        self.0.swap(ABANDONED, Ordering::AcqRel) == IN_FLIGHT
    }
}

/// A change that one caller waits for.
#[derive(Debug)]
pub(super) struct Request<M: Model> {
    change: M::Change,
    reply: M::Reply,
    /// `None` if the request has no deadline, since only a timeout needs to know whether it is in flight.
    progress: Option<Arc<Progress>>,
}

impl<M: Model> Request<M> {
    pub(super) fn new(change: M::Change, reply: M::Reply, progress: Option<Arc<Progress>>) -> Request<M> {
        Request { change, reply, progress }
    }

    fn advance(&self, from: u8, to: u8) -> bool {
        let exchange = |Progress(state): &Progress| {
            state.compare_exchange(from, to, Ordering::AcqRel, Ordering::Acquire)
        };
        self.progress.as_deref().is_none_or(|progress| exchange(progress).is_ok())
    }

    /// Marks the request as about to be written. Returns `false` if its caller no longer waits: it must not be written then.
    fn mark_in_flight(&self) -> bool {
        !self.reply.is_abandoned() && self.advance(QUEUED, IN_FLIGHT)
    }

    /// Marks the request as certainly not written. Returns `false` if its caller has stopped waiting meanwhile.
    fn requeue(&self) -> bool {
        self.advance(IN_FLIGHT, QUEUED)
    }
}

/// Requests that share one write.
pub(super) struct Batch<M: Model> {
    requests: Vec<Request<M>>,
    outcomes: Vec<Result<M::Outcome>>,
}

impl<M: Model> Batch<M> {
    pub(super) fn new(requests: Vec<Request<M>>) -> Batch<M> {
        Batch { requests, outcomes: Vec::new() }
    }

    /// Adds requests behind those of the batch.
    pub(super) fn append(&mut self, mut requests: Vec<Request<M>>) {
        match self.requests.is_empty() {
            true => self.requests = requests,
            false => self.requests.append(&mut requests),
        }
    }

    pub(super) fn len(&self) -> usize {
        self.requests.len()
    }

    pub(super) fn changes(&self) -> impl ExactSizeIterator<Item = &M::Change> {
        self.requests.iter().map(|request| &request.change)
    }

    /// Returns whether all requests are [resets](Model::is_reset).
    pub(super) fn only_resets(&self) -> bool {
        self.changes().all(M::is_reset)
    }

    /// Marks the requests as in flight, and removes those whose callers no longer wait.
    pub(super) fn mark_in_flight(&mut self) {
        self.requests.retain(Request::mark_in_flight);
    }

    /// Marks the requests as certainly not written, so that they can be tried again. Removes those whose callers no longer wait.
    pub(super) fn requeue(&mut self) {
        self.requests.retain(Request::requeue);
    }

    /// Removes the requests that [avoid crowds](Model::avoids_crowds), and returns them.
    pub(super) fn take_crowd_avoiders(&mut self) -> Batch<M> {
        Batch::new(self.requests.extract_if(.., |request| M::avoids_crowds(&request.change)).collect())
    }

    /// Applies the requests to `state` in order. A request that fails does not affect the others. Returns the state to be
    /// written, if any.
    pub(super) fn plan(&mut self, model: &M, mut state: M::State, now: LeaderTimeRange) -> Option<M::State> {
        let mut written = false;
        let outcomes = self.requests.iter().map(|request| {
            let (outcome, writes) = model.apply(&mut state, &request.change, now)?;
            written |= writes;
            Ok(outcome)
        });
        self.outcomes = outcomes.collect();
        written.then_some(state)
    }

    /// Sends each caller the outcome that the last call to `plan` computed for its request.
    pub(super) fn complete(self) {
        for (request, outcome) in self.requests.into_iter().zip(self.outcomes) {
            request.reply.send(outcome);
        }
    }

    /// Sends `error` to every caller.
    pub(super) fn fail(self, error: &Error) {
        for request in self.requests {
            request.reply.send(Err(error.clone()));
        }
    }
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;
    use crate::error::ErrorCode;

    /// A sum that cannot exceed 100. Adding 0 writes nothing.
    #[derive(Clone, Debug, PartialEq, Eq, Hash)]
    pub(in crate::ledger) struct Sum;

    impl Model for Sum {
        type State = u64;
        type Change = u64;
        type Outcome = u64;
        type Reply = oneshot::Sender<Result<u64>>;
        const NOUN: &'static str = "sum";
        const TIMED: bool = false;

        fn absent(&self) -> u64 {
            0
        }

        fn decode(&self, _: &str, data: &[u8]) -> Result<u64> {
            Ok(u64::from(data[0]))
        }

        fn encode(&self, state: &u64) -> Vec<u8> {
            vec![*state as u8]
        }

        fn apply(&self, state: &mut u64, change: &u64, _: LeaderTimeRange) -> Result<(u64, bool)> {
            if *state + change > 100 {
                return Err(Error::new(ErrorCode::Overflow, "over 100"));
            }
            *state += change;
            Ok((*state, *change != 0))
        }
    }

    fn batch(changes: &[u64]) -> (Batch<Sum>, Vec<oneshot::Receiver<Result<u64>>>) {
        let with_callers = changes.iter().map(|change| {
            let (sender, receiver) = oneshot::channel();
            (Request::new(*change, sender, Some(Arc::default())), receiver)
        });
        let (requests, receivers) = with_callers.unzip();
        (Batch::new(requests), receivers)
    }

    #[test]
    fn each_caller_gets_its_own_outcome_or_error() {
        let (mut batch, callers) = batch(&[5, 99, 0, 7]);
        assert_eq!(batch.plan(&Sum, 10, LeaderTimeRange::UNKNOWN), Some(22));
        batch.complete();
        let values =
            callers.into_iter().map(|mut caller| caller.try_recv().unwrap().map_err(|error| error.code()));
        assert_eq!(values.collect::<Vec<_>>(), [Ok(15), Err(ErrorCode::Overflow), Ok(15), Ok(22)]);
    }

    #[test]
    fn a_batch_that_changes_nothing_writes_nothing() {
        let (mut batch, _callers) = batch(&[0, 101]);
        assert_eq!(batch.plan(&Sum, 10, LeaderTimeRange::UNKNOWN), None);
    }

    #[test]
    fn requests_of_callers_that_no_longer_wait_are_removed() {
        let (mut batch, mut callers) = batch(&[1, 10]);
        callers.remove(0);
        batch.mark_in_flight();
        assert_eq!(batch.plan(&Sum, 0, LeaderTimeRange::UNKNOWN), Some(10));
        assert!(batch.requests[0].progress.as_ref().unwrap().abandon(), "it was in flight");
        batch.requeue();
        assert_eq!(batch.len(), 0);
    }
}
