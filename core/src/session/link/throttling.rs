//! Retries the requests that an overloaded server throttles.
//!
//! A server with `throttled_op_wait_time` answers a request that has waited too long with "throttled" (-127), and does not apply
//! it. That request is sent again after a pause. A later read may be answered meanwhile, although it depends on the request, such
//! as a `sync`. So such a read is repeated too, once no retry is pending.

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
    answers: AtomicU64,
    /// The number of requests that are being repeated.
    repeating: AtomicUsize,
}

impl Throttling {
    /// Returns the number of answers so far that said "throttled".
    pub(super) fn answers(&self) -> u64 {
        self.answers.load(Ordering::Acquire)
    }

    /// Returns whether a request is being repeated. A read that is sent now would overtake it.
    pub(super) fn is_repeating(&self) -> bool {
        self.repeating.load(Ordering::Acquire) != 0
    }

    /// Waits before a request is made again: for a pause if it was `throttled` itself, and otherwise until no other request is
    /// being repeated. `repeat` belongs to the request.
    pub(super) fn pause<'a>(
        &'a self,
        throttled: bool,
        repeat: &mut Option<Repeat<'a>>,
    ) -> Pin<Box<dyn Future<Output = ()> + Send + 'a>> {
        if throttled {
            repeat.get_or_insert_with(|| Repeat::begin(self));
            self.answers.fetch_add(1, Ordering::AcqRel);
        }
        Box::pin(async move {
            loop {
                tokio::time::sleep(PAUSE).await;
                if throttled || !self.is_repeating() {
                    return;
                }
            }
        })
    }
}

/// A request that is being repeated. It counts as done when this is dropped.
pub(super) struct Repeat<'a>(&'a Throttling);

impl<'a> Repeat<'a> {
    fn begin(throttling: &'a Throttling) -> Repeat<'a> {
        throttling.repeating.fetch_add(1, Ordering::AcqRel);
        Repeat(throttling)
    }
}

impl Drop for Repeat<'_> {
    fn drop(&mut self) {
        self.0.repeating.fetch_sub(1, Ordering::AcqRel);
    }
}
