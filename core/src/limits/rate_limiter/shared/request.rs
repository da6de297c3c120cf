//! The requests of clients to the node of a limiter: the permits that they ask for, and their use of earlier ones.

use std::sync::Arc;
use std::time::Duration;

use super::configuration::{Offer, Role};
use super::history::History;
use super::limit::LimitChange;
use super::reservations::Reservations;
use super::slot::{Slot, Usage};
use crate::session::LeaderTimeRange;
use crate::util::time::Instant;

/// The time for which a caller is ready to wait for permits.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum WaitLimit {
    Endless,
    Until(Instant),
    /// The caller does not wait, as in `try_acquire`.
    None,
}

impl WaitLimit {
    /// Returns whether the caller will have stopped waiting before `moment`. `now` and `instant` are the current time on the
    /// leader's clock and on this machine's.
    pub(crate) fn is_over_at(self, moment: i64, now: LeaderTimeRange, instant: Instant) -> bool {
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

/// One waiter's request for permits.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Demand {
    pub(crate) serial: u64,
    pub(crate) permits: u64,
    pub(crate) wait_limit: WaitLimit,
    /// `true` if the permits are an estimate, and the caller has time to ask again (`estimates.rs`).
    pub(crate) is_deferrable: bool,
}

/// A demand that was neither met nor refused. The same goes for those behind it.
#[derive(Debug)]
pub(crate) struct Deferred {
    pub(crate) serial: u64,
    /// When its slot would have begun.
    pub(crate) from: i64,
    /// The time until then.
    pub(crate) wait: Duration,
    /// The state that the node would have if these demands had been met.
    pub(crate) if_booked: Box<Reservations>,
}

/// The purpose of a request.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Command {
    /// Serves callers that ask for permits.
    Reserve,
    /// Reports used and unused permits without reserving any. The request's offer can renew the stored offer, but replaces it
    /// only if it has lapsed.
    Report,
    /// Overrides the limit in force. A change without values removes earlier overrides.
    Update(LimitChange),
    /// Forgets all permits.
    Reset,
    /// Counts permits that a caller has used beyond its reservation.
    Charge(u64),
    /// Grants no permits for a while. `has_limit` tells whether the request's limit may be stored in a node that has none.
    Pause { duration: Duration, has_limit: bool },
}

/// The way in which a request gets its permits (`local/scheduler/routing.rs`).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Route {
    /// By a conditional write of the node, in as many attempts as necessary.
    Write,
    /// By such a write, which is withdrawn if the node is crowded.
    WriteUnlessCrowded,
    /// By tickets. The client `creates` them if they are missing, and `reads_first` if a caller may be refused.
    Draw { creates: bool, reads_first: bool },
}

/// All that a client reports and asks for in one write.
#[derive(Debug)]
pub(crate) struct Request {
    pub(crate) command: Command,
    pub(crate) route: Route,
    pub(crate) offer: Offer,
    pub(crate) role: Role,
    /// The fewest permits that the main window of one of the client's handles allows.
    pub(crate) own_permits: u64,
    /// The permits to restore if the offer lengthens the window.
    pub(crate) history: Option<Arc<History>>,
    pub(crate) usages: Vec<Usage>,
    /// The places in the queue that are to become slots.
    pub(crate) claims: Vec<Slot>,
    /// The waiters' requests for permits, in the order in which they are to be served.
    pub(crate) demands: Vec<Demand>,
    /// If the first demand was deferred before, the start of the earliest slot that it was denied.
    pub(crate) turn: Option<i64>,
    /// `true` if the waiters that have slots or places are all deferrable, so that the claims get aligned slots (`estimates.rs`).
    pub(crate) claims_estimates: bool,
    /// The start of the client's last slot, if alignment may have postponed it. Later waiters must not get a slot before it.
    pub(crate) postponed_to: Option<i64>,
    /// The maximum number of permits that the demands may reserve in future slots.
    pub(crate) quota: u64,
    /// The number of permits to reserve for callers still to come, if they are free now.
    pub(crate) prefetch_now: u64,
    /// The number of permits to reserve for callers still to come, if they become free within `horizon`.
    pub(crate) prefetch_later: u64,
    /// How far ahead `prefetch_later` reaches, in microseconds.
    pub(crate) horizon: i64,
    /// When this client last reserved permits, if its callers are acquiring in a loop (`local/prefetch.rs`). Otherwise `None`.
    pub(crate) in_loop_since: Option<Instant>,
    /// The number of permits in the client's cache that no waiter needs.
    pub(crate) spare: u64,
    /// The length of the slots to reserve, in microseconds.
    pub(crate) slot_length: i64,
    /// The number of clients that have written the node lately.
    pub(crate) clients: u32,
}

impl Request {
    /// Returns a request for no permits, whose answer tells the state of the node.
    pub(crate) fn new(command: Command, offer: Offer) -> Request {
        Request {
            command,
            route: Route::Write,
            offer,
            role: if matches!(command, Command::Reserve) { Role::Own } else { Role::Fallback },
            own_permits: u64::MAX,
            history: None,
            usages: Vec::new(),
            claims: Vec::new(),
            demands: Vec::new(),
            turn: None,
            claims_estimates: false,
            postponed_to: None,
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

    /// Returns the most permits that one demand asks for, or `None` if the request asks for no new permits, not even in advance.
    pub(super) fn largest_demand(&self) -> Option<u64> {
        let prefetch = (self.prefetch_now > 0 || self.prefetch_later > 0).then_some(1);
        self.demands.iter().map(|demand| demand.permits).max().or(prefetch)
    }
}

/// The answer to a [`Request`].
#[derive(Debug)]
pub(crate) struct RequestOutcome {
    pub(crate) slots: Vec<Slot>,
    /// The serials of the demands that would be met too late, in ascending order.
    pub(crate) refused: Vec<u64>,
    pub(crate) deferred: Option<Deferred>,
    /// The state of the node after the request was applied.
    pub(crate) reservations: Reservations,
    /// `true` if the node has no offer, so that `reservations` assumes the limit of the request.
    pub(crate) is_assumed: bool,
    /// `true` if the request changes more than the permits, such as the limit or the age of the offer.
    pub(crate) is_reconfigured: bool,
    pub(crate) decided: Instant,
}
