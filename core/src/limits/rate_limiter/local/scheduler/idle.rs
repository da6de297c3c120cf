//! The state that a client remembers about an idle limiter, until its permits have left the window.

use std::time::Duration;

use super::Scheduler;
use crate::limits::rate_limiter::local::permit_cache::PermitCache;
use crate::limits::rate_limiter::shared::{Offer, Slot};
use crate::util::time::Instant;

/// The part of a scheduler that the outcome of later calls depends on.
#[derive(Debug)]
pub(in crate::limits::rate_limiter) struct IdleState {
    /// The client's offer, kept so that a handle with another limit is recognized as replacing it.
    offer: Offer,
    has_offered: bool,
    /// The permits that may be refunded.
    used: Vec<Slot>,
    /// When the last permit leaves the window. This state can then be dropped.
    pub(in crate::limits::rate_limiter) until: Instant,
}

impl Scheduler {
    /// Returns the state to remember if this scheduler is dropped at `instant`, or `None` if later calls would not need any.
    pub(in crate::limits::rate_limiter) fn idle_state(&self, instant: Instant) -> Option<IdleState> {
        let (offer, has_offered, used) = (self.offer, self.has_offered, self.permit_cache.used());
        if !has_offered && used.is_empty() {
            return None;
        }
        let (since, left) = match self.last_known.as_ref().zip(self.clock) {
            Some(((node, _), (leader, at))) => (at, node.idle_from()?.saturating_sub(leader.latest)),
            None => (instant, self.limit.length()),
        };
        let until = since.checked_add(Duration::from_micros(left.try_into().ok()?))?;
        (until > instant).then_some(IdleState { offer, has_offered, used, until })
    }

    pub(in crate::limits::rate_limiter) fn resumed(
        IdleState { offer, has_offered, used, .. }: IdleState,
    ) -> Scheduler {
        Scheduler { has_offered, permit_cache: PermitCache::with_used(used), ..Scheduler::new(offer) }
    }
}
