//! Estimates the leader's clock from the timestamps of this client's writes. The clocks of different clients are never compared.
//!
//! ZooKeeper stamps a write with its leader's time (`mtime`). A write of this client that was sent at local time *s*,
//! answered at *r* and stamped *m* was stamped somewhere between *s* and *r*. So at any later local time *t* the leader's
//! clock shows at least *m + (t - r)* and at most *m + 1 ms + (t - s)*. Every further write narrows that range.
//!
//! An estimate is valid only for the link on which it was made. A new leader has a different clock, and a server drops its
//! clients when its leader changes (`closeAllConnections` in ZooKeeper's `Learner.shutdown` and `Leader.shutdown`). If the
//! leader's clock is stepped, the next write's range does not overlap the known range, and replaces it. So a leader whose clock
//! is off by a second shifts all windows by a second.

use std::time::Duration;

use parking_lot::Mutex;

use super::Link;
use crate::session::protocol::{NodeMode, Write, Written};
use crate::util::time::BootInstant;

/// Returns a transaction that reveals the leader's time. It creates, writes and deletes a node, so no client ever sees the
/// node, and the response to the write contains the `mtime`.
pub(crate) fn time_probe(path: &str) -> [Write<'_>; 3] {
    [
        Write::Create { path, data: b"", mode: NodeMode::Ephemeral },
        Write::Set { path, data: b"", version: None },
        Write::Delete { path, version: None },
    ]
}

/// The time on the leader's clock, as a range: microseconds since 1970.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct LeaderTimeRange {
    pub(crate) earliest: i64,
    pub(crate) latest: i64,
}

/// The range of the offset of the leader's clock from the local clock, in microseconds.
#[derive(Clone, Copy, Debug)]
struct Offset {
    low: i64,
    high: i64,
    observed: BootInstant,
    /// The number of the link over which it was observed.
    link: u64,
}

/// The time for which an observation is valid.
const MAX_AGE: Duration = Duration::from_secs(60);

/// The drift between two clocks, in microseconds per second: the fastest that ntpd slews a clock.
const MAX_DRIFT_PPM: u64 = 500;

/// This client's estimate of the leader's clock.
#[derive(Debug, Default)]
pub(crate) struct ServerClock {
    offset: Mutex<Option<Offset>>,
}

impl ServerClock {
    /// Updates the estimate from a write that the leader stamped with `mtime`, in milliseconds since 1970.
    fn observe(&self, link: u64, mtime: i64, sent: BootInstant, answered: BootInstant) {
        let low = mtime * 1000 - answered.as_micros();
        let high = mtime * 1000 + 1000 - sent.as_micros();
        let mut offset = self.offset.lock();
        let known = offset.filter(|known| known.link == link).map(|known| known.widened(answered));
        let (low, high) = match known {
            Some(known) if known.low <= high && low <= known.high => {
                (low.max(known.low), high.min(known.high))
            }
            _ => (low, high),
        };
        *offset = Some(Offset { low, high, observed: answered, link });
    }

    /// Updates the estimate from the response to a transaction that was sent at `sent`. Call it as soon as the response arrives.
    pub(crate) fn note(&self, link: &Link, written: &[Written], sent: BootInstant) {
        // Use the first `mtime` in the response, since all members of a transaction have the same one.
        let mtime = written.iter().find_map(|written| match written {
            Written::Set { mtime, .. } => Some(*mtime),
            Written::Created { .. } | Written::Other => None,
        });
        if let Some(mtime) = mtime {
            self.observe(link.number(), mtime, sent, BootInstant::now());
        }
    }

    /// Returns the current time of the leader behind the link with this number. Returns `None` if no write over that link has
    /// been observed within the last minute.
    pub(crate) fn now_over(&self, link: u64) -> Option<LeaderTimeRange> {
        self.offset.lock().filter(|known| known.link == link).and_then(Offset::now)
    }
}

impl Offset {
    fn now(self) -> Option<LeaderTimeRange> {
        let now = BootInstant::now();
        if self.observed.until(now) > MAX_AGE {
            return None;
        }
        let Offset { low, high, .. } = self.widened(now);
        Some(LeaderTimeRange { earliest: now.as_micros() + low, latest: now.as_micros() + high })
    }

    /// Returns the range widened by the drift since the observation.
    fn widened(self, now: BootInstant) -> Offset {
        let drift = (self.observed.until(now).as_secs() * MAX_DRIFT_PPM) as i64;
        Offset { low: self.low - drift, high: self.high + drift, ..self }
    }
}

impl LeaderTimeRange {
    /// An unknown time, represented as the widest possible range.
    pub(crate) const UNKNOWN: LeaderTimeRange = LeaderTimeRange { earliest: i64::MIN, latest: i64::MAX };
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: i64 = 1_000_000;

    #[test]
    fn each_write_narrows_the_range_and_a_clock_that_was_set_replaces_it() {
        let clock = ServerClock::default();
        assert_eq!(clock.now_over(1), None);
        let now = BootInstant::now();
        let ago = |micros: i64| BootInstant::from_micros(now.as_micros() - micros);
        let within = |low: i64, high: i64| {
            let LeaderTimeRange { earliest, latest } = clock.now_over(1).unwrap();
            let passed = BootInstant::now().as_micros() - now.as_micros();
            assert!(earliest >= low && latest <= high + passed, "{earliest}..{latest}, not in {low}..{high}");
        };
        // Sent 30 ms ago, answered 10 ms ago, stamped 500 s.
        clock.observe(1, 500_000, ago(30_000), ago(10_000));
        within(500 * SECOND + 10_000, 500 * SECOND + 31_000);
        // Stamped 5 ms later and answered quickly.
        clock.observe(1, 500_010, ago(12_000), ago(9_000));
        within(500 * SECOND + 19_000, 500 * SECOND + 23_000);
        // The clock was set back by 7 s.
        clock.observe(1, 493_000, ago(8_000), ago(6_000));
        within(493 * SECOND + 6_000, 493 * SECOND + 9_000);
    }

    #[test]
    fn an_observation_over_one_link_does_not_count_for_the_next_link() {
        let clock = ServerClock::default();
        let now = BootInstant::now();
        let ago = |micros: i64| BootInstant::from_micros(now.as_micros() - micros);
        clock.observe(1, 500_000, ago(2_000), ago(1_000));
        assert_eq!(clock.now_over(2), None);
        // The clock of the second leader is 1 ms ahead, so the first leader's range would narrow this one wrongly.
        clock.observe(2, 500_030, ago(30_000), now);
        assert_eq!(clock.now_over(1), None);
        let LeaderTimeRange { earliest, latest } = clock.now_over(2).unwrap();
        assert!(latest - earliest >= 31_000, "{earliest}..{latest}");
    }
}
