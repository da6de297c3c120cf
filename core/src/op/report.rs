//! Passes the outcome of an operation on to a function of the caller.

use std::future::poll_fn;
use std::panic::AssertUnwindSafe;

use futures_util::FutureExt;

use super::{Canceller, Op, Outcome, Stage, lost_task_error};
use crate::error::{Error, ErrorCode};
use crate::runtime::callback;

/// Runs a started operation in a task until it is done or cancelled, drops it, and calls `done`. If the operation cannot run in
/// this process, `done` gets the error on the callback thread.
pub(super) fn report<T: Send + 'static>(
    mut op: Op<T>,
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
    let _detached = runtime.spawn(async move {
        let working = async {
            match cancel.get() {
                Ok(cancel) => tokio::select! {
                    biased;
                    () = cancel.cancelled() => {
                        Outcome::failed(Error::new(ErrorCode::Cancelled, "cancelled by the caller"))
                    }
                    outcome = poll_fn(|cx| op.poll_outcome(cx)) => outcome,
                },
                Err(forked) => Outcome::failed(forked),
            }
        };
        let outcome = AssertUnwindSafe(working).catch_unwind().await;
        drop(op);
        done(outcome.unwrap_or_else(|_| Outcome::failed(lost_task_error())));
    });
}
