//! Decides whether a request writes the limiter's node, or draws tickets (`local/tickets.rs`).
//!
//! 1. Tickets suit a request for a few single permits, from a client that is too slow to gain from prefetching. Such a request is
//!    withdrawn if the node is crowded (`ledger/fairness.rs`). The client then draws, and prefetches nothing.
//! 2. It writes again when the tickets are gone, or when few clients are left to draw them.
//! 3. If tickets fail a client, it does without them for [`REST`], and backs off after refused writes as usual. Then it draws again.
//! 4. Among many clients, none prefetches future permits for callers that do not wait, even if it still writes. The last writers no
//!    longer collide, so they would never turn to tickets, and would take every permit before the others could find it free.

use std::time::Duration;

use super::{Now, Scheduler};
use crate::ledger::MIN_CROWD;
use crate::limits::rate_limiter::local::tickets::Detour;
use crate::limits::rate_limiter::shared::{Demand, Route, WaitLimit};
use crate::util::time::Instant;

/// The most tickets that a client draws at once.
const MAX_TICKETS: usize = 8;

/// After this many requests for one caller, the next is an ordinary write, whose slot suits this client's own delays.
const MAX_DRAWS: u32 = 3;

/// A client that uses this many permits in the usual length of a slot does better to prefetch them.
const BUSY_PERMITS: u32 = 16;

/// A client counts as being in a tight loop when its count of such calls, less the other calls, reaches half of this.
const MAX_TIGHT_CALLS: u8 = 8;

/// A client stops drawing if, over [`SAMPLED_DRAWS`] draws, it has drawn more than one ticket in this many.
const MIN_DRAWERS: i64 = 4;
const SAMPLED_DRAWS: u8 = 32;

const REST: Duration = Duration::from_secs(2);

#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Routing {
    mode: Mode,
    tight_calls: u8,
    /// `true` if the last call was not willing to wait.
    was_try: bool,
    /// The number of clients that have written the node lately.
    pub(super) clients: u32,
}

#[derive(Clone, Copy, Debug, Default)]
enum Mode {
    #[default]
    Writing,
    /// The node is crowded, and the tickets may not exist yet.
    Crowded,
    /// The client has made this number of draws since the one with `ticket`.
    Drawing {
        ticket: i64,
        draws: u8,
    },
    Resting {
        until: Instant,
    },
}

impl Routing {
    pub(super) fn has_drawn(&self) -> bool {
        matches!(self.mode, Mode::Drawing { .. })
    }
}

impl Scheduler {
    /// Notes whether a call waits, and how soon after the last grant it has come.
    pub(super) fn note_gap(&mut self, wait_limit: WaitLimit, instant: Instant) {
        // Only callers that wait can use the permits that are prefetched for a loop.
        let is_tight = wait_limit != WaitLimit::None
            && self.prefetch.was_granted_within(self.limit.slot_length() / BUSY_PERMITS, instant);
        self.routing.was_try = wait_limit == WaitLimit::None;
        let calls = &mut self.routing.tight_calls;
        *calls = calls.saturating_add_signed(if is_tight { 1 } else { -1 }).min(MAX_TIGHT_CALLS);
    }

    /// Returns whether this client gets its permits by tickets.
    pub(super) fn is_drawing(&self, instant: Instant) -> bool {
        !matches!(self.routing.mode, Mode::Writing) && self.may_draw(instant)
    }

    fn may_draw(&self, instant: Instant) -> bool {
        let is_resting = matches!(self.routing.mode, Mode::Resting { until } if instant < until);
        // Refusals alone make no client busy. They cost no time, so a backlog of checks would look like a high rate.
        let is_busy = self.routing.tight_calls >= MAX_TIGHT_CALLS / 2
            || (self.prefetch.asked(instant) >= f64::from(BUSY_PERMITS)
                && self.prefetch.was_granted_within(self.limit.slot_length(), instant));
        // The pool holds permits that are booked in advance, which a slow limiter does not allow.
        self.limit.max_prefetch() > 1 && !is_resting && !is_busy && !self.is_closing
    }

    /// Returns how many permits to prefetch among those that are not free yet (step 4).
    pub(super) fn prefetch_later(&self, instant: Instant) -> u64 {
        let Routing { was_try, clients, .. } = self.routing;
        if was_try && clients >= MIN_CROWD { 0 } else { self.prefetch.amount_later(instant) }
    }

    /// Returns the route of a request with these demands, which are those of the waiters from `covered` on (step 1).
    pub(super) fn route(&self, covered: usize, demands: &[Demand], now: Now) -> Route {
        let mut waiters = self.waiters.range(covered..).take(demands.len());
        let is_suited = demands.len() <= MAX_TICKETS
            && waiters
                .all(|waiter| waiter.permits == 1 && waiter.tries <= MAX_DRAWS && !waiter.caller.reserves());
        // A draw reports nothing, and a request that is withdrawn loses its report.
        if !is_suited
            || !self.may_draw(now.instant)
            || self.permit_cache.unreported() > self.limit.max_prefetch()
        {
            return Route::Write;
        }
        match (demands.is_empty(), self.is_drawing(now.instant)) {
            (true, false) => return Route::Write,
            // A report must not hold up the next draw.
            (true, true) | (false, false) => return Route::WriteUnlessCrowded,
            (false, true) => {}
        }
        // Expect the queue to be up to twice as long as it was.
        let queue = self
            .last_known
            .as_ref()
            .and_then(|(node, _)| Some(node.paced_from?.saturating_sub(node.written)));
        let reads_first = queue.zip(now.leader).is_some_and(|(queue, leader)| {
            let end = leader.latest.saturating_add(queue.max(1).saturating_mul(2));
            demands.iter().any(|demand| demand.wait_limit.is_over_at(end, leader, now.instant))
        });
        Route::Draw { creates: matches!(self.routing.mode, Mode::Crowded), reads_first }
    }

    /// Notes the last ticket of a draw (step 2).
    pub(in crate::limits::rate_limiter::local) fn note_draw(&mut self, last: i64) {
        self.routing.mode = match self.routing.mode {
            Mode::Drawing { ticket, draws } if draws < SAMPLED_DRAWS => {
                Mode::Drawing { ticket, draws: draws + 1 }
            }
            Mode::Drawing { ticket, draws } if last - ticket < MIN_DRAWERS * i64::from(draws) => {
                Mode::Writing
            }
            _ => Mode::Drawing { ticket: last, draws: 1 },
        };
    }

    /// Notes that the request in flight was not served. The next step sends a new one.
    pub(in crate::limits::rate_limiter::local) fn handle_detour(&mut self, detour: Detour, instant: Instant) {
        self.has_request = false;
        self.routing.mode = match detour {
            Detour::Crowded if self.routing.has_drawn() => return,
            Detour::Crowded => Mode::Crowded,
            Detour::NoTickets if !matches!(self.routing.mode, Mode::Crowded) => Mode::Writing,
            Detour::NoTickets | Detour::Unsuited => Mode::Resting { until: instant + REST },
        };
    }
}
