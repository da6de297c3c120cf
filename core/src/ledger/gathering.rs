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
use std::sync::atomic::Ordering;
use std::time::Duration;

use tokio::time::timeout;

use super::AnyLedger;
use crate::util::time::Instant;

/// The numbers of callers that the writer waits for.
const CALLERS: RangeInclusive<usize> = 2..=64;

/// The number of writes without a pause after which the callers are taken for threads that ask again and again.
pub(super) const STEADY: u32 = 3;

/// The time in which the callers are to come back, as a share of the time of a write. 16 threads on two processors need a tenth.
const SHARE: u32 = 4;

const MAX_WAIT: Duration = Duration::from_millis(5);

/// The writer waits after one of 2^*n* writes, where *n* grows with each wait in vain, up to this, and shrinks with each other one.
const MAX_IN_VAIN: u8 = 10;

impl dyn AnyLedger {
    /// Waits for the next requests of so many callers, after a write that took so long.
    pub(super) async fn gather(&self, callers: usize, took: Duration) {
        let in_vain = self.about().waits_in_vain.load(Ordering::Relaxed);
        if !CALLERS.contains(&callers) || fastrand::u32(0..1 << in_vain) > 0 {
            return;
        }
        let longest = (took / SHARE).min(MAX_WAIT);
        let until = Instant::now() + longest;
        let Some(complete) = self.wait_for(callers, until) else { return };
        let in_vain = match timeout(longest, complete).await {
            Ok(_) if Instant::now() < until => in_vain.saturating_sub(1),
            Ok(_) => in_vain + 1,
            // That took longer than some writes.
            Err(_) => in_vain + 3,
        };
        self.about().waits_in_vain.store(in_vain.min(MAX_IN_VAIN), Ordering::Relaxed);
    }
}
