//! Lets threads that change a node again and again share each write.
//!
//! They are answered together, and ask again one after the other, within a fraction of the time of a write. A write for the first of them
//! would let the others wait for two. So the writer waits for a moment before the next one:
//!
//! 1. It waits until as many requests are queued as it has answered and found queued, or until one comes later than after a share of the
//!    time that the last write took. If none comes any more, a timer ends the wait, up to two milliseconds after that share.
//! 2. The more often they did not come in time, the more rarely it waits.
//! 3. It does not wait for a single caller, nor for so many that the client is busy with them while it writes, nor before its
//!    [third](STEADY) write without a pause, nor while other clients write too.

use std::ops::RangeInclusive;
use std::sync::atomic::{AtomicU8, Ordering};
use std::time::Duration;

/// The numbers of callers that the writer waits for.
const CALLERS: RangeInclusive<usize> = 2..=64;

/// The number of writes without a pause after which the callers are taken for threads that ask again and again.
const STEADY: u32 = 3;

/// The time in which the callers are to come back, as a share of the time of a write. 16 threads on two processors need a tenth.
const SHARE: u32 = 4;

const MAX_WAIT: Duration = Duration::from_millis(5);

/// The writer waits after one of 2^*n* writes, where *n* grows with each wait in vain, up to this, and shrinks with each other one.
const MAX_IN_VAIN: u8 = 10;

/// The wait of a ledger's writer for the next requests.
#[derive(Debug, Default)]
pub(super) struct BatchWindow {
    in_vain: AtomicU8,
}

/// The way in which a wait has ended.
#[derive(Clone, Copy, Debug)]
pub(super) enum WindowEnd {
    /// All requests came in time.
    Filled,
    /// A request came late.
    Late,
    /// The timer ended it, which takes longer than some writes.
    TimedOut,
}

impl BatchWindow {
    /// Returns for how long to wait for so many callers, if at all. The writer has made `writes` without a pause, and the last one `took`
    /// so long. `random` is in `0.0..1.0`.
    pub(super) fn length(
        &self,
        writes: u32,
        callers: usize,
        took: Duration,
        random: f64,
    ) -> Option<Duration> {
        let is_drawn = random * f64::from(1 << self.in_vain.load(Ordering::Relaxed)) < 1.0;
        (writes >= STEADY && CALLERS.contains(&callers) && is_drawn).then(|| (took / SHARE).min(MAX_WAIT))
    }

    /// Step 2.
    pub(super) fn record(&self, end: WindowEnd) {
        let in_vain = self.in_vain.load(Ordering::Relaxed);
        let in_vain = match end {
            WindowEnd::Filled => in_vain.saturating_sub(1),
            WindowEnd::Late => in_vain + 1,
            WindowEnd::TimedOut => in_vain + 3,
        };
        self.in_vain.store(in_vain.min(MAX_IN_VAIN), Ordering::Relaxed);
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
