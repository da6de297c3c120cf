//! When the offer in a limiter's node was last renewed.
//!
//! Clients of earlier releases share the node and refuse any new field. So the offer's age goes into the last four digits of the time
//! of the last write: [`AGE_OFFSET`] plus the age in seconds. Any other digits mean that the write itself renewed the offer. That
//! suits the earlier releases, whose writes do not show which limit they want: no offer lapses while they use the limiter.
//!
//! By chance, one in 10,000 writes of an earlier release looks like a lapsed offer. The offer's client restores it with its next
//! request.

use std::time::Duration;

const SECOND: i64 = 1_000_000;

/// Once the offer is this many seconds old, a client writes the node just to renew it.
pub(super) const RENEW_AFTER: i64 = 5;

/// The age at which an offer lapses, in seconds. It must exceed the longest gap between renewals: a client whose callers are all
/// waiting sends a request only every ten seconds, and renews only offers older than [`RENEW_AFTER`].
pub(super) const LAPSE_AFTER: i64 = 20;

/// [`LAPSE_AFTER`] as a duration.
pub(crate) const OFFER_LIFETIME: Duration = Duration::from_secs(LAPSE_AFTER as u64);

/// By how many microseconds the stored time of a write can precede the real one.
pub(super) const MAX_TIMESTAMP_LAG: i64 = 13_000;

const AGE_MODULUS: i64 = 10_000;
const AGE_OFFSET: i64 = 7300;

/// Returns the age at `now`, in seconds, of the offer in a node that was `written` at this time.
pub(super) fn age(written: i64, now: i64) -> i64 {
    stored_age(written) + (now / SECOND - written / SECOND).max(0)
}

/// Returns the timestamp to store for a write at `now`, with the offer's `age` encoded in its last digits. The timestamp is at
/// most 13 ms before `now`, and never after it.
pub(super) fn timestamp_with_age(now: i64, age: i64) -> i64 {
    if age == 0 || now < AGE_MODULUS {
        return now - stored_age(now);
    }
    let marked = (now / AGE_MODULUS - 1) * AGE_MODULUS + AGE_OFFSET;
    marked + (age - (now / SECOND - marked / SECOND)).min(LAPSE_AFTER)
}

fn stored_age(written: i64) -> i64 {
    Some(written % AGE_MODULUS - AGE_OFFSET).filter(|age| (0..=LAPSE_AFTER).contains(age)).unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_age_is_read_back_at_any_time() {
        for now in 100 * SECOND - AGE_MODULUS..100 * SECOND + 2 * AGE_MODULUS {
            for seconds in [0, 1, 19, 20, 5000] {
                let written = timestamp_with_age(now, seconds);
                assert!((now - MAX_TIMESTAMP_LAG..=now).contains(&written));
                assert_eq!(age(written, now).min(LAPSE_AFTER), seconds.min(LAPSE_AFTER), "at {now}");
            }
        }
    }
}
