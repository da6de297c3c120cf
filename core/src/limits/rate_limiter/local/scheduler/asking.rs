//! The next request to the server, on behalf of the waiters and of callers still to come.

use std::time::Duration;

use super::{KNOWN_STATE_VALIDITY, Now, Scheduler, Waiter, horizon};
use crate::limits::rate_limiter::local::caller::{Caller, Verdict};
use crate::limits::rate_limiter::shared::{Command, Demand, Request, WaitLimit, micros};
use crate::util::time::Instant;

/// The number of demands that go into one write at most.
const MAX_DEMANDS: usize = 4096;

/// The number of requests that are made for a caller that does not wait. On a busy machine the permits of the first may come too
/// late to be used; each time their slots are longer.
const MAX_TRIES: u32 = 4;

/// The time after which a client whose callers wait reads the node again, to learn of another limit.
const READ_AGAIN: Duration = Duration::from_secs(10);

/// The time before the use of permits at which the client reads the node. The driver takes a step each second, so this and
/// [`KNOWN_STATE_VALIDITY`] are together less than the time for which it may use them.
const READ_AHEAD: Duration = Duration::from_millis(1500);

/// The time for which permits that no caller waits for are kept for the next callers. Later ones are returned at once.
const KEPT_AHEAD: Duration = Duration::from_secs(2);

impl Scheduler {
    /// Returns what to ask the server for, if anything.
    pub(super) fn next_request(
        &mut self,
        now: Now,
        clients: u32,
        verdicts: &mut Vec<(Caller, Verdict)>,
    ) -> Option<Request> {
        let returns = self.return_surplus(now);
        let covered = self.covered().min(self.waiters.len());
        let demands = match self.may_demand(covered, now) {
            true => self.demands(covered, verdicts),
            false => Vec::new(),
        };
        if covered == 0 && !demands.is_empty() {
            // The permits here are too few for the first waiter. Returned, they may be part of what it gets.
            self.permit_cache.discard_all();
        }
        let held = self.permit_cache.permits();
        let spare =
            held - self.waiters.iter().take(covered).map(|waiter| waiter.permits).sum::<u64>().min(held);
        // Without the leader's time no waiter can be served. The answer to any request tells it.
        let needs_time = now.leader.is_none() && !self.waiters.is_empty();
        let prefetches = !demands.is_empty() || self.needs_prefetch(now, spare);
        let claims = now.leader.map(|leader| self.permit_cache.take_claims(leader, &self.limit));
        let claims = claims.unwrap_or_default();
        if !prefetches && !needs_time && !returns && claims.is_empty() && !self.must_read(now) {
            return None;
        }
        let first = demands.first().map_or(0, |demand| demand.permits);
        let quota = if held == 0 { self.quota().max(first) } else { self.quota().saturating_sub(held) };
        let (prefetch_now, prefetch_later) = match prefetches {
            true => (self.prefetch_now(now.instant), self.prefetch.amount_later(now.instant)),
            false => (0, 0),
        };
        // A caller that only tries may miss a permit that becomes free later.
        let is_in_loop = demands.iter().any(|demand| demand.wait_limit != WaitLimit::None)
            && self.prefetch.is_in_loop(now.instant);
        Some(Request {
            command: Command::Reserve,
            offer: self.offer,
            is_offered: self.has_offered,
            usages: self.permit_cache.take_report(&self.limit),
            claims,
            demands,
            quota,
            prefetch_now: prefetch_now.saturating_sub(spare),
            prefetch_later: prefetch_later.saturating_sub(spare),
            horizon: horizon(&self.limit),
            in_loop_since: self.served.filter(|_| is_in_loop),
            spare,
            slot_length: micros(self.slot_length),
            clients,
        })
    }

    /// Gives up the permits of callers that have gone. Returns whether unused permits are worth a request of their own.
    fn return_surplus(&mut self, now: Now) -> bool {
        // Callers also give up during an outage, when only an earlier time is known.
        let leader = now.leader.or(self.clock.map(|(leader, _)| leader));
        let far = leader.map_or(i64::MAX, |leader| leader.latest.saturating_add(micros(KEPT_AHEAD)));
        match self.is_closing {
            true => self.permit_cache.discard_all(),
            false => self.permit_cache.discard_surplus(self.waiters.iter().map(|waiter| waiter.permits), far),
        }
        self.permit_cache.has_unused_after(if self.waiters.is_empty() { i64::MIN } else { far })
    }

    /// Returns whether a request would give something now to the first waiter that is not covered, unless other clients take it.
    /// Asking without that would go on and on.
    fn may_demand(&self, covered: usize, now: Now) -> bool {
        let Some(first) = self.waiters.get(covered).map(|first| first.permits) else { return false };
        let known = now.leader.zip(self.known_state(now.instant));
        let is_free =
            known.is_some_and(|(leader, reservations)| reservations.free_from(first) <= leader.latest);
        let held = self.permit_cache.permits();
        let fits = held * 2 <= self.quota() && held + first <= self.quota();
        covered == 0 || is_free || fits
    }

    /// Returns the demands of the waiters that are not covered. Refuses those that do not wait and were not served by a few
    /// requests.
    fn demands(&mut self, covered: usize, verdicts: &mut Vec<(Caller, Verdict)>) -> Vec<Demand> {
        let first = self.waiters.get(covered).map_or(u64::MAX, |first| first.ticket);
        let is_tried = |waiter: &Waiter| waiter.wait_limit == WaitLimit::None && waiter.tries >= MAX_TRIES;
        self.refuse(|waiter| waiter.ticket >= first && is_tried(waiter), verdicts);
        let waiters = self.waiters.range_mut(covered..).take(MAX_DEMANDS);
        let demand = |waiter: &mut Waiter| {
            waiter.tries += 1;
            Demand { ticket: waiter.ticket, permits: waiter.permits, wait_limit: waiter.wait_limit }
        };
        waiters.map(demand).collect()
    }

    /// Returns whether more permits than the `spare` ones should be reserved for callers still to come, and can be.
    pub(super) fn needs_prefetch(&self, now: Now, spare: u64) -> bool {
        let known = now
            .leader
            .zip(self.known_state(now.instant))
            .filter(|_| self.asking_since.is_none() && !self.is_closing);
        let Some((leader, reservations)) = known else { return false };
        let is_short_of = |amount| spare * 2 < amount;
        if reservations.free_from(1) <= leader.latest {
            return is_short_of(self.prefetch_now(now.instant));
        }
        let amount = self.prefetch.amount_later(now.instant);
        // All of them must become free soon, so that a client does not ask for each one separately.
        is_short_of(amount)
            && reservations.all_free_from(amount - spare) <= leader.latest.saturating_add(self.lookahead)
    }

    fn prefetch_now(&self, instant: Instant) -> u64 {
        self.prefetch.amount_now(instant, self.slot_length)
    }

    /// Returns whether to read the node because waiters have had permits for a while: before they use them, and now and then.
    fn must_read(&self, now: Now) -> bool {
        let Some((leader, next)) = now.leader.zip(self.permit_cache.next()) else { return false };
        let age = self.known_age(now.instant).unwrap_or(Duration::MAX);
        let is_due = next <= leader.latest.saturating_add(micros(READ_AHEAD));
        !self.waiters.is_empty() && (age >= READ_AGAIN || (is_due && age >= KNOWN_STATE_VALIDITY))
    }
}
