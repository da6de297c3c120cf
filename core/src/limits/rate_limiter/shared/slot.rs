//! The permits that the node gives to a client, and the client's report on them.

use std::time::Duration;

use super::configuration::Epoch;

/// The longest delay of an answer that slots allow for. A longer one is an outage.
const MAX_DELAY: Duration = Duration::from_millis(250);

/// The time that slots allow for timers and threads that run late, besides two round trips.
const TIMER_SLACK: Duration = Duration::from_millis(4);

/// Permits that one client may use between two moments, in microseconds since 1970 on the leader's clock.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Slot {
    /// The first moment at which they may be used.
    pub(crate) from: i64,
    /// The moment from which the slot's length is measured: `from`, or later if the permits were free at once and the time was
    /// uncertain.
    pub(crate) start: i64,
    /// The last moment at which they may be used.
    pub(crate) until: i64,
    pub(crate) permits: u64,
    pub(crate) standing: Standing,
    /// The epoch in which the node gave them.
    pub(crate) epoch: Epoch,
}

/// The way in which the node counts the permits of a slot.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Standing {
    /// They count, also after a change of the limit.
    #[default]
    Certain,
    /// They count, but are so far ahead that a change of the limit makes them void.
    Distant,
    /// They do not count and may not be used. The slot is a place in the queue, which the client claims at the moment `due`.
    Place { due: i64 },
    /// They were granted to a caller that settles them later. After a change of the limit they cannot be freed: a longer window may
    /// count the permits of other callers at their moment.
    Unsettled,
}

impl Slot {
    /// Returns the length of the shortest slot that a client can use if its answers take `round_trip`.
    pub(crate) fn shortest(round_trip: Duration) -> Duration {
        round_trip.min(MAX_DELAY) * 2 + TIMER_SLACK
    }

    /// Returns a slot for permits that were granted without a server. Its moments are 0, so the node ignores its refund.
    pub(crate) fn without_server(permits: u64) -> Slot {
        Slot { permits, ..Slot::default() }
    }

    pub(crate) fn is_without_server(&self) -> bool {
        self.until == 0
    }

    /// Returns the moment at which the slot is to be claimed, if it is only a place in the queue.
    pub(crate) fn due(&self) -> Option<i64> {
        match self.standing {
            Standing::Place { due } => Some(due),
            Standing::Certain | Standing::Distant | Standing::Unsettled => None,
        }
    }

    /// Returns whether the slot may still be used in this epoch.
    pub(crate) fn is_valid_in(&self, epoch: Epoch) -> bool {
        match self.standing {
            Standing::Certain => self.epoch.resets() == epoch.resets(),
            Standing::Distant | Standing::Place { .. } | Standing::Unsettled => self.epoch == epoch,
        }
    }

    /// Returns whether a node in this epoch accepts a report on the slot. A pause voids all slots, but keeps counting the near ones.
    pub(crate) fn is_counted_in(&self, epoch: Epoch) -> bool {
        let is_near = matches!(self.standing, Standing::Certain | Standing::Unsettled);
        self.is_valid_in(epoch) || (is_near && epoch.continues(self.epoch))
    }
}

/// A client's report on permits of a slot.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Usage {
    pub(crate) slot: Slot,
    /// The moment until which they need to be counted, or `None` if they were not used and will not be.
    pub(crate) until: Option<i64>,
}
