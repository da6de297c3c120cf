//! Passes the outcome of an operation on to a function of the caller.

use std::future::poll_fn;
use std::panic::AssertUnwindSafe;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::task::{Context, Poll, Wake, Waker};

use futures_util::FutureExt;
use futures_util::future::{MaybeDone, maybe_done};
use parking_lot::Mutex;
use tokio::task::unconstrained;

use super::canceller::CancelState;
use super::{Canceller, Op, Outcome, Stage, lost_task_error};
use crate::error::{Error, ErrorCode};
use crate::runtime::{Deferred, ProcessBound, Runtime, callback};

/// Runs a started operation until it is done or cancelled, drops it, and calls `done`. If the operation cannot run in
/// this process, `done` gets the error on the callback thread.
pub(super) fn report<T: Send + 'static>(
    op: Op<T>,
    canceller: &Canceller,
    done: impl FnOnce(Outcome<T>) + Send + 'static,
) {
    let Some(runtime) = op.runtime.clone().filter(|runtime| runtime.process().is_current()) else {
        let error = if let Stage::Failed(error) = &op.stage { error.clone() } else { Error::forked() };
        callback::dispatch(move || {
            drop(op);
            done(Outcome::failed(error));
        });
        return;
    };
    let cancel = canceller.shared();
    if op.needs_task() {
        let _detached = runtime.spawn(outcome_of(op, cancel).map(done));
        return;
    }
    // Disable tokio's cooperative budget, because one task polls many operations.
    let outcome = Box::pin(maybe_done(unconstrained(outcome_of(op, cancel))));
    let report = Arc::new(Report { runtime, pending: Mutex::new(Some(Pending { outcome, done })) });
    let is_done = report.pending.lock().as_mut().is_some_and(|pending| report.poll(pending));
    if is_done {
        report.wake();
    }
}

/// Waits until the operation is done or cancelled, and drops it.
#[expect(clippy::manual_async_fn, reason = "an async fn would reserve space for the operation twice")]
fn outcome_of<T: Send + 'static>(
    mut op: Op<T>,
    cancel: Arc<ProcessBound<CancelState>>,
) -> impl Future<Output = Outcome<T>> {
    async move {
        let mut cancelled = pin!(match cancel.get() {
            Ok(cancel) => cancel.cancelled(),
            Err(forked) => return Outcome::failed(forked),
        });
        let working = poll_fn(|cx| match cancelled.as_mut().poll(cx) {
            Poll::Ready(()) => {
                Poll::Ready(Outcome::failed(Error::new(ErrorCode::Cancelled, "cancelled by the caller")))
            }
            Poll::Pending => op.poll_outcome(cx),
        });
        let outcome = AssertUnwindSafe(working).catch_unwind().await;
        drop(op);
        outcome.unwrap_or_else(|_| Outcome::failed(lost_task_error()))
    }
}

/// The callback of an operation that only waits for an answer. It is the operation's waker, so the answer's channel keeps it alive,
/// and the runtime has nothing to do until the answer arrives.
struct Report<F: Future, D> {
    runtime: Runtime,
    pending: Mutex<Option<Pending<F, D>>>,
}

struct Pending<F: Future, D> {
    outcome: Pin<Box<MaybeDone<F>>>,
    done: D,
}

impl<F: Future<Output: Send> + Send + 'static, D: FnOnce(F::Output) + Send + 'static> Report<F, D> {
    /// Returns whether the outcome is there. If not, the report is woken when that changes.
    fn poll(self: &Arc<Self>, pending: &mut Pending<F, D>) -> bool {
        pending.outcome.poll_unpin(&mut Context::from_waker(&Waker::from(self.clone()))).is_ready()
    }
}

impl<F: Future<Output: Send> + Send + 'static, D: FnOnce(F::Output) + Send + 'static> Wake for Report<F, D> {
    fn wake(self: Arc<Self>) {
        self.runtime.clone().defer(self);
    }
}

impl<F: Future<Output: Send> + Send + 'static, D: FnOnce(F::Output) + Send + 'static> Deferred
    for Report<F, D>
{
    fn run(self: Arc<Self>) {
        let finished = self.pending.lock().take_if(|pending| self.poll(pending));
        if let Some(Pending { mut outcome, done }) = finished
            && let Some(outcome) = outcome.as_mut().take_output()
        {
            done(outcome);
        }
    }
}
