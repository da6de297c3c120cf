//! Keeps this client's waiters for one limiter, and decides what to do for them next. The scheduler does no I/O and reads no
//! clock: the driver passes in the time and sends the requests.
//!
//! The driver calls [`Scheduler::step`] whenever something changes. It does the following:
//!
//! 1. Drop the waiters that have gone away, and the permits whose slots are over.
//! 2. Grant permits to the waiters in the order of arrival, as far as they may be used now.
//! 3. Refuse the waiters that cannot get permits in time.
//! 4. Unless a request is in flight, build the next one (`scheduler/asking.rs`). It reserves permits for the waiters, prefetches
//!    permits, claims the places that are due, or returns unused permits.

mod asking;
mod deferral;
mod idle;
mod known;
mod offering;
mod routing;
mod settling;

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use super::caller::{Caller, Verdict};
use super::permit_cache::PermitCache;
use super::prefetch::Prefetch;
use crate::error::{Error, ErrorCode, Result};
use crate::limits::rate_limiter::shared::{
    History, LONGEST_SLOT, Limit, MAX_PERMITS, Offer, Request, RequestOutcome, Reservations, Role, Slot,
    WaitLimit, micros,
};
use crate::session::LeaderTimeRange;
use crate::util::time::Instant;

use deferral::Deferral;
pub(super) use idle::IdleState;
use offering::CallLimits;
use routing::Routing;

/// How long the last known state of the node is trusted to refuse callers. It can become wrong if another client returns permits
/// or changes the limit, or the node is deleted.
const MAX_STATE_AGE_TO_REFUSE: Duration = Duration::from_secs(1);

/// The longest time for which permits are reserved before a caller asks for them.
const MAX_HORIZON: Duration = Duration::from_secs(1);

#[derive(Debug)]
struct Waiter {
    serial: u64,
    permits: u64,
    wait_limit: WaitLimit,
    /// The number of requests that asked for these permits.
    tries: u32,
    caller: Caller,
}

/// The time on the clock of this machine, and on the leader's if that is known.
#[derive(Clone, Copy, Debug)]
pub(super) struct Now {
    pub(super) instant: Instant,
    pub(super) leader: Option<LeaderTimeRange>,
}

/// The next actions of the driver.
#[derive(Debug)]
pub(super) struct Step {
    pub(super) verdicts: Vec<(Caller, Verdict)>,
    pub(super) request: Option<Request>,
    /// How long the driver may sleep before a slot begins or ends, or a place must be claimed. `None` if nothing is scheduled.
    pub(super) wake_after: Option<Duration>,
    /// No caller waits, and there is nothing left to report: the driver may stop.
    pub(super) is_idle: bool,
}

/// The way to make the driver take the next step.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Wake {
    /// No driver runs: start it.
    Start,
    /// The driver runs: wake it up.
    Notify,
}

#[derive(Debug)]
pub(super) struct Scheduler {
    /// The limit that this client proposes to the node. Another client or an update may have put another limit in force.
    offer: Offer,
    /// `Own` once a handle with numbers of its own has asked for permits.
    role: Role,
    call_limits: CallLimits,
    /// The fewest permits that the main window of one of the limits in the offer allows.
    own_permits: u64,
    history: Option<Arc<History>>,
    /// The limit in force, as far as it is known.
    limit: Limit,
    waiters: VecDeque<Waiter>,
    /// Set while the first waiter without permits is an estimate for which the node has no slot yet.
    deferral: Option<Box<Deferral>>,
    permit_cache: PermitCache,
    prefetch: Prefetch,
    routing: Routing,
    /// The last known state of the node, and when it was observed.
    last_known: Option<(Reservations, Instant)>,
    /// The length of the slots that are asked for next.
    slot_length: Duration,
    /// Permits are prefetched only if they become free within this many microseconds. The value is random, up to [`horizon`], so
    /// that the clients do not all send their requests at once.
    lookahead: i64,
    next_serial: u64,
    /// The time at which permits were reserved last.
    served: Option<Instant>,
    /// `true` while a request is pending.
    has_request: bool,
    has_driver: bool,
    /// `true` once the client is closing. All cached permits are then returned to the node.
    is_closing: bool,
    /// The leader's time when it was read last.
    clock: Option<(LeaderTimeRange, Instant)>,
    /// The client's count of server rollbacks at the last call.
    rollbacks: Option<u64>,
}

impl Scheduler {
    pub(super) fn new(offer: Offer) -> Scheduler {
        let limit = offer.limit;
        Scheduler {
            offer,
            role: Role::Fallback,
            call_limits: CallLimits::default(),
            own_permits: u64::MAX,
            history: None,
            prefetch: new_prefetch(&limit),
            routing: Routing::default(),
            limit,
            waiters: VecDeque::new(),
            deferral: None,
            permit_cache: PermitCache::default(),
            last_known: None,
            slot_length: limit.slot_length(),
            lookahead: horizon(&limit),
            next_serial: 0,
            served: None,
            has_request: false,
            has_driver: false,
            is_closing: false,
            clock: None,
            rollbacks: None,
        }
    }

    /// Returns the limit in force, as far as it is known.
    pub(super) fn limit(&self) -> Limit {
        self.limit
    }

    pub(super) fn has_request(&self) -> bool {
        self.has_request
    }

    /// Fails with `INVALID_ARGUMENT` if `permits` is known to exceed the burst, or with `CLOSED` if the client is closing.
    pub(super) fn check_permits(&self, permits: u64, instant: Instant) -> Result<()> {
        if self.is_closing {
            return Err(Error::closed());
        }
        // Enforce the burst only if the node was read just now, because an update may have raised it.
        let max = self.known_state(instant).map_or(MAX_PERMITS, |node| self.max_at_once(node));
        if permits > max { Err(self.too_many_permits_error(permits, max)) } else { Ok(()) }
    }

    fn set_limit(&mut self, limit: Limit) {
        if !limit.is_same(&self.limit) {
            (self.prefetch, self.slot_length) = (new_prefetch(&limit), limit.slot_length());
        }
        self.limit = limit;
    }

    /// Tries to grant or refuse a new call from local state alone. Returns `None` if the caller must be queued.
    pub(super) fn try_answer(
        &mut self,
        permits: u64,
        wait_limit: WaitLimit,
        Now { instant, leader }: Now,
    ) -> Option<Verdict> {
        self.prefetch.note_asked(permits, instant, self.slot_length);
        self.note_gap(wait_limit, instant);
        let now = leader?;
        self.handle_clock_setback(now, instant);
        self.expire(now, instant);
        if self.waiters.is_empty() && self.may_grant(instant) && self.permit_cache.take(permits, now) {
            self.prefetch.note_used(permits, instant);
            return Some(Verdict::Granted);
        }
        let only_later = wait_limit == WaitLimit::None
            && (self.is_next_slot_in_future(now) || self.deferred_waiter().is_some());
        let too_late = || {
            let spare = if self.waiters.is_empty() { self.permit_cache.permits() } else { 0 };
            let free_from = self
                .known_state(instant)
                .filter(|_| permits <= self.limit.burst)
                .map(|reservations| reservations.free_from(permits.saturating_sub(spare)));
            free_from.is_some_and(|free_from| wait_limit.is_over_at(free_from, now, instant))
        };
        (only_later || too_late()).then_some(Verdict::Refused)
    }

    /// Adds a caller to the waiters.
    pub(super) fn enqueue(&mut self, permits: u64, wait_limit: WaitLimit, caller: Caller) {
        let serial = self.next_serial;
        self.next_serial += 1;
        self.waiters.push_back(Waiter { serial, permits, wait_limit, tries: 0, caller });
    }

    /// Returns whether and how to wake the driver after a call. `waits` tells whether its caller was enqueued.
    pub(super) fn wake_driver(&mut self, waits: bool, now: Now) -> Option<Wake> {
        let held = self.permit_cache.permits();
        let needs_prefetch = self.waiters.is_empty() && self.needs_prefetch(now, held);
        if !self.has_driver {
            self.has_driver = waits || needs_prefetch || (held > 0 && now.leader.is_some());
            return self.has_driver.then_some(Wake::Start);
        }
        let may_ask = waits && !self.has_request && held * 2 <= self.quota();
        (may_ask || needs_prefetch).then_some(Wake::Notify)
    }

    /// Grants and refuses what can be decided now, and returns what to do next.
    pub(super) fn step(&mut self, now: Now, clients: u32) -> Step {
        self.waiters.retain(|waiter| !waiter.caller.has_gone());
        let mut verdicts = Vec::new();
        if let Some(leader) = now.leader {
            self.handle_clock_setback(leader, now.instant);
            self.expire(leader, now.instant);
            if self.may_grant(now.instant) {
                self.grant_usable(leader, now.instant, &mut verdicts);
            }
        }
        self.prune_deferral();
        if now.leader.is_some_and(|leader| self.is_next_slot_in_future(leader)) {
            self.refuse(|waiter| waiter.wait_limit == WaitLimit::None, &mut verdicts);
        } else if let Some(serial) = self.deferred_waiter().map(|waiter| waiter.serial) {
            self.refuse(
                |waiter| waiter.wait_limit == WaitLimit::None && waiter.serial > serial,
                &mut verdicts,
            );
        }
        let request = if self.has_request { None } else { self.next_request(now, clients, &mut verdicts) };
        self.has_request |= request.is_some();
        let next_change = now.leader.and_then(|leader| self.next_change(leader));
        let wake_after = next_change.into_iter().chain(self.until_poll(now.instant)).min();
        let is_idle = self.waiters.is_empty() && !self.has_request && wake_after.is_none();
        self.has_driver = !is_idle;
        Step { verdicts, request, wake_after, is_idle }
    }

    /// Returns how long the driver may sleep. With waiters, that is until a slot begins or ends, or a place must be claimed.
    /// Without waiters, it is until the last cached permit expires.
    fn next_change(&self, now: LeaderTimeRange) -> Option<Duration> {
        let wait = match self.waiters.is_empty() {
            true => self.permit_cache.end()?.saturating_sub(now.latest).saturating_add(1),
            false => self.permit_cache.next_change(now)?,
        };
        Some(Duration::from_micros(wait.try_into().unwrap_or_default()))
    }

    /// Processes the outcome of the request in flight, and returns the waiters that it refuses or fails. `random` is in
    /// `0.0..1.0`.
    pub(super) fn handle_answer(
        &mut self,
        outcome: Result<RequestOutcome>,
        instant: Instant,
        random: f64,
    ) -> Vec<(Caller, Verdict)> {
        self.has_request = false;
        let mut verdicts = Vec::new();
        match outcome {
            Ok(reservation) => {
                let RequestOutcome { slots, refused, deferred, reservations, decided, .. } = reservation;
                self.served = (!slots.is_empty()).then_some(decided).or(self.served);
                // The offer may have become stricter while the request was in flight.
                let is_too_loose = !slots.is_empty() && !self.keeps_own_limits(&slots, &reservations);
                slots.into_iter().for_each(|slot| self.permit_cache.insert(slot));
                if is_too_loose {
                    self.permit_cache.discard_all();
                }
                let burst = reservations.limit().map_or(u64::MAX, |limit| limit.burst);
                self.update_state(reservations, decided, &mut verdicts);
                // A waiter beyond the burst has either failed just now, or fits an offer that has become looser, and asks again.
                let is_refused = |waiter: &Waiter| {
                    waiter.permits <= burst && refused.binary_search(&waiter.serial).is_ok()
                };
                self.refuse(is_refused, &mut verdicts);
                if let Some(deferred) = deferred {
                    self.defer(deferred, instant, random);
                }
                self.lookahead = (horizon(&self.limit) as f64 * (1.0 + random) / 2.0) as i64;
                let needed = Slot::shortest(instant.saturating_duration_since(decided));
                self.slot_length = (self.slot_length * 31 / 32).max(self.limit.slot_length()).max(needed);
            }
            // Keep the waiters queued, so that the next step sends a new request. If the lost write did reserve permits, they go
            // unused.
            Err(error) if error.code() == ErrorCode::Indeterminate => {}
            Err(error) => {
                self.last_known = None;
                let covered = self.covered().min(self.waiters.len());
                let failed = self.waiters.drain(covered..);
                verdicts.extend(failed.map(|waiter| (waiter.caller, Verdict::Failed(error.clone()))));
            }
        }
        verdicts
    }

    /// Fails all waiters, and makes the next request return all cached permits. Returns `None` if the driver is not running, in
    /// which case there are no waiters and no permits to return.
    pub(super) fn begin_close(&mut self) -> Option<Vec<(Caller, Verdict)>> {
        self.is_closing = true;
        let fail = |waiter: Waiter| (waiter.caller, Verdict::Failed(Error::closed()));
        self.has_driver.then(|| self.waiters.drain(..).map(fail).collect())
    }

    /// Fails all waiters, because the driver stops and no answer will come.
    pub(super) fn close(&mut self, error: &Error) -> Vec<(Caller, Verdict)> {
        (self.has_request, self.has_driver) = (false, false);
        self.waiters.drain(..).map(|waiter| (waiter.caller, Verdict::Failed(error.clone()))).collect()
    }

    fn expire(&mut self, now: LeaderTimeRange, instant: Instant) {
        let lost = self.permit_cache.expire(now);
        if lost > 0 {
            // Permits expired unused, perhaps because this machine is slow, so ask for longer slots from now on. That costs
            // little throughput, because the client tells the node when it has used a permit before the slot's end.
            let longest = Duration::from_micros(self.limit.length() as u64 / 8).min(LONGEST_SLOT);
            self.slot_length = (self.slot_length * 2).min(longest).max(self.slot_length);
            self.prefetch.note_lost(lost, instant);
        }
    }

    fn grant_usable(
        &mut self,
        now: LeaderTimeRange,
        instant: Instant,
        verdicts: &mut Vec<(Caller, Verdict)>,
    ) {
        while self.waiters.front().is_some_and(|first| self.permit_cache.take(first.permits, now))
            && let Some(waiter) = self.waiters.pop_front()
        {
            // Don't prefetch more because of a `reserve` that exceeds `max_prefetch`. The prefetched permits could never cover
            // such a call, and other clients could not use them.
            if !(waiter.caller.reserves() && waiter.permits > self.limit.max_prefetch()) {
                self.prefetch.note_waited(waiter.permits, instant);
            }
            let verdict = self.grant(&waiter.caller, waiter.permits, now);
            verdicts.push((waiter.caller, verdict));
        }
    }

    fn refuse(&mut self, is_refused: impl Fn(&Waiter) -> bool, verdicts: &mut Vec<(Caller, Verdict)>) {
        if !self.waiters.iter().any(&is_refused) {
            return;
        }
        let (refused, kept): (VecDeque<_>, _) = self.waiters.drain(..).partition(is_refused);
        self.waiters = kept;
        verdicts.extend(refused.into_iter().map(|waiter| (waiter.caller, Verdict::Refused)));
    }

    /// Returns how many waiters at the front of the queue already have permits reserved, and are only waiting for their slots to
    /// begin.
    fn covered(&self) -> usize {
        self.permit_cache.covered(self.waiters.iter().map(|waiter| waiter.permits))
    }

    /// Returns the error of a call for more permits than may ever be used at once.
    fn too_many_permits_error(&self, permits: u64, max: u64) -> Error {
        let own = self.offer.limit.burst;
        let problem = match self.role == Role::Own && permits <= own {
            true => format!("more than the limit in force, {max}; an update has changed it from {own}"),
            false => format!("must be from 1 to {max}"),
        };
        Error::invalid_argument("permits", permits, problem)
    }

    /// Returns how many future permits this client may reserve for its waiters. The cap lets other clients get their turn.
    fn quota(&self) -> u64 {
        (self.limit.max_permits() / 4).max(2)
    }
}

fn new_prefetch(limit: &Limit) -> Prefetch {
    let period = Duration::from_micros(limit.length() as u64).min(MAX_HORIZON);
    Prefetch::new(limit.slot_length(), limit.max_prefetch(), period)
}

/// Returns how far ahead permits are reserved for callers still to come, in microseconds.
fn horizon(limit: &Limit) -> i64 {
    (limit.length() / 4).min(micros(MAX_HORIZON))
}

#[cfg(test)]
mod tests;
