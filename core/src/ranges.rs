//! The ranges of numeric arguments, for all languages.
//!
//! A binding only checks that a number fits the core's type. If it does not, the binding reports the [`requirement`] from here.

use std::time::Duration;

use crate::error::{ArgumentValue, Error, Result};

/// The values that an argument may have.
pub(crate) struct Range<T> {
    key: &'static str,
    pub(crate) min: T,
    pub(crate) max: T,
    requirement: &'static str,
}

impl<T: PartialOrd + Into<ArgumentValue>> Range<T> {
    /// Fails with `INVALID_ARGUMENT` if the value is out of range.
    pub(crate) fn check(&self, value: T) -> Result<()> {
        if self.min <= value && value <= self.max { Ok(()) } else { Err(self.error(value)) }
    }

    pub(crate) fn error(&self, value: impl Into<ArgumentValue>) -> Error {
        Error::invalid_argument(argument(self.key), value, self.requirement)
    }
}

/// Returns the argument name in `key`. A key is usually just the name. It has a prefix, as in `semaphore.permits`, if several
/// arguments share a name but have different ranges.
pub fn argument(key: &str) -> &str {
    key.split_once('.').map_or(key, |(_, name)| name)
}

macro_rules! ranges {
    ($($(#[$doc:meta])* $name:ident: $type:ty = $key:literal, $min:expr, $max:expr, $text:literal;)*) => {
        $($(#[$doc])* pub(crate) const $name: Range<$type> =
            Range { key: $key, min: $min, max: $max, requirement: concat!("must be ", $text) };)*

        /// Returns the range of a key as error messages state it, or `None` if every value of the argument's type is valid.
        pub fn requirement(key: &str) -> Option<&'static str> {
            match key {
                $($key => Some($name.requirement),)*
                _ => None,
            }
        }
    };
}

const NANOSECOND: Duration = Duration::from_nanos(1);
/// The resolution of the servers' clocks.
const MILLISECOND: Duration = Duration::from_millis(1);

const fn days(count: u64) -> Duration {
    Duration::from_secs(count * 24 * 3600)
}

ranges! {
    /// The server narrows the range further: by default to between 2 and 20 of its ticks of 2 s.
    SESSION_TIMEOUT: Duration = "session_timeout", Duration::from_millis(100), days(1), "from 100 ms to 24 h";
    CONNECT_TIMEOUT: Duration = "connect_timeout", NANOSECOND, Duration::MAX, "greater than 0";
    GRACE_PERIOD: Duration = "grace_period", Duration::ZERO, days(1), "from 0 to 24 h";
    /// The minimum catches values that were meant as a number of locks or in another unit. The maximum is the largest
    /// transaction that a server can be configured to read.
    MAX_EPHEMERAL_BYTES: usize = "max_ephemeral_bytes", 1024, i32::MAX as usize, "from 1024 to 2147483647";

    MAX_HOLD: Duration = "max_hold", NANOSECOND, Duration::MAX, "positive";
    LINGER: Duration = "linger", Duration::ZERO, days(1), "from 0 to 24 h";
    /// The maximum is `i32::MAX`, because Curator counts permits in a Java `int`.
    SEMAPHORE_PERMITS: usize = "semaphore.permits", 1, i32::MAX as usize, "from 1 to 2147483647";
    /// The permits of one call. The semaphore or the limiter narrows the range further.
    PERMITS: u64 = "permits", 1, u64::MAX, "at least 1, and no more than can be granted at once";
    SHARD_COUNT: u32 = "count", 1, 65_536, "from 1 to 65536";
    ATTEMPTS: u32 = "attempts", 1, 1_000_000, "from 1 to 1000000";
    MAX_DELAY: Duration = "max_delay", MILLISECOND, days(100 * 365), "from a millisecond to a century";
    EVERY: Duration = "every", MILLISECOND, days(100 * 365), "from a millisecond to a century";

    COUNTER_WINDOW: Duration = "window_counter.window", MILLISECOND, days(100 * 365), "from 1 ms to 100 years";
    /// The maximum keeps the node below about 100 KB, which matters because every add rewrites it. A short window allows fewer
    /// buckets.
    BUCKETS: u32 = "buckets", 1, 10_000, "from 1 to 10000";

    /// The message says "above 0" because a fractional rate is converted to whole permits over a longer period. The maximum
    /// cannot be raised, because released clients reject a node with a larger limit.
    LIMITER_PERMITS: u64 = "rate_limiter.permits", 1, 1_000_000,
        "above 0, and at most 1000000; count a larger quota in larger units, such as thousands";
    BURST: u64 = "burst", 1, LIMITER_PERMITS.max, "from 1 to 1000000";
    PER: Duration = "per", MILLISECOND, days(31), "from 1 ms to 31 days";
    PAUSE: Duration = "pause.duration", Duration::ZERO, days(31), "from 0 to 31 days";

    /// The maximum keeps a miss guard's record small: it stores an 8-byte timestamp for each miss, and every lookup reads it.
    THRESHOLD: u32 = "threshold", 1, 1000, "from 1 to 1000";
    MISS_WINDOW: Duration = "miss_guard.window", MILLISECOND, days(1), "from 1 ms to 24 h";
    HOLD: Duration = "hold", MILLISECOND, days(1), "from 1 ms to 24 h";
    LOAD_TIMEOUT: Duration = "load_timeout", MILLISECOND, days(1), "from 1 ms to 24 h";
}
