//! Durations in messages, in the unit in which the caller's language gives them.

use std::sync::atomic::{AtomicU8, Ordering};
use std::time::Duration;

/// The unit of the durations in error messages and log lines.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum TimeUnit {
    /// The largest unit that fits, as in `1.5s` and `300ms`. The default.
    Any = 0,
    /// Seconds, as in `0.3 s`.
    Seconds = 1,
    /// Milliseconds, as in `300 ms`.
    Milliseconds = 2,
}

static CURRENT: AtomicU8 = AtomicU8::new(TimeUnit::Any as u8);

impl TimeUnit {
    /// Writes the durations of later messages in this unit. For bindings, whose callers know only one unit.
    ///
    /// # Examples
    /// ```
    /// use std::time::Duration;
    /// use zkcoord::{Error, TimeUnit};
    ///
    /// TimeUnit::Seconds.use_in_messages();
    /// let error = Error::invalid_argument("window", Duration::from_micros(500), "must be at least 1 ms");
    /// assert_eq!(error.message(), "window \"0.0005 s\": must be at least 1 ms");
    /// ```
    pub fn use_in_messages(self) {
        CURRENT.store(self as u8, Ordering::Relaxed);
    }

    pub(super) fn current() -> TimeUnit {
        match CURRENT.load(Ordering::Relaxed) {
            1 => TimeUnit::Seconds,
            2 => TimeUnit::Milliseconds,
            _ => TimeUnit::Any,
        }
    }
}

/// Writes a duration for a message.
pub(crate) fn shown(time: Duration) -> String {
    in_unit(time, TimeUnit::current())
}

pub(super) fn in_unit(time: Duration, unit: TimeUnit) -> String {
    match unit {
        TimeUnit::Any => format!("{time:?}"),
        TimeUnit::Seconds => format!("{} s", time.as_secs_f64()),
        // Divide the integer nanoseconds. Multiplying `as_secs_f64()` by 1000 would show rounding errors in the message.
        TimeUnit::Milliseconds => format!("{} ms", time.as_nanos() as f64 / 1e6),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_duration_is_written_in_the_unit_of_the_language() {
        let written = |micros, unit| in_unit(Duration::from_micros(micros), unit);
        assert_eq!(written(1_500_000, TimeUnit::Any), "1.5s");
        assert_eq!(written(1_500_000, TimeUnit::Seconds), "1.5 s");
        assert_eq!(written(300_100, TimeUnit::Milliseconds), "300.1 ms");
        assert_eq!(written(0, TimeUnit::Milliseconds), "0 ms");
    }
}
