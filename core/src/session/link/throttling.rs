//! Retries the requests that an overloaded server throttles.
//!
//! A server with `throttled_op_wait_time` answers a request that has waited too long with "throttled" (-127), and does not
//! apply it. That request is sent again after a pause. Meanwhile the server may answer a later read that was meant to follow
//! the request, as a read follows a `sync`. So that read is retried too, once no other retry is pending.

use std::future::Future;
use std::pin::Pin;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::time::Duration;

/// The pause before a throttled request is sent again.
const PAUSE: Duration = Duration::from_millis(50);

/// The throttled requests of one link.
#[derive(Debug, Default)]
pub(super) struct Throttling {
    /// The number of answers so far that said "throttled".
    throttled_responses: AtomicU64,
    /// The number of requests that are being repeated.
    retries_in_progress: AtomicUsize,
}

impl Throttling {
    /// Returns the number of answers so far that said "throttled".
    pub(super) fn throttled_responses(&self) -> u64 {
        self.throttled_responses.load(Ordering::Acquire)
    }

    /// Returns whether a request is being repeated. A read that is sent now would overtake it.
    pub(super) fn is_retrying(&self) -> bool {
        self.retries_in_progress.load(Ordering::Acquire) != 0
    }

    /// Returns the wait before a request is sent again. A `throttled` request waits for [`PAUSE`], and gets a guard in `repeat`
    /// that counts it as being retried. Any other request waits until all retries have finished.
    pub(super) fn pause<'a>(
        &'a self,
        throttled: bool,
        repeat: &mut Option<RetryGuard<'a>>,
    ) -> Pin<Box<dyn Future<Output = ()> + Send + 'a>> {
        if throttled {
            repeat.get_or_insert_with(|| RetryGuard::begin(self));
            self.throttled_responses.fetch_add(1, Ordering::AcqRel);
        }
        Box::pin(async move {
            loop {
                tokio::time::sleep(PAUSE).await;
                if throttled || !self.is_retrying() {
                    return;
                }
            }
        })
    }
}

/// A guard that counts one throttled request as being retried, until it is dropped.
pub(super) struct RetryGuard<'a>(&'a Throttling);

impl<'a> RetryGuard<'a> {
    fn begin(throttling: &'a Throttling) -> RetryGuard<'a> {
        throttling.retries_in_progress.fetch_add(1, Ordering::AcqRel);
        RetryGuard(throttling)
    }
}

impl Drop for RetryGuard<'_> {
    fn drop(&mut self) {
        self.0.retries_in_progress.fetch_sub(1, Ordering::AcqRel);
    }
}
