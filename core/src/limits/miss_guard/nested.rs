//! Tracks the loads that enclose a lookup, so that a loader that looks up its own key fails instead of deadlocking.
//!
//! Each load has a numeric ID. [`load`](super::MissGuard::load) assigns one, and tracks which loaders are running in the calling
//! thread. Other callers supply their own IDs. A caller that loads one key at a time, such as a thread, may always use the same
//! ID.

use std::cell::RefCell;
use std::future::{Future, poll_fn};
use std::pin::pin;

use super::MissGuard;

thread_local! {
    /// The loads whose loaders this thread is polling, the outermost first.
    static RUNNING: RefCell<Vec<u64>> = const { RefCell::new(Vec::new()) };
}

impl MissGuard {
    /// Identifies the load on whose behalf [`begin`](MissGuard::begin) is called, so that looking up a key that it is already
    /// loading fails with `WOULD_DEADLOCK` instead of hanging. `loads` has the IDs of any enclosing loads, followed by the
    /// caller's own, such as its thread ID. [`load`](MissGuard::load) does this automatically.
    ///
    /// # Examples
    /// ```no_run
    /// # fn example(client: zkcoord::Client) -> zkcoord::Result<()> {
    /// let users = client.miss_guard("/misses/users").loaded_by([zkcoord::thread_owner()]);
    /// let turn = users.begin("user-42").wait()?;
    /// assert_eq!(users.begin("user-42").wait().unwrap_err().code(), zkcoord::ErrorCode::WouldDeadlock);
    /// # Ok(()) }
    /// ```
    #[must_use]
    pub fn loaded_by(mut self, loads: impl Into<Vec<u64>>) -> MissGuard {
        self.loads.within = loads.into();
        self
    }
}

/// Returns the loads whose loaders are running in this thread, and then those that the caller has named.
pub(super) fn with_running(named: &[u64]) -> Vec<u64> {
    RUNNING.with_borrow(|running| [running, named].concat())
}

/// Runs the loader of a load. Lookups that it makes know that they are part of this load.
pub(super) async fn run<F: Future>(load: u64, loader: F) -> F::Output {
    let mut loader = pin!(loader);
    poll_fn(|context| {
        let _running = Running::begin(load);
        loader.as_mut().poll(context)
    })
    .await
}

/// Marks a load as running in this thread until it is dropped, even if the loader panics.
struct Running;

impl Running {
    fn begin(load: u64) -> Running {
        RUNNING.with_borrow_mut(|running| running.push(load));
        Running
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        let _ended = RUNNING.with_borrow_mut(Vec::pop);
    }
}
