//! The requests of clients to the node of a limiter: the permits that they ask for, and their use of earlier ones.

use std::time::Duration;

use super::configuration::Offer;
use super::reservations::Reservations;
use crate::session::Moment;
use crate::util::time::Instant;

/// The longest delay of an answer that slots allow for. A longer one is an outage.
const MAX_DELAY: Duration = Duration::from_millis(250);

/// The time that slots allow for timers and threads that run late, besides two round trips.
const TIMER_SLACK: Duration = Duration::from_millis(4);

/// Permits that one client may use between two moments, in microseconds since 1970 on the leader's clock.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Slot {
    /// The first moment at which they may be used.
    pub(crate) from: i64,
    /// The moment at which the length of the slot begins: `from`, or later if the permits were free at once and the time was
    /// not known exactly.
    pub(crate) start: i64,
    /// The last moment at which they may be used.
    pub(crate) until: i64,
    pub(crate) permits: u64,
}

impl Slot {
    /// Returns the length of the shortest slot that a client can use if its answers take `round_trip`.
    pub(crate) fn shortest(round_trip: Duration) -> Duration {
        round_trip.min(MAX_DELAY) * 2 + TIMER_SLACK
    }

    /// Returns a slot for permits that were granted without a server: the node has none of that time.
    pub(crate) fn without_server(permits: u64) -> Slot {
        Slot { from: 0, start: 0, until: 0, permits }
    }

    pub(crate) fn is_without_server(&self) -> bool {
        self.until == 0
    }
}

/// A client's report on permits of a slot.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Usage {
    pub(crate) slot: Slot,
    /// The moment until which they need to be counted, or `None` if they were not used and will not be.
    pub(crate) until: Option<i64>,
}

/// The time for which a caller is ready to wait for permits.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum WaitLimit {
    Endless,
    Until(Instant),
    /// Not at all.
    None,
}

impl WaitLimit {
    /// Returns whether permits that are free from `moment` on come too late. `instant` is `now` on this machine's clock.
    pub(crate) fn is_over_at(self, moment: i64, now: Moment, instant: Instant) -> bool {
        match self {
            WaitLimit::Endless => false,
            WaitLimit::None => moment > now.latest,
            WaitLimit::Until(deadline) => {
                let left = micros(deadline.saturating_duration_since(instant));
                moment > now.latest.saturating_add(left)
            }
        }
    }
}

pub(crate) fn micros(duration: Duration) -> i64 {
    i64::try_from(duration.as_micros()).unwrap_or(i64::MAX)
}

/// The permits that one waiter lacks.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Demand {
    pub(crate) ticket: u64,
    pub(crate) permits: u64,
    pub(crate) wait_limit: WaitLimit,
}

/// All that a client reports and asks for in one write.
#[derive(Debug)]
pub(crate) struct Request {
    pub(crate) offer: Offer,
    pub(crate) usages: Vec<Usage>,
    /// In the order in which the waiters are to be served.
    pub(crate) demands: Vec<Demand>,
    /// The number of permits that the demands may reserve for later than now.
    pub(crate) quota: u64,
    /// The number of permits to reserve for callers still to come, if they are free now.
    pub(crate) prefetch_now: u64,
    /// The same, if they become free within `horizon`.
    pub(crate) prefetch_later: u64,
    /// In microseconds.
    pub(crate) horizon: i64,
    /// Set if the callers are in a loop: the time at which permits were reserved for them last.
    pub(crate) in_loop_since: Option<Instant>,
    /// The number of permits that the client has in advance.
    pub(crate) spare: u64,
    /// In microseconds.
    pub(crate) slot_length: i64,
    /// The number of clients that have written the node lately.
    pub(crate) clients: u32,
}

impl Request {
    /// Returns a request for no permits, whose answer tells the state of the node.
    pub(crate) fn read(offer: Offer) -> Request {
        Request {
            offer,
            usages: Vec::new(),
            demands: Vec::new(),
            quota: 0,
            prefetch_now: 0,
            prefetch_later: 0,
            horizon: 0,
            in_loop_since: None,
            spare: 0,
            slot_length: 0,
            clients: 1,
        }
    }

    /// Returns whether the request changes nothing.
    pub(crate) fn is_read(&self) -> bool {
        self.demands.is_empty() && self.usages.is_empty() && self.offer.update.is_none()
    }
}

/// The answer to a [`Request`].
#[derive(Debug)]
pub(crate) struct Reservation {
    pub(crate) slots: Vec<Slot>,
    /// The tickets of the demands that would be met too late, in ascending order.
    pub(crate) refused: Vec<u64>,
    /// The state of the node after this.
    pub(crate) reservations: Reservations,
    /// The state of the node before it, if the client only read and would put another limit in force with its first permits.
    pub(crate) without_offer: Option<Reservations>,
    pub(crate) decided: Instant,
}
