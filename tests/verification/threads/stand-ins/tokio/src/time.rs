//! Instants and timers on the virtual clock.

use std::ops::{Add, Sub};
use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::Duration;

use futures_util::FutureExt;
use stand_in_std::clock::{self, Timer};
pub use tokio::time::MissedTickBehavior;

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

    pub fn checked_sub(&self, time: Duration) -> Option<Instant> {
        self.0.checked_sub(time).map(Instant)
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

/// Only connections use intervals, and no model has one, so this stays on tokio's clock.
pub fn interval_at(start: Instant, period: Duration) -> tokio::time::Interval {
    tokio::time::interval_at(tokio::time::Instant::now() + (start - Instant::now()), period)
}

#[derive(Debug)]
pub struct Elapsed;

pub fn timeout<F: Future>(time: Duration, future: F) -> Timeout<F> {
    timeout_at(Instant::now() + time, future)
}

pub fn timeout_at<F: Future>(end: Instant, future: F) -> Timeout<F> {
    Timeout { future: Box::pin(future), timer: sleep_until(end) }
}

/// A named type, like tokio's. With an `async fn`, the compiler cannot prove that every caller is `Send`.
pub struct Timeout<F> {
    future: Pin<Box<F>>,
    timer: Timer,
}

impl<F: Future> Future for Timeout<F> {
    type Output = Result<F::Output, Elapsed>;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
        match self.future.poll_unpin(context) {
            Poll::Ready(output) => Poll::Ready(Ok(output)),
            Poll::Pending => self.timer.poll_unpin(context).map(|()| Err(Elapsed)),
        }
    }
}
