//! What a scheduler does with the last known state of the node.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use super::{MAX_STATE_AGE_TO_REFUSE, Now, Scheduler, Waiter};
use crate::limits::rate_limiter::decision::{Decision, MIN_RETRY};
use crate::limits::rate_limiter::local::caller::{Caller, Verdict};
use crate::limits::rate_limiter::local::permit_cache::PermitCache;
use crate::limits::rate_limiter::shared::{
    History, MAX_STATE_AGE_TO_GRANT, Reservations, micros, try_patience,
};
use crate::session::LeaderTimeRange;
use crate::util::time::Instant;

impl Scheduler {
    /// Stores the state that the node had at the time `decided`. Drops the cached permits that it voids, and fails the waiters
    /// that ask for more than the burst.
    pub(in crate::limits::rate_limiter) fn update_state(
        &mut self,
        reservations: Reservations,
        decided: Instant,
        verdicts: &mut Vec<(Caller, Verdict)>,
    ) {
        // Keep the newer state, because the responses to the driver and to other calls can be applied in any order.
        let newer = self.last_known.take().filter(|(_, since)| *since > decided);
        let (reservations, decided) = newer.unwrap_or((reservations, decided));
        self.set_limit(reservations.limit().unwrap_or(self.limit));
        self.permit_cache.remove_obsolete(&reservations);
        if !self.history.as_ref().is_some_and(|history| history.outlasts(&reservations)) {
            self.history = History::of(&reservations, decided).map(Arc::new);
        }
        let max = self.max_at_once(&reservations);
        if self.waiters.iter().any(|waiter| waiter.permits > max) {
            let (failed, kept) = self.waiters.drain(..).partition(|waiter| waiter.permits > max);
            self.waiters = kept;
            let fail = |waiter: Waiter| {
                let error = self.too_many_permits_error(waiter.permits, max);
                (waiter.caller, Verdict::Failed(error))
            };
            verdicts.extend(VecDeque::into_iter(failed).map(fail));
        }
        self.last_known = Some((reservations, decided));
    }

    /// Forgets the state of the node.
    pub(in crate::limits::rate_limiter) fn forget_node(&mut self) {
        self.last_known = None;
    }

    /// Drops the reserved permits if the servers have rolled back to an earlier state, because other clients may then reserve the
    /// same permits.
    pub(in crate::limits::rate_limiter) fn note_rollbacks(&mut self, rollbacks: u64) {
        if self.rollbacks.replace(rollbacks).is_some_and(|before| before != rollbacks) {
            (self.permit_cache, self.last_known) = (PermitCache::default(), None);
        }
    }

    /// Returns whether the node was read recently enough to use the cached permits. A change of the limit may have voided them.
    pub(super) fn may_grant(&self, instant: Instant) -> bool {
        self.known_age(instant).is_some_and(|age| age < MAX_STATE_AGE_TO_GRANT)
    }

    pub(super) fn known_age(&self, instant: Instant) -> Option<Duration> {
        self.last_known.as_ref().map(|(_, since)| instant.saturating_duration_since(*since))
    }

    /// Drops the cached permits and the node's state if the leader's clock has gone back, as after an election. The permits would
    /// otherwise become usable too late.
    pub(super) fn handle_clock_setback(&mut self, leader: LeaderTimeRange, instant: Instant) {
        if let Some((before, at)) = self.clock {
            let passed = instant.saturating_duration_since(at);
            // Allow for a drift of 0.1 % between the two clocks.
            let expected = before.earliest.saturating_add(micros(passed - passed / 1000));
            if leader.latest.saturating_add(micros(self.limit.slot_length())) < expected {
                self.permit_cache = PermitCache::default();
                self.last_known = None;
            }
        }
        self.clock = Some((leader, instant));
    }

    /// Discards the reserved slots if a new request would serve the first waiter immediately, as after a reset or a settlement. The
    /// next step then sends that request.
    pub(in crate::limits::rate_limiter) fn reschedule_waiters(&mut self, now: Now) {
        self.poll_if_near(now);
        let known = now.leader.zip(self.last_known.as_ref()).zip(self.waiters.front());
        let asks = known.is_some_and(|((leader, (reservations, _)), first)| {
            let mut reservations = reservations.clone();
            reservations.apply_usages(&self.permit_cache.as_unused(), leader);
            reservations.free_from(first.permits) <= leader.latest
        });
        if asks {
            self.permit_cache.discard_all();
        }
    }

    /// Returns whether `permits` would be granted now, or `None` if the node must be read first. Set `is_current` if it has just
    /// been read.
    pub(in crate::limits::rate_limiter) fn peek(
        &self,
        permits: u64,
        now: Now,
        is_current: bool,
    ) -> Option<bool> {
        let held = self.usable_permits(now);
        if held >= permits {
            return Some(true);
        }
        let leader = now.leader?;
        let known = self.known_state(now.instant)?;
        let is_first = self.waiters.iter().all(|waiter| waiter.caller.has_gone());
        let is_free = is_first && known.free_from(permits - held) <= leader.latest;
        // A "no" holds even if the state is old, because other clients' reservations only delay the permits. A "yes" needs a
        // fresh read.
        (is_current || !is_free).then_some(is_free)
    }

    /// Builds the [`Decision`] for a call that asked for `permits`. `allowed` tells whether they were granted.
    pub(in crate::limits::rate_limiter) fn decision(
        &self,
        permits: u64,
        allowed: bool,
        now: Now,
    ) -> Decision {
        let Some((leader, (known, _))) = now.leader.zip(self.last_known.as_ref()) else {
            return Decision::unknown(allowed, &self.limit);
        };
        let known = self.state_behind_deferred().unwrap_or(known);
        let after = |moment: i64| {
            Duration::from_micros(moment.saturating_sub(leader.earliest).try_into().unwrap_or_default())
        };
        let held = self.usable_permits(now);
        let free = if self.waiters.is_empty() { known.free_at(leader.earliest) } else { 0 };
        let (most, retry_after) = match allowed {
            true => (self.limit.burst, Duration::ZERO),
            // Report fewer remaining permits than were requested, and a nonzero `retry_after`. Permits may have become free since
            // the refusal, but the numbers must not contradict it.
            false => (
                self.limit.burst.min(permits - 1),
                after(known.free_from(permits.min(self.limit.burst).saturating_sub(held))).max(MIN_RETRY),
            ),
        };
        Decision {
            allowed,
            limit: self.limit.permits,
            per: self.limit.per(),
            remaining: (held + free).min(most),
            retry_after,
            // Report at least `retry_after`. `idle_from` can be earlier, because it ignores queued callers that have a place but
            // no slot yet.
            reset_after: known.idle_from().map_or(Duration::ZERO, after).max(retry_after),
            degraded: false,
        }
    }

    /// Returns the time after which a refused caller should ask for `permits` again, if it is known.
    pub(in crate::limits::rate_limiter) fn retry_after(&self, permits: u64, now: Now) -> Option<Duration> {
        let is_known = now.leader.is_some() && self.last_known.is_some();
        is_known.then(|| self.decision(permits, false, now).retry_after)
    }

    /// Returns how many cached permits a new caller could use now.
    fn usable_permits(&self, now: Now) -> u64 {
        let leader = now.leader.filter(|_| self.waiters.is_empty() && self.may_grant(now.instant));
        leader.map_or(0, |leader| self.permit_cache.usable(leader))
    }

    /// Returns the last known state of the node, if it is recent.
    pub(super) fn known_state(&self, instant: Instant) -> Option<&Reservations> {
        let (reservations, since) = self.last_known.as_ref()?;
        (instant.saturating_duration_since(*since) < MAX_STATE_AGE_TO_REFUSE).then_some(reservations)
    }

    /// Returns whether the next cached slot lies in the future. Then no permit is free now, because slots are assigned in time
    /// order.
    pub(super) fn is_next_slot_in_future(&self, now: LeaderTimeRange) -> bool {
        let wait = if self.routing.has_drawn() { try_patience(now) } else { Duration::ZERO };
        let soon = now.latest.saturating_add(micros(wait.max(self.limit.slot_length())));
        self.permit_cache.next().is_some_and(|next| next > soon)
    }
}
