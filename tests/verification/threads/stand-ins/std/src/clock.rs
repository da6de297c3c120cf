//! The virtual clock. It stands still until all threads wait (`schedule.rs`), or until a model moves it.

use std::collections::BTreeMap;
use std::pin::Pin;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll, Waker};
use std::time::Duration;

pub(crate) const START: Duration = Duration::from_secs(1000);

struct Clock {
    now: Duration,
    /// By their time and their number.
    timers: BTreeMap<(Duration, u64), Waker>,
    made: u64,
}

fn clock() -> MutexGuard<'static, Clock> {
    static CLOCK: Mutex<Clock> = Mutex::new(Clock { now: START, timers: BTreeMap::new(), made: 0 });
    CLOCK.lock().unwrap_or_else(PoisonError::into_inner)
}

pub fn now() -> Duration {
    clock().now
}

/// Sets the clock forward, and fires the timers that are due.
pub fn advance_to(time: Duration) {
    let mut clock = clock();
    clock.now = time;
    let later = clock.timers.split_off(&(time, u64::MAX));
    let due = std::mem::replace(&mut clock.timers, later);
    drop(clock);
    due.into_values().for_each(Waker::wake);
}

pub(crate) fn next_timer() -> Option<Duration> {
    clock().timers.first_key_value().map(|((time, _), _)| *time)
}

pub(crate) fn reset() {
    let mut clock = clock();
    clock.now = START;
    // Dropping a waker may drop what belongs to an earlier run.
    std::mem::forget(std::mem::take(&mut clock.timers));
}

/// A future that is ready from a time on.
pub struct Timer((Duration, u64));

impl Timer {
    pub fn at(time: Duration) -> Timer {
        let mut clock = clock();
        clock.made += 1;
        Timer((time, clock.made))
    }
}

impl Future for Timer {
    type Output = ();

    fn poll(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<()> {
        if now() >= self.0.0 {
            return Poll::Ready(());
        }
        let _earlier = clock().timers.insert(self.0, cx.waker().clone());
        Poll::Pending
    }
}

impl Drop for Timer {
    fn drop(&mut self) {
        let _waker = clock().timers.remove(&self.0);
    }
}
