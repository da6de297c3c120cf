//! The permits that this client has reserved but not used yet, and the reports on the used ones.

use std::collections::VecDeque;

use crate::limits::rate_limiter::shared::{Limit, Reservations, Slot, SlotStatus, Usage, micros};
use crate::session::LeaderTimeRange;

#[derive(Debug, Default)]
pub(super) struct PermitCache {
    /// The reserved slots and the places in the queue, ordered by their start.
    slots: VecDeque<Slot>,
    /// The permits that were used or dropped, and not yet reported to the node. Here `until` is the moment of use.
    unreported: Vec<Usage>,
    /// Pending reports that permits granted by `reserve` were used before their slots ended. A settlement sends them first.
    reserved_early: Vec<Usage>,
}

impl PermitCache {
    pub(super) fn insert(&mut self, slot: Slot) {
        let later = self.slots.iter().rev().take_while(|other| other.from > slot.from).count();
        self.slots.insert(self.slots.len() - later, slot);
    }

    pub(super) fn permits(&self) -> u64 {
        self.slots.iter().map(|slot| slot.permits).sum()
    }

    /// Returns the moment from which the next permits may be used.
    pub(super) fn next(&self) -> Option<i64> {
        self.slots.front().map(|slot| slot.from)
    }

    /// Returns the moment from which the last permits may be used.
    pub(super) fn last(&self) -> Option<i64> {
        self.slots.back().map(|slot| slot.from)
    }

    /// Returns the microseconds until a slot begins or ends, or a place must be claimed.
    pub(super) fn next_change(&self, now: LeaderTimeRange) -> Option<i64> {
        let change = |slot: &Slot| match slot.from.saturating_sub(now.earliest) {
            wait @ 1.. => wait,
            _ => slot.until.saturating_sub(now.latest).saturating_add(1),
        };
        let dues = self.slots.iter().filter_map(Slot::due).map(|due| due.saturating_sub(now.latest));
        self.slots.iter().map(change).chain(dues.filter(|wait| *wait > 0)).min()
    }

    /// Returns the end of the last slot.
    pub(super) fn end(&self) -> Option<i64> {
        self.slots.iter().map(|slot| slot.until).max()
    }

    /// Takes `permits` from the cache, all or none, if their slots have certainly begun. The leader's time is known only as an
    /// interval, so the use is recorded at its upper bound, `now.latest`.
    pub(super) fn take(&mut self, permits: u64, now: LeaderTimeRange) -> bool {
        let due = self.slots.iter().take_while(|slot| slot.from <= now.earliest && slot.due().is_none());
        if due.map(|slot| slot.permits).sum::<u64>() < permits {
            return false;
        }
        let mut missing = permits;
        while missing > 0
            && let Some(slot) = self.slots.front_mut()
        {
            let taken = missing.min(slot.permits);
            missing -= taken;
            slot.permits -= taken;
            let is_empty = slot.permits == 0;
            // Record used permits as certain, so that a change of the limit cannot void them.
            let slot = Slot { permits: taken, status: SlotStatus::Certain, ..*slot };
            self.note_use(slot, Some(now.latest));
            if is_empty {
                self.slots.pop_front();
            }
        }
        true
    }

    /// Removes the permits whose slots may be over, and returns their number.
    pub(super) fn expire(&mut self, now: LeaderTimeRange) -> u64 {
        // Avoid rebuilding the queue in the common case that nothing has expired.
        if self.slots.iter().all(|slot| slot.until >= now.latest) {
            return 0;
        }
        let slots = std::mem::take(&mut self.slots);
        let (usable, expired): (_, VecDeque<_>) =
            slots.into_iter().partition(|slot| slot.until >= now.latest);
        self.slots = usable;
        expired.iter().for_each(|slot| self.note_use(*slot, None));
        expired.iter().map(|slot| slot.permits).sum()
    }

    /// Removes all permits, to be reported as unused.
    pub(super) fn discard_all(&mut self) {
        while let Some(slot) = self.slots.pop_front() {
            self.note_use(slot, None);
        }
    }

    /// Drops the slots that the waiters' `demands` do not need, latest first, and marks them to be reported as unused. Slots that
    /// begin at or before `moment` are kept.
    pub(super) fn discard_surplus(&mut self, demands: impl Iterator<Item = u64> + Clone, moment: i64) {
        while let Some(last) = self.slots.pop_back() {
            if last.from <= moment || self.covered(demands.clone()) != usize::MAX {
                return self.slots.push_back(last);
            }
            self.note_use(last, None);
        }
    }

    /// Removes the slots that the node's new state has made obsolete:
    ///
    /// - Slots that are void in the node's epoch. If a pause voided them, the node still counts them, so they are reported as
    ///   unused.
    /// - Places beyond the end of the node's queue, which are also reported as unused. Callers ahead of them have given up, so a
    ///   new request will get an earlier place.
    pub(super) fn remove_obsolete(&mut self, node: &Reservations) {
        let is_paused = |slot: &&Slot| !slot.is_valid_in(node.epoch()) && slot.is_counted_in(node.epoch());
        self.unreported.extend(self.slots.iter().filter(is_paused).map(|&slot| Usage { slot, until: None }));
        self.slots.retain(|slot| slot.is_valid_in(node.epoch()));
        let is_behind = |slot: &Slot| slot.due().is_some() && Some(slot.from) > node.paced_from;
        while let Some(last) = self.slots.back().copied().filter(is_behind) {
            self.slots.pop_back();
            self.note_use(last, None);
        }
    }

    /// Removes and returns the places in the queue that must now be exchanged for slots. If any place is due, the places that are
    /// due soon are included, so that one write claims them all.
    pub(super) fn take_claims(&mut self, now: LeaderTimeRange, limit: &Limit) -> Vec<Slot> {
        let is_due_at = |slot: &Slot, moment| slot.due().is_some_and(|due| due <= moment);
        if !self.slots.iter().any(|slot| is_due_at(slot, now.latest)) {
            return Vec::new();
        }
        let soon = now.latest.saturating_add(limit.max_reserve_ahead() / 4);
        let (claims, others): (VecDeque<_>, _) = self.slots.drain(..).partition(|slot| is_due_at(slot, soon));
        self.slots = others;
        claims.into()
    }

    /// Returns whether there are unused permits to report whose slots begin after `moment`.
    pub(super) fn has_unused_after(&self, moment: i64) -> bool {
        self.unreported.iter().any(|usage| usage.until.is_none() && usage.slot.from > moment)
    }

    /// Returns the number of permits that the next report must cover, because they are unused or belong to a reservation.
    pub(super) fn unreported(&self) -> u64 {
        let unused = self.unreported.iter().filter(|usage| usage.until.is_none());
        unused.chain(&self.reserved_early).map(|usage| usage.slot.permits).sum()
    }

    /// Forgets the used permits. The node then counts them until the end of their slots.
    pub(super) fn forget_used(&mut self) {
        self.unreported.retain(|usage| usage.until.is_none());
    }

    /// Returns and clears what the node should be told: the unused permits, and those used so early that the node can stop
    /// counting them before their slot ends. A used permit counts for one usual slot length after its use.
    pub(super) fn take_report(&mut self, limit: &Limit) -> Vec<Usage> {
        let counted = |used: i64| used.saturating_add(micros(limit.slot_length()));
        let usages = std::mem::take(&mut self.unreported).into_iter();
        let usages = usages.map(|usage| Usage { until: usage.until.map(counted), ..usage });
        let changes = usages.filter(|usage| usage.until.is_none_or(|until| until < usage.slot.until));
        changes.chain(self.take_reserved_early()).collect()
    }

    /// Removes the `permits` that were just taken from the record of used permits, so that they belong to a `PermitReservation`.
    /// Returns their slots as the node will count them after their use is reported.
    pub(super) fn detach(&mut self, permits: u64, now: LeaderTimeRange, limit: &Limit) -> Vec<Slot> {
        let counted = now.latest.saturating_add(micros(limit.slot_length()));
        let taken = self.take_used(permits);
        let detach = |slot: Slot| {
            if counted < slot.until {
                self.reserved_early.push(Usage { slot, until: Some(counted) });
            }
            Slot { until: slot.until.min(counted), status: SlotStatus::Unsettled, ..slot }
        };
        taken.into_iter().map(detach).collect()
    }

    /// Takes out the reports that must reach the node before a reservation is settled.
    pub(super) fn take_reserved_early(&mut self) -> Vec<Usage> {
        std::mem::take(&mut self.reserved_early)
    }

    /// Puts back what [`take_reserved_early`](PermitCache::take_reserved_early) returned, because it was not reported.
    pub(super) fn put_back_reserved_early(&mut self, usages: impl Iterator<Item = Usage>) {
        self.reserved_early.extend(usages);
    }

    /// Returns a report that marks every cached permit as unused. The cache itself is not changed.
    pub(super) fn as_unused(&self) -> Vec<Usage> {
        self.slots.iter().map(|slot| Usage { slot: *slot, until: None }).collect()
    }

    /// Takes the latest `permits` out of the unreported uses, latest first.
    fn take_used(&mut self, mut permits: u64) -> Vec<Slot> {
        let mut taken = Vec::new();
        while permits > 0
            && let Some(Usage { slot, .. }) = self.unreported.last_mut()
        {
            let part = permits.min(slot.permits);
            (permits, slot.permits) = (permits - part, slot.permits - part);
            taken.push(Slot { permits: part, ..*slot });
            self.unreported.pop_if(|usage| usage.slot.permits == 0);
        }
        taken
    }

    /// Returns how many permits may certainly be used now.
    pub(super) fn usable(&self, now: LeaderTimeRange) -> u64 {
        let usable = self.slots.iter().filter(|slot| slot.from <= now.earliest && slot.until >= now.latest);
        usable.filter(|slot| slot.due().is_none()).map(|slot| slot.permits).sum()
    }

    fn note_use(&mut self, slot: Slot, used: Option<i64>) {
        let kind = |slot: &Slot, used: Option<i64>| {
            (slot.until, slot.status, slot.epoch, slot.is_counted_in_full, used.is_some())
        };
        match self.unreported.last_mut() {
            Some(last) if kind(&last.slot, last.until) == kind(&slot, used) => {
                last.slot.permits += slot.permits;
                last.until = last.until.max(used);
            }
            _ => self.unreported.push(Usage { slot, until: used }),
        }
    }

    /// Returns how many of the demands, in order, the cached permits cover, or `usize::MAX` if they cover all.
    pub(super) fn covered(&self, demands: impl Iterator<Item = u64>) -> usize {
        let mut slots = self.slots.iter();
        // The slots that may be used at the moment at which the current demand is served.
        let mut usable = VecDeque::<Slot>::new();
        for (covered, demand) in demands.enumerate() {
            while usable.iter().map(|slot| slot.permits).sum::<u64>() < demand {
                let Some(slot) = slots.next() else { return covered };
                usable.retain(|before| before.until >= slot.from);
                usable.push_back(*slot);
            }
            let mut missing = demand;
            while missing > 0
                && let Some(slot) = usable.front_mut()
            {
                let taken = missing.min(slot.permits);
                slot.permits -= taken;
                missing -= taken;
                if slot.permits == 0 {
                    usable.pop_front();
                }
            }
        }
        usize::MAX
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    fn slot((from, until, permits): (i64, i64, u64)) -> Slot {
        Slot { from, start: from, until, permits, ..Slot::default() }
    }

    fn permit_cache(slots: &[(i64, i64, u64)]) -> PermitCache {
        let mut permit_cache = PermitCache::default();
        slots.iter().for_each(|values| permit_cache.insert(slot(*values)));
        permit_cache
    }

    fn at(earliest: i64, latest: i64) -> LeaderTimeRange {
        LeaderTimeRange { earliest, latest }
    }

    #[test]
    fn permits_are_taken_only_when_now_is_certainly_in_their_slot() {
        let mut permit_cache = permit_cache(&[(200, 300, 2), (100, 150, 3)]);
        assert!(!permit_cache.take(1, at(99, 101)));
        assert!(!permit_cache.take(4, at(100, 101)));
        assert!(permit_cache.take(2, at(100, 101)));
        assert_eq!((permit_cache.expire(at(149, 150)), permit_cache.expire(at(149, 151))), (0, 1));
        assert_eq!((permit_cache.permits(), permit_cache.next()), (2, Some(200)));
        permit_cache.insert(slot((201, 220, 1)));
        assert!(permit_cache.take(3, at(201, 201)));
        assert_eq!(permit_cache.permits(), 0);
    }

    #[test]
    fn the_next_change_is_the_begin_or_the_end_of_a_slot() {
        let permit_cache = permit_cache(&[(100, 150, 1), (120, 140, 1)]);
        let changes = [90, 100, 110, 120, 141].map(|now| permit_cache.next_change(at(now, now)).unwrap());
        assert_eq!(changes, [10, 20, 10, 21, 0]);
    }

    #[test]
    fn permits_used_early_or_not_at_all_are_reported() {
        let limit = Limit::new(9, Duration::from_micros(2500)).unwrap();
        assert_eq!(limit.slot_length(), Duration::from_micros(50));
        let mut permit_cache = permit_cache(&[(100, 150, 3), (200, 290, 4)]);
        assert!(permit_cache.take(1, at(110, 111)));
        permit_cache.expire(at(160, 160));
        assert!(permit_cache.take(1, at(210, 211)) && permit_cache.take(2, at(220, 221)));
        let reported: Vec<_> = permit_cache
            .take_report(&limit)
            .iter()
            .map(|usage| (usage.slot.until, usage.slot.permits, usage.until))
            .collect();
        assert_eq!(reported, [(150, 2, None), (290, 3, Some(271))]);
        assert!(permit_cache.take(1, at(250, 251)));
        assert_eq!(permit_cache.take_report(&limit), [], "counted until the end of its slot");
    }

    #[test]
    fn the_permits_of_a_reservation_leave_nothing_behind_once_their_use_is_reported() {
        let limit = Limit::new(9, Duration::from_micros(2500)).unwrap();
        let mut permit_cache = permit_cache(&[(100, 150, 3), (105, 290, 4)]);
        assert!(permit_cache.take(1, at(110, 111)) && permit_cache.take(5, at(110, 111)));
        let slots = permit_cache.detach(5, at(110, 111), &limit);
        assert_eq!(Vec::from_iter(slots.iter().map(|slot| (slot.until, slot.permits))), [(161, 3), (150, 2)]);
        let report = permit_cache.take_report(&limit);
        assert_eq!(
            Vec::from_iter(report.iter().map(|usage| (usage.slot.permits, usage.until))),
            [(3, Some(161))]
        );
        assert_eq!(permit_cache.take_report(&limit), []);
    }

    #[test]
    fn a_demand_is_covered_if_enough_permits_may_be_used_at_one_moment() {
        let permit_cache = permit_cache(&[(100, 150, 2), (140, 190, 1), (200, 250, 5)]);
        let covered = |demands: &[u64]| permit_cache.covered(demands.iter().copied());
        assert_eq!(covered(&[2, 1, 5]), usize::MAX);
        assert_eq!(covered(&[3, 5]), usize::MAX);
        assert_eq!(covered(&[4, 1]), usize::MAX, "at 200, when the first three have expired");
        assert_eq!(covered(&[4, 2]), 1);
        assert_eq!(covered(&[6]), 0);
        assert_eq!(covered(&[1, 3, 1]), usize::MAX, "the second at 200, when two of the first have expired");
        assert_eq!(covered(&[1; 9]), 8);
    }
}
