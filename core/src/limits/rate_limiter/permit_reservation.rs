//! Permits that are taken as an estimate, and settled when the real cost is known.
//!
//! 1. `reserve` waits in the same local queue as `acquire`. The reservation then takes the slots of its permits out of the client's
//!    cache, so the client keeps no state for the reservation.
//! 2. To settle below the estimate, the client reports the rest of those slots as unused. The node ignores slots that it no longer counts.
//! 3. To settle above the estimate, the client adds the excess to the window, as used now.

use std::sync::Arc;

use futures_util::FutureExt;
use parking_lot::Mutex;

use super::RateLimiter;
use super::answers::no_response;
use super::local::{Grant, Recipient};
use crate::error::{Error, ErrorCode};
use crate::limits::on_unreachable::{OnUnreachable, then};
use crate::locks::acquire::TRY_TIMEOUT_DIVISOR;
use crate::op::{Deadline, Op, spawned};

/// Permits that were taken as an estimate. Returned by [`RateLimiter::reserve`].
///
/// Call [`settle`](PermitReservation::settle) when the real cost is known. A reservation that is dropped without that costs its estimate.
///
/// # Examples
/// ```no_run
/// # async fn call_api() -> u64 { 0 }
/// # async fn example(tokens: zkcoord::RateLimiter) -> zkcoord::Result<()> {
/// let reservation = tokens.reserve(4000).await?;
/// let used = call_api().await;
/// reservation.settle(used).await?;
/// # Ok(()) }
/// ```
#[derive(Debug)]
pub struct PermitReservation {
    limiter: RateLimiter,
    permits: u64,
    degraded: bool,
    /// The reserved permits. `None` while `settle` is running, and after it has finished.
    unsettled: Arc<Mutex<Option<Grant>>>,
}

impl RateLimiter {
    /// Waits until `permits` may be used, as [`acquire`](RateLimiter::acquire) does, and returns them as an estimate that can be
    /// [settled](PermitReservation::settle) later.
    ///
    /// A waiting call usually holds no permits, so the settlements of all clients hasten or delay it. Its client reads the limiter about
    /// every fiftieth of the period, kept between 100 ms and 2 s, and less often during a long pause. Callers keep their order within a
    /// client, but not between clients. Once the deadline is within an eighth of the period, the call queues as `acquire` does. So
    /// a call can wait for most or all of its timeout before it is refused.
    ///
    /// # Errors
    /// Those of [`acquire`](RateLimiter::acquire).
    ///
    /// # Cancel safety
    /// Safe: permits that were reserved for the call go to the next caller in this client, or are lost.
    ///
    /// # Examples
    /// ```no_run
    /// # use std::time::Duration;
    /// # async fn example(tokens: zkcoord::RateLimiter) -> zkcoord::Result<()> {
    /// let reservation = tokens.reserve(4000).timeout(Duration::from_secs(5)).await?;
    /// reservation.settle(950).await?;
    /// # Ok(()) }
    /// ```
    pub fn reserve(&self, permits: u64) -> Op<PermitReservation> {
        let otherwise =
            self.degraded(|allowed| if allowed { Ok(Grant::default()) } else { Err(no_response()) });
        let wait = self.waiter(Recipient::Reserve);
        let limiter = self.clone();
        self.start(permits, move |driver, context, deadline, call| {
            let granted = wait(driver, context.clone(), deadline, call);
            let granted = limiter.on_unreachable.apply(&context, granted, otherwise)?;
            Ok(then(&context, granted, move |grant| Ok(PermitReservation::new(limiter, permits, grant?))))
        })
        .counted(&self.instruments, self.wait_outcome_counter())
    }
}

impl PermitReservation {
    fn new(limiter: RateLimiter, permits: u64, grant: Grant) -> PermitReservation {
        let degraded = grant.is_without_server();
        PermitReservation { limiter, permits, degraded, unsettled: Arc::new(Mutex::new(Some(grant))) }
    }

    /// Returns the estimate: the number of permits that were reserved.
    ///
    /// # Examples
    /// ```no_run
    /// # fn example(reservation: zkcoord::PermitReservation) {
    /// println!("max_tokens: {}", reservation.permits());
    /// # }
    /// ```
    pub fn permits(&self) -> u64 {
        self.permits
    }

    /// Returns whether no server responded, so that [`on_unreachable`](RateLimiter::on_unreachable) granted the permits. They are not
    /// counted then, and settling frees none.
    ///
    /// # Examples
    /// ```no_run
    /// # fn example(reservation: zkcoord::PermitReservation) {
    /// if reservation.degraded() {
    ///     println!("this call is not limited");
    /// }
    /// # }
    /// ```
    pub fn degraded(&self) -> bool {
        self.degraded
    }

    /// Reports how many permits the call really used. It never waits for permits.
    ///
    /// - Below the estimate, the rest of this reservation's permits becomes free, if they still count. After a reset or a change of the
    ///   limit nothing becomes free.
    /// - At the estimate, no request is sent.
    /// - Above it, the excess counts from now for one period, even beyond the limit.
    ///
    /// The default timeout is a quarter of the session timeout. If the limiter's
    /// [`on_unreachable`](RateLimiter::on_unreachable) is `Allow` or `Deny`, the call succeeds at its timeout. If no server
    /// responds, the estimate may then stand. Under contention, the settlement goes on in the background for up to a session timeout.
    ///
    /// # Errors
    /// `INVALID_ARGUMENT` if the reservation is already settled; `INDETERMINATE` if the request was sent and not answered, after which it
    /// counts as settled. After any other error the call may be repeated: `TIMEOUT`, `CONNECTION_LOST`, `BAD_DATA`, `NOT_AUTHORIZED`,
    /// `QUOTA`, `CLOSED`, `FORKED`.
    ///
    /// # Cancel safety
    /// The reservation counts as settled, and the estimate may stand.
    ///
    /// # Examples
    /// ```no_run
    /// # async fn example(reservation: zkcoord::PermitReservation) -> zkcoord::Result<()> {
    /// reservation.settle(0).await?; // the call was never made
    /// # Ok(()) }
    /// ```
    pub fn settle(&self, used: u64) -> Op<()> {
        let (reserved, unsettled) = (self.permits, self.unsettled.clone());
        let (choice, note_degraded) = (self.limiter.on_unreachable, self.limiter.degraded(drop));
        self.limiter.start(1, move |driver, context, deadline, _| {
            let grant = unsettled.lock().take().ok_or_else(already_settled)?;
            let deadline = match deadline {
                Deadline::At(_) => deadline,
                Deadline::Never | Deadline::Once => {
                    Deadline::after(Some(context.supervisor().session_timeout() / TRY_TIMEOUT_DIVISOR))
                }
            };
            let (runtime, timeout) = (context.runtime().clone(), deadline.timeout());
            let has_fallback = choice != OnUnreachable::Raise;
            // With a fallback, the caller never learns that its settlement was withdrawn. So let it outlast the call, or contention
            // would leave an excess uncounted.
            let end = match has_fallback {
                true => Deadline::after(Some(timeout.max(context.supervisor().session_timeout()))),
                false => deadline,
            };
            let (client, amounts) = (context.clone(), (reserved, used));
            let mut settling = Box::pin(async move {
                let settled = driver.settle(&client, end, choice, &grant, amounts).await;
                (settled, grant)
            });
            Ok(spawned(&runtime, async move {
                let patience = if has_fallback { deadline } else { Deadline::Never };
                let Some((settled, grant)) = patience.run(&mut settling).await else {
                    match choice.is_answering(&context, timeout) {
                        true => drop(context.spawn(settling.map(drop))),
                        false => note_degraded(choice == OnUnreachable::Allow),
                    }
                    return Ok(());
                };
                match settled {
                    Err(error)
                        if has_fallback && (error.is_outage() || error.code() == ErrorCode::Timeout) =>
                    {
                        note_degraded(choice == OnUnreachable::Allow);
                        Ok(())
                    }
                    Err(error) if error.code() != ErrorCode::Indeterminate => {
                        // Nothing was written, so the caller may try again.
                        *unsettled.lock() = Some(grant);
                        Err(error)
                    }
                    settled => settled,
                }
            }))
        })
    }
}

fn already_settled() -> Error {
    Error::new(ErrorCode::InvalidArgument, "the reservation is already settled; call settle only once")
}
