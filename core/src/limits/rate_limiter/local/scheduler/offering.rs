//! The limit that a client offers to the node, if its handles of one path have different numbers.
//!
//! The waiters of a client share its permits, so the offer must suit them all. It is the strictest among the limit of the last call
//! and those of the callers that still wait.
//!
//! A new period applies at once, as when a user changes plans. But if the calls keep returning to a period that they have left within
//! [`OFFER_LIFETIME`], two handles are in use. Their limits then apply together, as those of two clients do.

use std::ops::Range;

use super::Scheduler;
use crate::limits::rate_limiter::shared::{Limit, OFFER_LIFETIME, Offer, Reservations, Role, Slot};
use crate::util::time::BootInstant;

/// The returns from which handles count as alternating. One late call with a user's old plan causes two.
const MIN_RETURNS: u8 = 3;

/// The limits of the calls that had numbers of their own.
#[derive(Clone, Debug, Default)]
pub(super) struct CallLimits {
    /// The limit of the last call, and the first serial that was issued under it.
    last: Option<(Limit, u64)>,
    /// Earlier limits whose callers may still wait, with their serials.
    earlier: Vec<(Limit, Range<u64>)>,
    /// The limits with other periods that the calls have left lately, and when.
    left: Vec<(Limit, BootInstant)>,
    /// How many changes of the period in a row were returns to one of those.
    returns: u8,
}

impl CallLimits {
    /// Returns these limits for a scheduler that has issued no serials.
    pub(super) fn without_serials(&self) -> CallLimits {
        CallLimits { last: self.last.map(|(limit, _)| (limit, 0)), earlier: Vec::new(), ..self.clone() }
    }
}

impl Scheduler {
    /// Returns the offer of this client, if a handle with numbers of its own has asked for permits.
    pub(in crate::limits::rate_limiter) fn offer(&self) -> Option<Offer> {
        (self.role == Role::Own).then_some(self.offer)
    }

    /// Notes the numbers of a call for `permits`.
    pub(in crate::limits::rate_limiter) fn note_call(
        &mut self,
        limit: Limit,
        role: Role,
        permits: u64,
        now: impl Fn() -> BootInstant,
    ) {
        if role != Role::Own {
            if self.role != Role::Own {
                (self.offer.limit, self.role) = (limit, role);
            }
            return;
        }
        let calls = &mut self.call_limits;
        let (last, first) = *calls.last.get_or_insert((limit, self.next_serial));
        if last != limit {
            calls.earlier.push((last, first..self.next_serial));
            calls.last = Some((limit, self.next_serial));
        }
        calls.left.retain(|(_, since)| since.until(now()) < OFFER_LIFETIME);
        if last.given_per() != limit.given_per() {
            let is_return =
                calls.left.extract_if(.., |(left, _)| left.given_per() == limit.given_per()).count() > 0;
            calls.returns = if is_return { calls.returns.saturating_add(1) } else { 0 };
            calls.left.push((last, now()));
        }
        // A call that exceeds the burst of another handle could never be granted under both limits.
        if calls.left.iter().any(|(left, _)| permits > left.burst) {
            calls.returns = 0;
        }
    }

    /// Adapts the offer to the calls. A change of the limit counts as made `now`.
    pub(in crate::limits::rate_limiter) fn update_offer(&mut self, now: impl FnOnce() -> BootInstant) {
        let Some((last, _)) = self.call_limits.last else { return };
        self.call_limits.earlier.retain(|(_, serials)| {
            let first = self.waiters.partition_point(|waiter| waiter.serial < serials.start);
            self.waiters.get(first).is_some_and(|waiter| serials.contains(&waiter.serial))
        });
        let CallLimits { earlier, left, returns, .. } = &self.call_limits;
        let in_use = left.iter().filter(|_| *returns >= MIN_RETURNS).map(|(limit, _)| *limit);
        let others = earlier.iter().map(|(limit, _)| *limit).chain(in_use);
        let limit = others.clone().fold(last, Limit::stricter);
        let own_permits = others.map(|limit| limit.max_permits()).fold(last.max_permits(), u64::min);
        // Drop the cached permits if a handle begins to rely on the burst window, which has not counted them in full.
        let in_force = self.limit.max_permits();
        if own_permits < in_force && in_force <= self.own_permits && !self.is_updated() {
            self.permit_cache.discard_all();
        }
        self.own_permits = own_permits;
        let before = self.offer().map(|offer| offer.limit);
        if before == Some(limit) {
            return;
        }
        if before.is_none() && self.last_known.is_none() {
            self.set_limit(limit);
        }
        if !before.is_some_and(|before| before.is_within(&limit)) {
            self.permit_cache.discard_all();
        }
        let is_replaced = before.is_some_and(|before| !before.is_same(&limit));
        self.offer = Offer { limit, made: if is_replaced { now() } else { self.offer.made } };
        self.role = Role::Own;
        // Forget the node's state, because only the next response shows whether the new offer is in force.
        self.last_known = None;
    }

    /// Returns the limit that this client's grants must keep in a node with this state, besides the one in force.
    pub(super) fn own_limit(&self, node: &Reservations) -> Option<Limit> {
        self.offer().map(|offer| offer.limit).filter(|_| !node.is_updated())
    }

    /// Returns whether `slots`, which were reserved in a node with this state, keep the limits of this client's handles.
    pub(super) fn keeps_own_limits(&self, slots: &[Slot], node: &Reservations) -> bool {
        node.limit().zip(self.own_limit(node)).is_none_or(|(limit, own)| limit.is_within(&own))
            && (!node.relies_on_burst(self.own_permits) || slots.iter().all(|slot| slot.is_counted_in_full))
    }

    /// Returns whether an update has set the last known limit.
    pub(in crate::limits::rate_limiter) fn is_updated(&self) -> bool {
        self.last_known.as_ref().is_some_and(|(node, _)| node.is_updated())
    }

    /// Returns the most permits that one call may take from a node with this state.
    pub(super) fn max_at_once(&self, node: &Reservations) -> u64 {
        self.own_limit(node).unwrap_or(self.limit).burst
    }
}
