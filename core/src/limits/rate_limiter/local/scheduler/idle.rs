//! The state that a client remembers about an idle limiter, until its permits have left the window.

use std::sync::Arc;
use std::time::Duration;

use super::{CallLimits, Scheduler};
use crate::limits::rate_limiter::shared::{History, Offer, Role};
use crate::util::time::Instant;

/// The part of a scheduler that the outcome of later calls depends on.
#[derive(Debug)]
pub(in crate::limits::rate_limiter) struct IdleState {
    /// The client's offer, kept so that a handle with another limit is recognized as replacing it.
    offer: Offer,
    call_limits: CallLimits,
    history: Option<Arc<History>>,
    /// When the last permit leaves the window. This state can then be dropped.
    pub(in crate::limits::rate_limiter) until: Instant,
}

impl Scheduler {
    /// Returns the state to remember if this scheduler is dropped at `instant`, or `None` if later calls would not need any.
    pub(in crate::limits::rate_limiter) fn idle_state(&self, instant: Instant) -> Option<IdleState> {
        let offer = self.offer()?;
        let (since, left) = match self.history.as_ref().zip(self.clock) {
            Some((history, (leader, at))) => (at, history.expiry().saturating_sub(leader.latest)),
            None => (instant, self.limit.length()),
        };
        let until = since.checked_add(Duration::from_micros(left.try_into().ok()?))?;
        let (call_limits, history) = (self.call_limits.without_serials(), self.history.clone());
        (until > instant).then_some(IdleState { offer, call_limits, history, until })
    }

    pub(in crate::limits::rate_limiter) fn resumed(
        IdleState { offer, call_limits, history, .. }: IdleState,
    ) -> Scheduler {
        Scheduler { role: Role::Own, call_limits, history, ..Scheduler::new(offer) }
    }
}
