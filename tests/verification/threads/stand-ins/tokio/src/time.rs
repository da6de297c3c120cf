//! Instants and timers on the virtual clock.

use std::ops::{Add, Sub};
use std::pin::pin;
use std::time::Duration;

use futures_util::future::{Either, select};
use stand_in_std::clock::{self, Timer};
pub use tokio::time::{MissedTickBehavior, interval};

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Instant(Duration);

impl Instant {
    pub fn now() -> Instant {
        Instant(clock::now())
    }

    pub fn elapsed(&self) -> Duration {
        Instant::now() - *self
    }

    pub fn checked_add(&self, time: Duration) -> Option<Instant> {
        self.0.checked_add(time).map(Instant)
    }

    pub fn saturating_duration_since(&self, earlier: Instant) -> Duration {
        *self - earlier
    }
}

impl Add<Duration> for Instant {
    type Output = Instant;

    fn add(self, time: Duration) -> Instant {
        Instant(self.0 + time)
    }
}

impl Sub for Instant {
    type Output = Duration;

    fn sub(self, earlier: Instant) -> Duration {
        self.0.saturating_sub(earlier.0)
    }
}

pub fn sleep(time: Duration) -> Timer {
    Timer::at(clock::now().saturating_add(time))
}

pub fn sleep_until(end: Instant) -> Timer {
    Timer::at(end.0)
}

#[derive(Debug)]
pub struct Elapsed;

pub fn timeout<F: Future>(time: Duration, future: F) -> impl Future<Output = Result<F::Output, Elapsed>> {
    timeout_at(Instant::now() + time, future)
}

pub async fn timeout_at<F: Future>(end: Instant, future: F) -> Result<F::Output, Elapsed> {
    match select(pin!(future), sleep_until(end)).await {
        Either::Left((output, _)) => Ok(output),
        Either::Right(_) => Err(Elapsed),
    }
}
