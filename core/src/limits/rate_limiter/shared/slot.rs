//! Slots, which hold the permits that a client has reserved, and the client's reports on whether it used them.

use std::time::Duration;

use super::configuration::Epoch;

/// The longest round trip for which slots are lengthened. A slower response is treated as an outage.
const MAX_DELAY: Duration = Duration::from_millis(250);

/// The margin for late timers and threads. A slot lasts at least two round trips plus this margin.
const TIMER_SLACK: Duration = Duration::from_millis(4);

/// Permits that one client may use between two moments, in microseconds since 1970 on the leader's clock.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Slot {
    /// The first moment at which the permits may be used.
    pub(crate) from: i64,
    /// The time from which the slot's length is measured. It equals `from` unless the permits were free immediately. Then it is
    /// the upper bound of the leader's current time, which is known only as an interval.
    pub(crate) start: i64,
    /// The last moment at which the permits may be used.
    pub(crate) until: i64,
    pub(crate) permits: u64,
    pub(crate) status: SlotStatus,
    /// The node's epoch when the permits were reserved.
    pub(crate) epoch: Epoch,
    /// `true` if the burst window, too, counts the permits until the end of the slot.
    pub(crate) is_counted_in_full: bool,
}

/// Whether the permits of a slot count against the limit, and what happens to them when the limit changes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum SlotStatus {
    /// The permits count against the limit, and stay valid if the limit changes.
    #[default]
    Certain,
    /// The permits count against the limit, but lie so far in the future that a change of the limit voids them.
    Distant,
    /// The slot is only a place in the queue, so its permits are not counted and may not be used. At the time `due`, the client
    /// exchanges it for a real slot.
    Place { due: i64 },
    /// The permits belong to a `PermitReservation` that is not settled yet. They cannot be returned after the limit has changed,
    /// because the resized window may have other callers' permits under the same timestamp.
    Unsettled,
}

impl Slot {
    /// Returns the length of the shortest slot that a client can use if its answers take `round_trip`.
    pub(crate) fn shortest(round_trip: Duration) -> Duration {
        round_trip.min(MAX_DELAY) * 2 + TIMER_SLACK
    }

    /// Returns the moment at which the slot is to be claimed, if it is only a place in the queue.
    pub(crate) fn due(&self) -> Option<i64> {
        match self.status {
            SlotStatus::Place { due } => Some(due),
            SlotStatus::Certain | SlotStatus::Distant | SlotStatus::Unsettled => None,
        }
    }

    /// Returns whether the slot may still be used in this epoch.
    pub(crate) fn is_valid_in(&self, epoch: Epoch) -> bool {
        match self.status {
            SlotStatus::Certain => self.epoch.resets() == epoch.resets(),
            SlotStatus::Distant | SlotStatus::Place { .. } | SlotStatus::Unsettled => self.epoch == epoch,
        }
    }

    /// Returns whether the node still counts this slot in `epoch`, and so accepts a usage report for it. After a pause no slot
    /// may be used, but the node still counts the `Certain` and `Unsettled` ones.
    pub(crate) fn is_counted_in(&self, epoch: Epoch) -> bool {
        let is_near = matches!(self.status, SlotStatus::Certain | SlotStatus::Unsettled);
        self.is_valid_in(epoch) || (is_near && epoch.continues(self.epoch))
    }
}

/// A client's report on whether, and when, it used the permits of a slot.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Usage {
    pub(crate) slot: Slot,
    /// The moment until which the node must count the permits, or `None` if they were not used and will not be.
    pub(crate) until: Option<i64>,
}
