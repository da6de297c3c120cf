//! The two clocks of the core. Nothing else in it asks the system for the time.
//!
//! [`Instant`] is the standard library's type, which any thread may read, even in a child of fork() or at exit. tokio's
//! `Instant` would read the clock of the caller's runtime, which a user's test may have paused while our runtime keeps running.
//! It is used only in builds that run the whole core on virtual time.

use std::time::Duration;

#[cfg(any(simulation, threads))]
pub(crate) use tokio::time::{Instant, interval_at, sleep_until, timeout_at};

#[cfg(not(any(simulation, threads)))]
pub(crate) use real::{Instant, interval_at, sleep_until, timeout_at};

/// The real clock, and tokio's timers for its instants.
#[cfg(not(any(simulation, threads)))]
mod real {
    use tokio::time::{self, Duration, Interval, Sleep, Timeout};

    #[allow(clippy::disallowed_types, reason = "the one place that chooses the clock")]
    pub(crate) type Instant = std::time::Instant;

    pub(crate) fn sleep_until(end: Instant) -> Sleep {
        time::sleep_until(end.into())
    }

    pub(crate) fn timeout_at<F: Future>(end: Instant, future: F) -> Timeout<F> {
        time::timeout_at(end.into(), future)
    }

    pub(crate) fn interval_at(start: Instant, period: Duration) -> Interval {
        time::interval_at(start.into(), period)
    }
}

/// A point in time on a clock that also runs while the machine sleeps.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct BootInstant {
    nanos: u64,
}

impl BootInstant {
    pub(crate) const BOOT: BootInstant = BootInstant { nanos: 0 };

    #[cfg(simulation)]
    pub(crate) fn now() -> BootInstant {
        BootInstant::BOOT + zkcoord_world::Host::current().uptime()
    }

    #[cfg(not(simulation))]
    pub(crate) fn now() -> BootInstant {
        BootInstant::BOOT + uptime()
    }

    pub(crate) fn from_nanos(nanos: u64) -> BootInstant {
        BootInstant { nanos }
    }

    pub(crate) fn as_nanos(self) -> u64 {
        self.nanos
    }

    pub(crate) fn as_micros(self) -> i64 {
        (self.nanos / 1000) as i64
    }

    #[cfg(test)]
    pub(crate) fn from_micros(micros: i64) -> BootInstant {
        BootInstant { nanos: micros as u64 * 1000 }
    }

    /// Returns the time from `self` until `later`, or zero if `later` comes before `self`.
    pub(crate) fn until(self, later: BootInstant) -> Duration {
        Duration::from_nanos(later.nanos.saturating_sub(self.nanos))
    }
}

impl std::ops::Add<Duration> for BootInstant {
    type Output = BootInstant;

    fn add(self, time: Duration) -> BootInstant {
        BootInstant { nanos: self.nanos.saturating_add(time.as_nanos() as u64) }
    }
}

/// Reads a clock that keeps running during suspend. `Instant` stops then on Linux and macOS, so a laptop that wakes up would
/// treat expired leases as valid.
#[cfg(all(unix, not(simulation)))]
fn uptime() -> Duration {
    use rustix::time::{ClockId, clock_gettime};

    #[cfg(target_os = "linux")]
    const CLOCK: ClockId = ClockId::Boottime;
    // On macOS, the monotonic clock "will continue to increment while the system is asleep" (man clock_gettime).
    #[cfg(not(target_os = "linux"))]
    const CLOCK: ClockId = ClockId::Monotonic;
    let time = clock_gettime(CLOCK);
    Duration::new(time.tv_sec as u64, time.tv_nsec as u32)
}

/// Uses `Instant`, because on Windows it is `QueryPerformanceCounter`, which includes standby and hibernation. Adds a second, so
/// that the first reading lies after `BOOT`.
#[cfg(all(windows, not(simulation)))]
fn uptime() -> Duration {
    static FIRST: std::sync::LazyLock<Instant> = std::sync::LazyLock::new(Instant::now);
    Duration::from_secs(1) + FIRST.elapsed()
}
