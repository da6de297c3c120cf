//! An answer with a deadline.
//!
//! The caller polls the answer itself, so an outcome reaches it directly. A timer of the runtime enforces the deadline, because a
//! request must be withdrawn on time even if nobody is polling its operation.

use std::sync::Arc;
use std::task::{Context, Poll, Waker};

use futures_util::FutureExt;
use parking_lot::Mutex;
use tokio::sync::oneshot;
use tokio::sync::oneshot::error::{RecvError, TryRecvError};

use super::Answer;
use crate::error::Result;
use crate::runtime::{Deferred, Runtime, TimerKey};
use crate::util::time::Instant;

/// The caller's side. Dropping it cancels the timer and drops the answer.
pub(crate) struct Timed<T>(Arc<Shared<T, dyn Send + Sync>>);

/// The state that the caller shares with the timer. `E` holds the function that makes the outcome of a timeout, which only the timer needs.
struct Shared<T, E: ?Sized> {
    runtime: Runtime,
    timer: TimerKey,
    waiting: Mutex<Waiting<T>>,
    timed_out: E,
}

struct Waiting<T> {
    answer: Answer<T>,
    caller: Waker,
}

impl<T: Send + 'static> Timed<T> {
    pub(super) fn new(
        runtime: &Runtime,
        deadline: Instant,
        answer: Answer<T>,
        timed_out: impl FnOnce() -> Result<T> + Send + 'static,
    ) -> Timed<T> {
        let shared = Arc::new(Shared {
            runtime: runtime.clone(),
            timer: runtime.timer_key(deadline),
            waiting: Mutex::new(Waiting { answer, caller: Waker::noop().clone() }),
            timed_out: Mutex::new(Some(timed_out)),
        });
        runtime.set_timer(shared.timer, shared.clone());
        Timed(shared)
    }
}

impl<T> Timed<T> {
    pub(super) fn poll(&self, cx: &mut Context<'_>) -> Poll<Result<Result<T>, RecvError>> {
        let mut waiting = self.0.waiting.lock();
        waiting.caller.clone_from(cx.waker());
        waiting.answer.poll_unpin(cx)
    }

    pub(super) fn try_recv(&self) -> Result<Result<T>, TryRecvError> {
        self.0.waiting.lock().answer.try_recv()
    }
}

impl<T> Drop for Timed<T> {
    fn drop(&mut self) {
        self.0.runtime.cancel_timer(self.0.timer);
    }
}

impl<T: Send, F: FnOnce() -> Result<T> + Send> Deferred for Shared<T, Mutex<Option<F>>> {
    /// Moves the caller to a new channel, and sends it the outcome that has arrived in time, or else that of the timeout.
    fn run(self: Arc<Self>) {
        let Some(timed_out) = self.timed_out.lock().take() else { return };
        let (sender, receiver) = oneshot::channel();
        let replacement = Waiting { answer: receiver.into(), caller: Waker::noop().clone() };
        let Waiting { mut answer, caller } = std::mem::replace(&mut *self.waiting.lock(), replacement);
        caller.wake();
        let received = answer.try_recv();
        // Withdraw the request first, because the error may describe the queue that it has left.
        drop(answer);
        match received {
            Ok(outcome) => drop(sender.send(outcome)),
            Err(TryRecvError::Empty) => drop(sender.send(timed_out())),
            Err(TryRecvError::Closed) => {}
        }
    }
}
