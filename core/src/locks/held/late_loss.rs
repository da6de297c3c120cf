//! Counts and logs a loss that is found only at or after the release, when no hold is left to be notified of it.

use std::sync::Arc;
use std::time::Duration;

use super::HeldNode;
use crate::metrics::Instruments;
use crate::session::Loss;
use crate::util::time::Instant;

/// If a lingering node is found deleted within this time of its release, its guard may still have been in use at the deletion.
const MAX_NOTICE_DELAY: Duration = Duration::from_secs(1);

impl HeldNode {
    /// Sets the metrics in which a late loss is counted, for a new guard.
    pub(super) fn count_late_loss_in(&self, instruments: Arc<Instruments>) {
        let mut state = self.state.lock();
        (state.instruments, state.idle_since) = (Some(instruments), None);
    }

    /// Records that a hold has counted the loss, so that it is not counted again.
    pub(super) fn note_loss_counted(&self) {
        self.state.lock().instruments = None;
    }

    /// Records that the node lingers without a guard.
    pub(crate) fn note_idle(&self, since: Instant) {
        self.state.lock().idle_since = Some(since);
    }

    /// Counts and logs the loss, unless the guard of this node and its companions has been counted as lost.
    pub(crate) fn record_late_loss(self: &Arc<HeldNode>, loss: Loss) {
        let Some(reason) = self.reason_of(loss) else { return };
        if let Some(instruments) =
            self.with_companions().find_map(|node| node.state.lock().instruments.take())
        {
            instruments.count_loss(reason);
            self.log_loss(loss);
        }
    }

    /// Records the deletion of a node that has just begun to linger. A later deletion costs no guard its lock, and neither does an
    /// expiry, because a lock lingers only if it was certainly held at its release.
    pub(super) fn record_loss_while_idle(self: &Arc<HeldNode>, loss: Loss) {
        let idle_since = self.state.lock().idle_since;
        if loss == Loss::NodeDeleted && idle_since.is_some_and(|since| since.elapsed() < MAX_NOTICE_DELAY) {
            self.record_late_loss(loss);
        }
    }
}
