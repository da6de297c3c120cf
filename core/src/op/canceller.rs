//! Cancelling an operation whose outcome goes to a callback.

use std::future::ready;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use futures_util::FutureExt;
use tokio::sync::Notify;

use crate::error::Result;
use crate::runtime::ProcessBound;
use crate::util::debug::debug_fields;

/// Cancels an operation that was started with [`Op::on_done`](crate::Op::on_done). Dropping it lets the operation go on.
///
/// # Examples
/// ```no_run
/// # fn example(client: zkcoord::Client) {
/// let canceller = client.mutex("/locks/report").acquire().on_done(|outcome| println!("{outcome:?}"));
/// canceller.cancel(); // the callback gets `CANCELLED`, unless the lock was acquired first
/// # }
/// ```
#[derive(Clone)]
pub struct Canceller {
    cancel: Arc<ProcessBound<CancelState>>,
}

debug_fields!(Canceller);

#[derive(Debug, Default)]
pub(super) struct CancelState {
    is_cancelled: AtomicBool,
    /// Wakes each operation that was started with this canceller.
    tasks: Notify,
}

impl CancelState {
    pub(super) fn cancelled(&self) -> impl Future<Output = ()> {
        // Register before checking the flag, so that a cancel in between is not missed.
        let woken = self.tasks.notified();
        if self.is_cancelled.load(Ordering::Acquire) { ready(()).left_future() } else { woken.right_future() }
    }
}

impl Default for Canceller {
    fn default() -> Canceller {
        Canceller::new()
    }
}

impl Canceller {
    /// Returns a canceller for [`Op::on_done_unless`](crate::Op::on_done_unless). Several operations may share it.
    ///
    /// # Examples
    /// ```
    /// let canceller = zkcoord::Canceller::new();
    /// canceller.cancel(); // an operation that is started with it is cancelled at once
    /// ```
    pub fn new() -> Canceller {
        Canceller { cancel: Arc::new(ProcessBound::new(CancelState::default())) }
    }

    /// Returns the shared state, for the future that waits for the operation.
    pub(super) fn shared(&self) -> Arc<ProcessBound<CancelState>> {
        self.cancel.clone()
    }

    /// Checks that this is the process that made the canceller.
    ///
    /// # Errors
    /// `FORKED` in a child of that process.
    ///
    /// # Examples
    /// ```
    /// assert!(zkcoord::Canceller::new().check().is_ok());
    /// ```
    pub fn check(&self) -> Result<()> {
        self.cancel.get().map(drop)
    }

    /// Cancels the operation: its callback gets `CANCELLED`, unless the outcome was on its way already.
    ///
    /// # Examples
    /// ```no_run
    /// # fn example(client: zkcoord::Client) {
    /// let canceller = client.counter("/counters/runs").add(1).on_done(|_| {});
    /// canceller.cancel();
    /// # }
    /// ```
    pub fn cancel(&self) {
        // Do nothing in a child of fork(), where tasks must not be woken.
        if let Ok(cancel) = self.cancel.get() {
            cancel.is_cancelled.store(true, Ordering::Release);
            cancel.tasks.notify_waiters();
        }
    }
}
