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
//! 4. A change of the limit moves the run, so that it leaves the new window at the same time.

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
        if !self.has_complete_limit() {
            self.offer_at(fallback.ok_or_else(|| self.no_limit("pause"))?, 0, now);
        }
        let Some(configuration) = &mut self.configuration else { return Err(self.no_limit("pause")) };
        let end = now.latest.saturating_add(micros(duration));
        if end <= configuration.in_force.length() {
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
        self.fill_until(end);
        Ok(())
    }

    /// Returns whether the main window has the run of a pause, or that of a queue too long to list.
    pub(in crate::limits::rate_limiter::shared) fn is_paused(&self) -> bool {
        self.windows.first().is_some_and(|window| window.runs().any(|run| run.fills_window()))
    }

    /// Fills the main window until `end` (step 1).
    pub(super) fn fill_until(&mut self, end: i64) {
        if let Some(window) = self.windows.first_mut() {
            window.add(FILLS_ANY_WINDOW, (end - window.length()).max(1));
        }
    }

    /// Removes a pause from the main window, and returns its end (step 4).
    pub(super) fn take_pause(&mut self, now: LeaderTimeRange) -> Option<i64> {
        let window = self.windows.first_mut()?;
        let pause = window.runs().rfind(|run| run.fills_window())?;
        // Such a run also stands for an unknown number of permits before a long queue (`node.rs`). More than a window's permits
        // are queued behind it then.
        let used_until = now.latest.saturating_add(micros(LIMIT_CHANGE_GRACE));
        if window.reserved_after(pause.moment.max(used_until)) > window.max() {
            return None;
        }
        let end = pause.moment.saturating_add(window.length());
        // The stored run has absorbed the permits that were used before it, so assume that they had filled the window.
        window.prune(end);
        window.add(window.max(), pause.moment.min(now.latest));
        (end > now.earliest).then_some(end)
    }
}
