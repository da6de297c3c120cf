//! Builds the scheduler's next request, which reserves permits for the current waiters and prefetches permits for future callers.

use std::time::Duration;

use super::{MAX_STATE_AGE_TO_REFUSE, Now, Scheduler, Waiter, horizon};
use crate::limits::rate_limiter::local::caller::{Caller, Verdict};
use crate::limits::rate_limiter::shared::{Command, Demand, Request, Route, WaitLimit, micros};
use crate::util::time::Instant;

/// The number of demands that go into one write at most.
pub(super) const MAX_DEMANDS: usize = 4096;

/// The maximum number of requests for one `try_acquire`. On a busy machine, its permits may expire before it uses them; each
/// retry asks for a longer slot.
const MAX_TRIES: u32 = 4;

/// While callers are waiting, the client reads the node again at this interval, to notice a change of the limit.
pub(super) const REFRESH_INTERVAL: Duration = Duration::from_secs(10);

/// How long before a slot begins the client reads the node again. Together with [`MAX_STATE_AGE_TO_REFUSE`], this must stay below
/// `MAX_STATE_AGE_TO_GRANT`, or the permits could not be used on time.
const REFRESH_BEFORE_SLOT: Duration = Duration::from_millis(1500);

/// Permits that no caller waits for are kept if their slot begins within this time. Later ones are returned at once.
const KEEP_SURPLUS_WITHIN: Duration = Duration::from_secs(2);

impl Scheduler {
    /// Returns what to ask the server for, if anything.
    pub(super) fn next_request(
        &mut self,
        now: Now,
        clients: u32,
        verdicts: &mut Vec<(Caller, Verdict)>,
    ) -> Option<Request> {
        self.routing.clients = clients;
        let returns = self.return_surplus(now);
        let covered = self.covered().min(self.waiters.len());
        let demands = match self.may_demand(covered, now) {
            true => self.demands(covered, now.instant, verdicts),
            false => Vec::new(),
        };
        if covered == 0 && !demands.is_empty() {
            // Give the cached permits back. They are too few for the first waiter, and once they are free, this request can
            // reserve them again as part of one slot that is large enough.
            self.permit_cache.discard_all();
        }
        let held = self.permit_cache.permits();
        let spare =
            held - self.waiters.iter().take(covered).map(|waiter| waiter.permits).sum::<u64>().min(held);
        // Send a request just to learn the leader's time if that is unknown, because no waiter can be served without it.
        let needs_time = now.leader.is_none() && !self.waiters.is_empty();
        let prefetches = !demands.is_empty() || (self.deferral.is_none() && self.needs_prefetch(now, spare));
        let claims = now.leader.map(|leader| self.permit_cache.take_claims(leader, &self.limit));
        let claims = claims.unwrap_or_default();
        if !prefetches && !needs_time && !returns && claims.is_empty() && !self.must_read(now) {
            return None;
        }
        let first = demands.first().map_or(0, |demand| demand.permits);
        let quota = if held == 0 { self.quota().max(first) } else { self.quota().saturating_sub(held) };
        let route = if claims.is_empty() { self.route(covered, &demands, now) } else { Route::Write };
        let is_drawn = matches!(route, Route::Draw { .. });
        if is_drawn {
            self.permit_cache.forget_used();
        }
        let (prefetch_now, prefetch_later) = match prefetches && !is_drawn {
            true => (self.prefetch_now(now.instant), self.prefetch_later(now.instant)),
            false => (0, 0),
        };
        // Treat the callers as a loop only if one of them is willing to wait. `try_acquire` cannot use a permit that becomes free
        // later.
        let is_in_loop = demands.iter().any(|demand| demand.wait_limit != WaitLimit::None)
            && self.prefetch.is_in_loop(now.instant);
        let served = || self.waiters.iter().take(covered);
        let has_estimate = served().any(|waiter| waiter.caller.reserves());
        Some(Request {
            command: Command::Reserve,
            route,
            offer: self.offer,
            role: self.role,
            own_permits: self.own_permits,
            history: self.history.clone(),
            usages: if is_drawn { Vec::new() } else { self.permit_cache.take_report(&self.limit) },
            claims,
            demands,
            turn: self.deferral.as_ref().map(|deferral| deferral.turn),
            claims_estimates: has_estimate
                && served().all(|waiter| waiter.is_deferrable(&self.limit, now.instant)),
            postponed_to: self.permit_cache.last().filter(|_| has_estimate),
            quota,
            prefetch_now: prefetch_now.saturating_sub(spare),
            prefetch_later: prefetch_later.saturating_sub(spare),
            horizon: horizon(&self.limit),
            in_loop_since: self.served.filter(|_| is_in_loop && !is_drawn),
            spare,
            slot_length: micros(self.slot_length),
            clients,
        })
    }

    /// Discards the reserved permits that no waiter needs any more. Returns whether to send a request just to give unused permits
    /// back.
    fn return_surplus(&mut self, now: Now) -> bool {
        // In an outage, use the leader's last known time, so that permits reserved for callers that gave up are still discarded.
        let leader = now.leader.or(self.clock.map(|(leader, _)| leader));
        let far = leader.map_or(i64::MAX, |leader| leader.latest.saturating_add(micros(KEEP_SURPLUS_WITHIN)));
        match self.is_closing {
            true => self.permit_cache.discard_all(),
            false => self.permit_cache.discard_surplus(self.waiters.iter().map(|waiter| waiter.permits), far),
        }
        self.permit_cache.has_unused_after(if self.waiters.is_empty() { i64::MIN } else { far })
    }

    /// Returns whether a request could get permits for the first waiter that has none reserved. Without this check, the client
    /// would send useless requests in a loop.
    fn may_demand(&self, covered: usize, now: Now) -> bool {
        let Some(first) = self.waiters.get(covered).map(|first| first.permits) else { return false };
        if self.until_poll(now.instant).is_some() && !self.has_undecided_waiter() {
            return false;
        }
        let known = now.leader.zip(self.known_state(now.instant));
        let is_free =
            known.is_some_and(|(leader, reservations)| reservations.free_from(first) <= leader.latest);
        let held = self.permit_cache.permits();
        let fits = held * 2 <= self.quota() && held + first <= self.quota();
        covered == 0 || is_free || fits
    }

    /// Returns the demands of the waiters that have no permits reserved. Refuses the non-waiting calls that have already caused
    /// [`MAX_TRIES`] requests.
    fn demands(
        &mut self,
        covered: usize,
        instant: Instant,
        verdicts: &mut Vec<(Caller, Verdict)>,
    ) -> Vec<Demand> {
        let first = self.waiters.get(covered).map_or(u64::MAX, |first| first.serial);
        let is_tried = |waiter: &Waiter| waiter.wait_limit == WaitLimit::None && waiter.tries >= MAX_TRIES;
        self.refuse(|waiter| waiter.serial >= first && is_tried(waiter), verdicts);
        let waiters = self.waiters.range_mut(covered..).take(MAX_DEMANDS);
        let demand = |waiter: &mut Waiter| {
            waiter.tries += 1;
            let is_deferrable = waiter.is_deferrable(&self.limit, instant);
            Demand {
                serial: waiter.serial,
                permits: waiter.permits,
                wait_limit: waiter.wait_limit,
                is_deferrable,
            }
        };
        waiters.map(demand).collect()
    }

    /// Returns whether to send a request to prefetch permits: the `spare` permits in the cache are running low, and the node has
    /// more.
    pub(super) fn needs_prefetch(&self, now: Now, spare: u64) -> bool {
        let known =
            now.leader.zip(self.known_state(now.instant)).filter(|_| !self.has_request && !self.is_closing);
        let Some((leader, reservations)) = known.filter(|_| !self.is_drawing(now.instant)) else {
            return false;
        };
        let is_short_of = |amount| spare * 2 < amount;
        if reservations.free_from(1) <= leader.latest {
            return is_short_of(self.prefetch_now(now.instant));
        }
        let amount = self.prefetch_later(now.instant);
        // Wait until the whole amount becomes free soon, so that the client does not send a request for each permit.
        is_short_of(amount)
            && reservations.all_free_from(amount - spare) <= leader.latest.saturating_add(self.lookahead)
    }

    fn prefetch_now(&self, instant: Instant) -> u64 {
        self.prefetch.amount_now(instant, self.slot_length)
    }

    /// Returns whether to read the node again for waiters with reserved permits: shortly before their slot, and every
    /// [`REFRESH_INTERVAL`].
    fn must_read(&self, now: Now) -> bool {
        let Some((leader, next)) = now.leader.zip(self.permit_cache.next()) else { return false };
        let age = self.known_age(now.instant).unwrap_or(Duration::MAX);
        let is_due = next <= leader.latest.saturating_add(micros(REFRESH_BEFORE_SLOT));
        !self.waiters.is_empty() && (age >= REFRESH_INTERVAL || (is_due && age >= MAX_STATE_AGE_TO_REFUSE))
    }
}
