//! The calls that change a rate limiter for all its clients.

use std::time::Duration;

use super::RateLimiter;
use super::shared::{Command, LimitChange, Role};
use crate::error::Result;
use crate::op::{Op, answered, spawned};
use crate::ranges;

impl RateLimiter {
    /// Changes the limit for all clients, while they run: the permits, the period, the burst, or several of them. `None` leaves a
    /// value as it is, and the default burst stays as large as `permits`. `permits` may have a fraction.
    ///
    /// The limit then holds for all clients until the next update, whatever their programs give and whenever they connect. So its node
    /// stays when nobody uses the limiter. An update without any value ends that: the programs' own numbers apply again.
    /// The limit of this handle plays no part. If the limiter is not in use, the next program that asks for permits supplies the other
    /// values.
    ///
    /// The others learn of it with their next request, and within ten seconds if callers wait. Permits used within the last period
    /// count, and at no time are more granted than the larger of both limits allows.
    ///
    /// # Errors
    /// `INVALID_ARGUMENT` if the values are no valid limit together with the others; `TIMEOUT` if nothing was sent before the deadline,
    /// so that nothing changes; `INDETERMINATE` if it was sent and not answered; `CONNECTION_LOST` if the timeout is 0 and there is no
    /// connection; `BAD_DATA`, `NOT_AUTHORIZED`, `QUOTA`, `CLOSED`, `FORKED`.
    ///
    /// # Cancel safety
    /// The limit may be changed or not.
    ///
    /// # Examples
    /// ```no_run
    /// # async fn example(limiter: zkcoord::RateLimiter) -> zkcoord::Result<()> {
    /// limiter.update(Some(50.0), None, None).await?; // 50 instead of 100 permits per second
    /// # Ok(()) }
    /// ```
    pub fn update(&self, permits: Option<f64>, per: Option<Duration>, burst: Option<u64>) -> Op<()> {
        self.execute(LimitChange::new(permits, per, burst).map(Command::Update))
    }

    /// Forgets the permits that all clients have used or reserved, so that a whole burst is free, and ends a pause. The limit stays.
    ///
    /// The others learn of it within a second when they ask, and within ten seconds if callers wait. For up to three seconds they may
    /// still use permits that they had reserved, in addition to the new ones.
    ///
    /// # Errors
    /// `TIMEOUT` if nothing was sent before the deadline, so that nothing changes; `INDETERMINATE` if it was sent and not answered;
    /// `CONNECTION_LOST` if the timeout is 0 and there is no connection; `BAD_DATA`, `NOT_AUTHORIZED`, `QUOTA`, `CLOSED`, `FORKED`.
    ///
    /// # Cancel safety
    /// The limiter may be reset or not.
    ///
    /// # Examples
    /// ```no_run
    /// # async fn example(attempts: zkcoord::RateLimiter) -> zkcoord::Result<()> {
    /// attempts.reset().await?; // the user has logged in
    /// # Ok(()) }
    /// ```
    pub fn reset(&self) -> Op<()> {
        self.execute(Ok(Command::Reset))
    }

    /// Grants no permits to any client for `duration`, by the leader's clock. Use it to obey an upstream's `Retry-After`.
    ///
    /// Meanwhile [`check`](RateLimiter::check) refuses, and [`acquire`](RateLimiter::acquire) waits, or times out at once. Of two
    /// pauses the later end counts, and [`reset`](RateLimiter::reset) ends both. A duration of zero does nothing.
    ///
    /// For up to three seconds other clients may still grant permits that they had reserved. The pause can end a 200th of the period
    /// late. It outlasts a change of the limit.
    ///
    /// # Errors
    /// `INVALID_ARGUMENT` if `duration` is more than 31 days, or if the handle [prefers the stored limit](RateLimiter::prefer_stored) and
    /// there is none. Otherwise those of [`reset`](RateLimiter::reset). A pause that has failed may be repeated.
    ///
    /// # Cancel safety
    /// The limiter may be paused or not.
    ///
    /// # Examples
    /// ```no_run
    /// # use std::time::Duration;
    /// # async fn example(limiter: zkcoord::RateLimiter) -> zkcoord::Result<()> {
    /// limiter.pause(Duration::from_secs(8)).await?; // the upstream said "Retry-After: 8"
    /// # Ok(()) }
    /// ```
    pub fn pause(&self, duration: Duration) -> Op<()> {
        if duration.is_zero() {
            return self.start(1, |_, context, _, _| context.check_open().map(|()| answered(Ok(()))));
        }
        let pause = Command::Pause { duration, has_limit: self.role == Role::Own };
        self.execute(ranges::PAUSE.check(duration).map(|()| pause))
    }

    fn execute(&self, command: Result<Command>) -> Op<()> {
        self.start(1, move |driver, context, deadline, call| {
            context.check_open()?;
            let (runtime, command) = (context.runtime().clone(), command?);
            Ok(spawned(
                &runtime,
                async move { driver.execute(&context, deadline, command, call.limit).await },
            ))
        })
    }
}
