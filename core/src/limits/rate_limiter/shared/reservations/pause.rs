//! A pause, during which no client is granted permits.
//!
//! Clients of earlier releases reject any new field in the node, so a pause is expressed with the existing fields:
//!
//! 1. The main window is filled with a run of permits that leaves the window when the pause ends. If there are several such runs,
//!    the latest one applies, so a shorter pause never cuts a longer one short.
//! 2. A new epoch voids the permits that clients have reserved. Each client notices that within `MAX_STATE_AGE_TO_GRANT`, and
//!    queues again.
//! 3. Until then a client may use its permits, so those that end within [`LIMIT_CHANGE_GRACE`] keep counting. Clients return the
//!    ones that they did not use. Otherwise each of several pauses in a row would waste the permits that were reserved since the
//!    one before.

use std::time::Duration;

use super::Reservations;
use crate::error::{Error, ErrorCode, Result};
use crate::limits::rate_limiter::shared::configuration::LIMIT_CHANGE_GRACE;
use crate::limits::rate_limiter::shared::limit::Limit;
use crate::limits::rate_limiter::shared::request::micros;
use crate::limits::rate_limiter::shared::window::FILLS_ANY_WINDOW;
use crate::session::LeaderTimeRange;

impl Reservations {
    /// Pauses the limiter for `duration` from `now`. `fallback` is the limit for a node that has none.
    ///
    /// # Errors
    /// `INVALID_ARGUMENT` if there is no limit, or its window cannot hold the pause.
    pub(super) fn pause(
        &mut self,
        duration: Duration,
        fallback: Option<Limit>,
        now: LeaderTimeRange,
    ) -> Result<()> {
        if !self.has_limit() {
            self.offer_at(fallback.ok_or_else(no_limit)?, 0, now);
        }
        let Some(configuration) = &mut self.configuration else { return Err(no_limit()) };
        let full_at = now.latest.saturating_add(micros(duration)) - configuration.in_force.length();
        if full_at <= 0 {
            let problem =
                "cannot pause a limiter whose window, per * burst / permits, reaches back before 1970";
            return Err(Error::new(ErrorCode::InvalidArgument, problem));
        }
        // Void the permits that clients have reserved (step 2).
        configuration.epoch = configuration.epoch.after_pause();
        self.paced_from = None;
        // Keep counting only the permits that clients may use before they notice the pause (step 3).
        for window in &mut self.windows {
            window.cancel_after(now.latest.saturating_add(micros(LIMIT_CHANGE_GRACE)));
        }
        // Fill the main window until the pause ends (step 1).
        if let Some(window) = self.windows.first_mut() {
            window.add(FILLS_ANY_WINDOW, full_at);
        }
        Ok(())
    }
}

fn no_limit() -> Error {
    let problem =
        "cannot pause a rate limiter that has no stored limit; make the limiter with its permits and period";
    Error::new(ErrorCode::InvalidArgument, problem)
}
