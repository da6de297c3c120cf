//! Delays the next write briefly, so that threads that change a node in a loop share one write.
//!
//! Such threads get their answers together, and send their next requests in quick succession. If the writer wrote as soon as the
//! first request arrived, the others would have to wait for two writes. So it waits between writes:
//!
//! 1. The writer waits until as many new requests have arrived as it has just answered, but only for a fraction of the last write's
//!    duration. After that limit, the next request ends the wait. If none arrives, a timer ends it, up to two milliseconds late.
//! 2. The more often the callers miss the limit, the less often the writer waits.
//! 3. The writer does not wait for a single caller, or for so many that they keep the client busy during a write. Nor does it
//!    wait before its [third](MIN_CONSECUTIVE_WRITES) consecutive write, or while it competes with the writes of other clients.

use std::ops::RangeInclusive;
use std::sync::atomic::{AtomicU8, Ordering};
use std::time::Duration;

/// The writer only waits if the number of callers is in this range.
const CALLERS_WORTH_WAITING_FOR: RangeInclusive<usize> = 2..=64;

/// After this many consecutive writes, the callers are assumed to be threads that call in a loop.
const MIN_CONSECUTIVE_WRITES: u32 = 3;

/// The wait is limited to the duration of the last write divided by this number. For comparison, 16 threads on two processors
/// need a tenth of a write's duration to send their next requests.
const WAIT_DIVISOR: u32 = 4;

const MAX_WAIT: Duration = Duration::from_millis(5);

/// The cap on the back-off exponent *n*. The writer waits for more requests after only one in 2^*n* writes. A wait that fails
/// to collect the requests raises *n*, and a successful wait lowers it.
const MAX_BACKOFF_EXPONENT: u8 = 10;

/// Decides whether, and for how long, a ledger's writer waits for more requests.
#[derive(Debug, Default)]
pub(super) struct BatchWindow {
    backoff_exponent: AtomicU8,
}

/// How a wait ended.
#[derive(Clone, Copy, Debug)]
pub(super) enum WindowEnd {
    /// All requests came in time.
    Filled,
    /// A request came late.
    Late,
    /// The timer ended the wait. This is the costliest case, because the timer can take longer than a write.
    TimedOut,
}

impl BatchWindow {
    /// Returns how long to wait for `callers` requests, or `None` to write at once. `writes` counts the consecutive writes so
    /// far, `took` is the duration of the last one, and `random` is in `0.0..1.0`.
    pub(super) fn length(
        &self,
        writes: u32,
        callers: usize,
        took: Duration,
        random: f64,
    ) -> Option<Duration> {
        let is_drawn = random * f64::from(1 << self.backoff_exponent.load(Ordering::Relaxed)) < 1.0;
        (writes >= MIN_CONSECUTIVE_WRITES && CALLERS_WORTH_WAITING_FOR.contains(&callers) && is_drawn)
            .then(|| (took / WAIT_DIVISOR).min(MAX_WAIT))
    }

    /// Records how a wait ended, which adjusts how often the writer waits (step 2).
    pub(super) fn record(&self, end: WindowEnd) {
        let backoff_exponent = self.backoff_exponent.load(Ordering::Relaxed);
        let backoff_exponent = match end {
            WindowEnd::Filled => backoff_exponent.saturating_sub(1),
            WindowEnd::Late => backoff_exponent + 1,
            WindowEnd::TimedOut => backoff_exponent + 3,
        };
        self.backoff_exponent.store(backoff_exponent.min(MAX_BACKOFF_EXPONENT), Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TOOK: Duration = Duration::from_millis(4);

    #[test]
    fn a_steady_writer_waits_for_some_callers_for_a_share_of_a_write() {
        let length = |writes, callers, took| BatchWindow::default().length(writes, callers, took, 0.99);
        assert_eq!([length(3, 2, TOOK), length(3, 64, TOOK)], [Some(Duration::from_millis(1)); 2]);
        assert_eq!(length(3, 2, TOOK * 100), Some(MAX_WAIT));
        assert_eq!([length(2, 2, TOOK), length(3, 1, TOOK), length(3, 65, TOOK)], [None; 3]);
    }

    #[test]
    fn a_writer_waits_more_rarely_after_waits_in_vain() {
        let window = BatchWindow::default();
        let waits_of_1024_after = |end| {
            window.record(end);
            (0..1024).filter_map(|draw| window.length(3, 2, TOOK, f64::from(draw) / 1024.0)).count()
        };
        use WindowEnd::{Filled, Late, TimedOut};
        let ends = [Filled, Late, TimedOut, Filled, TimedOut, TimedOut, TimedOut, Filled];
        assert_eq!(ends.map(waits_of_1024_after), [1024, 512, 64, 128, 16, 2, 1, 2]);
    }
}
