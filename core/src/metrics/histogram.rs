//! Durations in fixed buckets.

use std::fmt;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

/// The upper bounds of the buckets, in microseconds. They range from a single round trip to the time for which a long job holds
/// its lock.
const BOUNDS: [u64; 17] = [
    1_000,
    2_500,
    5_000,
    10_000,
    25_000,
    50_000,
    100_000,
    250_000,
    500_000,
    1_000_000,
    2_500_000,
    5_000_000,
    10_000_000,
    30_000_000,
    60_000_000,
    300_000_000,
    3_600_000_000,
];

/// The numbers of durations in each bucket, and their sum.
#[derive(Default)]
pub(crate) struct Histogram {
    /// The count in each bucket. The last bucket has no upper bound.
    counts: [AtomicU64; BOUNDS.len() + 1],
    /// The sum, in microseconds because nanoseconds would overflow after three weeks of 10,000 held locks.
    microseconds: AtomicU64,
}

/// The durations of the requests of a client, over all its connections.
#[derive(Default)]
pub(crate) struct RequestDurations {
    pub(crate) reads: Histogram,
    pub(crate) writes: Histogram,
}

impl Histogram {
    pub(crate) fn record(&self, time: Duration) {
        let microseconds = time.as_secs().saturating_mul(1_000_000) + u64::from(time.subsec_micros());
        // Search linearly from the smallest bound, which is fastest for the short calls where overhead matters.
        let bucket = BOUNDS.iter().position(|bound| microseconds <= *bound).unwrap_or(BOUNDS.len());
        self.counts[bucket].fetch_add(1, Ordering::Relaxed);
        self.microseconds.fetch_add(microseconds, Ordering::Relaxed);
    }

    pub(super) fn is_empty(&self) -> bool {
        self.counts.iter().all(|count| count.load(Ordering::Relaxed) == 0)
    }

    /// Returns each bound in seconds, with the number of durations up to it. The last bound is infinite.
    pub(super) fn buckets(&self) -> Vec<(f64, u64)> {
        let bounds = BOUNDS.iter().map(|bound| seconds(*bound)).chain([f64::INFINITY]);
        let counts = self.counts.iter().scan(0, |total, count| {
            *total += count.load(Ordering::Relaxed);
            Some(*total)
        });
        bounds.zip(counts).collect()
    }

    /// Returns the sum in seconds.
    pub(super) fn sum(&self) -> f64 {
        seconds(self.microseconds.load(Ordering::Relaxed))
    }
}

impl fmt::Debug for RequestDurations {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("RequestDurations").finish_non_exhaustive()
    }
}

fn seconds(microseconds: u64) -> f64 {
    microseconds as f64 / 1e6
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_bucket_has_the_durations_up_to_its_bound() {
        let histogram = Histogram::default();
        [0, 1_000, 1_001, 7_200_000_000]
            .map(Duration::from_micros)
            .iter()
            .for_each(|it| histogram.record(*it));
        let buckets = histogram.buckets();
        assert_eq!(buckets[..2], [(0.001, 2), (0.0025, 3)]);
        assert_eq!(buckets[16..], [(3600.0, 3), (f64::INFINITY, 4)]);
        assert_eq!(histogram.sum(), 7200.002001);
    }
}
