//! The permits of reservations, and the requests that settle them.

use super::Scheduler;
use crate::limits::rate_limiter::local::caller::{Caller, Grant, Verdict};
use crate::limits::rate_limiter::shared::{Command, Offer, Request, Slot, Usage};
use crate::session::LeaderTimeRange;

impl Scheduler {
    /// Returns the verdict for a caller whose `permits` were just taken from the cache.
    pub(in crate::limits::rate_limiter) fn grant(
        &mut self,
        caller: &Caller,
        permits: u64,
        now: LeaderTimeRange,
    ) -> Verdict {
        if !caller.reserves() {
            return Verdict::Granted;
        }
        let slots = self.permit_cache.detach(permits, now, &self.limit);
        Verdict::Reserved(Grant { slots, rollbacks: self.rollbacks })
    }

    /// Returns the request that settles a reservation of `reserved` permits, if there is anything to tell the node.
    pub(in crate::limits::rate_limiter) fn settle(
        &mut self,
        grant: &Grant,
        reserved: u64,
        used: u64,
    ) -> Option<Request> {
        if used > reserved {
            // If the node has expired, it gets its last limit back, unless this client has one of its own.
            let offer = self.offer().unwrap_or(Offer { limit: self.limit, ..self.offer });
            return Some(Request::new(Command::Charge(used - reserved), offer));
        }
        // Return no permits if the servers have rolled back since the grant, because its slots may now count other callers'
        // permits.
        if used == reserved || grant.slots.is_empty() || grant.rollbacks != self.rollbacks {
            return None;
        }
        let mut usages = self.permit_cache.take_reserved_early();
        let mut unused = reserved - used;
        for slot in &grant.slots {
            let permits = unused.min(slot.permits);
            unused -= permits;
            usages.extend((permits > 0).then_some(Usage { slot: Slot { permits, ..*slot }, until: None }));
        }
        Some(Request { usages, ..Request::new(Command::Report, self.offer) })
    }

    /// Restores the pending reports that [`settle`](Scheduler::settle) took from the cache, after its request has failed.
    pub(in crate::limits::rate_limiter) fn undo_settlement(&mut self, usages: Vec<Usage>) {
        self.permit_cache.put_back_reserved_early(usages.into_iter().filter(|usage| usage.until.is_some()));
    }
}
