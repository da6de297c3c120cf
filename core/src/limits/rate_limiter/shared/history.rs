//! Restores the permits that a node forgot while it had a shorter window.
//!
//! A node lists only the permits of the window in force. If another program replaces 5 a minute with 10 a second, the permits of the
//! last minute are dropped. So each client remembers the longest window that it has seen, and adds the missing permits when it
//! lengthens the window again. Permits that it never saw stay uncounted.

use super::configuration::LIMIT_CHANGE_GRACE;
use super::renewal::MAX_TIMESTAMP_LAG;
use super::request::micros;
use super::reservations::Reservations;
use super::window::Window;
use crate::session::LeaderTimeRange;
use crate::util::time::Instant;

/// The main window of a node, as a client has seen it.
#[derive(Debug)]
pub(crate) struct History {
    window: Window,
    resets: i64,
    seen: Instant,
}

impl History {
    pub(crate) fn of(node: &Reservations, seen: Instant) -> Option<History> {
        Some(History { window: node.windows.first()?.clone(), resets: node.epoch().resets(), seen })
    }

    /// Returns the time at which the last permit leaves the window.
    pub(crate) fn expiry(&self) -> i64 {
        self.window.expiry()
    }

    /// Returns whether `node` may have dropped permits that still count in this window.
    pub(crate) fn outlasts(&self, node: &Reservations) -> bool {
        node.windows.first().is_some_and(|window| window.length() < self.window.length())
            && node.epoch().resets() == self.resets
            && node.written < self.expiry()
    }

    /// Adds the permits to `window` that `node` has dropped from its shorter one.
    pub(super) fn restore(
        &self,
        node: &Reservations,
        window: &mut Window,
        now: LeaderTimeRange,
        instant: Instant,
    ) {
        let Some(shorter) =
            node.windows.first().map(Window::length).filter(|length| *length < window.length())
        else {
            return;
        };
        let dropped = node.written.saturating_add(MAX_TIMESTAMP_LAG).saturating_sub(shorter);
        // Skip the slots that the change of the limit has voided, and a pause, which the node has kept.
        let seen = now.latest.saturating_sub(micros(instant.saturating_duration_since(self.seen)));
        let end = self.window.round_up(seen.saturating_add(micros(LIMIT_CHANGE_GRACE))).min(dropped);
        for run in self.window.runs().filter(|run| run.moment <= end && !run.fills_window()) {
            window.add(run.permits, run.moment);
        }
    }
}
