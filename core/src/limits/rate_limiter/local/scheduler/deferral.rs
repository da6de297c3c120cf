//! When to ask again for a caller of `reserve` that got no slot (`shared/estimates.rs`).
//!
//! The waiters behind it keep their order, so only one waiter is deferred at a time. The client asks again:
//!
//! 1. After a poll interval, or just before the waiter's turn. During a long pause it polls less often.
//! 2. When one of its own settlements has made room.
//! 3. When a caller joins that cannot be deferred, or that may have to time out early.

use std::time::Duration;

use super::asking::{MAX_DEMANDS, REFRESH_INTERVAL};
use super::{Now, Scheduler, Waiter};
use crate::limits::rate_limiter::shared::{Deferred, Limit, Reservations, WaitLimit, near_until};
use crate::util::time::Instant;

#[derive(Debug)]
pub(super) struct Deferral {
    serial: u64,
    /// The start of the earliest slot that the waiter was denied.
    pub(super) turn: i64,
    /// When to ask again. `None` means at once.
    next_poll: Option<Instant>,
    if_booked: Box<Reservations>,
}

impl Waiter {
    /// Returns whether the caller reserves an estimate, and has time to ask again. Near its deadline it needs a definite answer.
    pub(super) fn is_deferrable(&self, limit: &Limit, instant: Instant) -> bool {
        self.caller.reserves()
            && match self.wait_limit {
                WaitLimit::Endless => true,
                WaitLimit::Until(deadline) => {
                    deadline > instant + (limit.per() / 8).max(limit.poll_interval() * 2)
                }
                WaitLimit::None => false,
            }
    }
}

impl Scheduler {
    /// Notes that the node has deferred a waiter, and schedules the next poll (step 1). `random` is in `0.0..1.0`.
    pub(super) fn defer(
        &mut self,
        Deferred { serial, from, wait, if_booked }: Deferred,
        instant: Instant,
        random: f64,
    ) {
        let before = self.deferral.take().filter(|before| before.serial == serial);
        let beyond_window = wait.saturating_sub(Duration::from_micros(self.limit.length().unsigned_abs()));
        let interval = (beyond_window / 4).clamp(self.limit.poll_interval(), REFRESH_INTERVAL * 4 / 5);
        // Add jitter, or the same client would always be the first to see free permits.
        let mut interval = interval.mul_f64(1.0 + random / 4.0);
        let turn = before.map_or(from, |before| before.turn.min(from));
        if from == turn {
            // Nobody has overtaken the waiter, so ask in time to book its slot.
            interval = interval.min(wait.saturating_sub(self.limit.poll_interval() / 2));
        }
        let next_poll = Some(instant + interval);
        self.deferral = Some(Box::new(Deferral { serial, turn, next_poll, if_booked }));
    }

    /// Ends the deferral unless it concerns the first waiter that has no permits.
    pub(super) fn prune_deferral(&mut self) {
        if let Some(deferral) = &self.deferral
            && self.waiters.get(self.covered()).is_none_or(|first| first.serial != deferral.serial)
        {
            self.deferral = None;
        }
    }

    pub(super) fn deferred_waiter(&self) -> Option<&Waiter> {
        let serial = self.deferral.as_ref()?.serial;
        let index = self.waiters.binary_search_by_key(&serial, |waiter| waiter.serial).ok()?;
        self.waiters.get(index).filter(|waiter| !waiter.caller.has_gone())
    }

    /// Returns the state that a new caller has to expect behind the deferred waiters, if there are any.
    pub(super) fn state_behind_deferred(&self) -> Option<&Reservations> {
        self.deferred_waiter().and(self.deferral.as_ref()).map(|deferral| &*deferral.if_booked)
    }

    /// Returns the time until the next poll, or `None` if the client may ask now.
    pub(super) fn until_poll(&self, instant: Instant) -> Option<Duration> {
        let wait = self.deferral.as_ref()?.next_poll?.saturating_duration_since(instant);
        (!wait.is_zero()).then_some(wait)
    }

    /// Polls at once if the last known state has a near slot for the deferred waiter (step 2).
    pub(super) fn poll_if_near(&mut self, now: Now) {
        let known = now.leader.zip(self.known_state(now.instant)).zip(self.deferred_waiter());
        if known.is_some_and(|((leader, node), waiter)| {
            node.free_from(waiter.permits) <= near_until(&self.limit, leader)
        }) && let Some(deferral) = &mut self.deferral
        {
            deferral.next_poll = None;
        }
    }

    /// Returns whether a new waiter needs a decision, and is among those that one request can serve (step 3).
    pub(super) fn has_undecided_waiter(&self) -> bool {
        let mut ahead = 0;
        let mut within_quota = self.waiters.iter().take(MAX_DEMANDS).take_while(|waiter| {
            ahead += waiter.permits;
            ahead - waiter.permits <= self.quota()
        });
        let first = self.deferral.as_ref().map_or(0, |deferral| deferral.serial);
        within_quota.any(|waiter| {
            let is_patient = waiter.caller.reserves() && waiter.wait_limit == WaitLimit::Endless;
            waiter.serial > first && waiter.tries == 0 && !is_patient
        })
    }
}
