//! Finds the earliest slots for the permits that a request asks for.

use std::time::Duration;

use super::configuration::LIMIT_CHANGE_GRACE;
use super::estimates::{MAX_ALIGNMENT_TICKS, near_until, until_aligned};
use super::limit::Limit;
use super::request::{Deferred, Request, micros};
use super::reservations::{Reservations, counted_until};
use super::slot::{Slot, SlotStatus};
use crate::session::LeaderTimeRange;
use crate::util::time::Instant;

/// A client whose callers acquire in a loop reserves at least this many microseconds' worth of permits per write. The node is
/// then written about 50 times a second, which leaves gaps for the writes of clients with higher latency.
const MIN_LOOP_SHARE: i64 = 20_000;

/// Roughly how many microseconds ahead permits are reserved when all clients acquire in a loop. If the window is shorter than
/// this, the window's length is used instead.
const LOOP_PREFETCH_AHEAD: i64 = 1_000_000;

/// What a request has got.
#[derive(Default)]
pub(super) struct Bookings {
    pub(super) slots: Vec<Slot>,
    /// The serials of the demands that would be met too late.
    pub(super) refused: Vec<u64>,
    pub(super) deferred: Option<Deferred>,
}

/// Books the slots of one request.
struct Booker<'a> {
    node: &'a mut Reservations,
    limit: &'a Limit,
    request: &'a Request,
    now: LeaderTimeRange,
    instant: Instant,
    /// The length of the slots, in microseconds.
    length: i64,
    postponed_to: Option<i64>,
    bookings: Bookings,
}

impl Reservations {
    /// Reserves the permits that the request asks for, as early as possible.
    pub(super) fn reserve(
        &mut self,
        limit: &Limit,
        request: &Request,
        now: LeaderTimeRange,
        instant: Instant,
    ) -> Bookings {
        // Make the slot long enough for this client's round trip, estimated from the uncertainty of the leader's time. A new
        // client asks for the usual length, which may be too short for it.
        let uncertainty = Duration::from_micros(now.latest.abs_diff(now.earliest));
        let length = request.slot_length.max(micros(Slot::shortest(uncertainty)));
        let epoch = self.epoch();
        let mut booker = Booker {
            node: self,
            limit,
            request,
            now,
            instant,
            length,
            postponed_to: request.postponed_to,
            bookings: Bookings::default(),
        };
        for place in request.claims.iter().filter(|place| place.is_valid_in(epoch)) {
            let from = booker.node.room_from(place.permits).max(place.from);
            booker.book(place.permits, from, request.claims_estimates);
        }
        if booker.meet_demands() {
            booker.prefetch();
        }
        booker.bookings
    }
}

impl Booker<'_> {
    /// Meets or refuses the demands in order. Returns whether it has decided about all of them.
    fn meet_demands(&mut self) -> bool {
        let Booker { limit, request, now, instant, .. } = *self;
        let mut quota = Some(request.quota);
        // Book deferred demands too, and undo that at the end. Those behind them then still learn if their turn would come too late.
        let mut undo = None;
        for (index, demand) in request.demands.iter().enumerate() {
            // Refuse a demand that exceeds the burst, because it could never be met. This happens if the limit was lowered after
            // the call began.
            let from =
                if demand.permits > limit.burst { i64::MAX } else { self.node.free_from(demand.permits) };
            if from == i64::MAX || demand.wait_limit.is_over_at(from, now, instant) {
                self.bookings.refused.push(demand.serial);
                continue;
            }
            if from > now.latest {
                quota = quota.and_then(|quota| quota.checked_sub(demand.permits));
            }
            if quota.is_none() {
                break;
            }
            if !demand.is_deferrable {
                // Keep the slots of those ahead, because this caller needs a slot and may not overtake them.
                undo = None;
            } else if undo.is_none() && !self.may_book_estimate(from, request.turn.filter(|_| index == 0)) {
                undo = Some((self.node.clone(), self.bookings.slots.clone(), demand.serial, from));
            }
            self.enqueue(demand.permits, from, demand.is_deferrable && undo.is_none());
        }
        let Some((node, slots, serial, from)) = undo else { return quota.is_some() };
        let if_booked = Box::new(std::mem::replace(self.node, node));
        let wait = Duration::from_micros(from.abs_diff(now.latest));
        self.bookings.slots = slots;
        self.bookings.deferred = Some(Deferred { serial, from, wait, if_booked });
        false
    }

    fn may_book_estimate(&self, from: i64, turn: Option<i64>) -> bool {
        from <= near_until(self.limit, self.now)
            || self.node.may_queue_estimate(self.limit, from, turn, self.now)
    }

    /// Reserves permits for callers still to come.
    fn prefetch(&mut self) {
        let Booker { limit, request, now, instant, .. } = *self;
        let loop_share =
            loop_share(limit, request, self.node.free_from(1).saturating_sub(now.latest), instant);
        let is_estimate = request.demands.last().is_some_and(|demand| demand.is_deferrable);
        let mut prefetched = 0;
        loop {
            let from = self.node.free_from(1);
            let max = match from {
                from if from <= now.latest => request.prefetch_now.max(loop_share),
                from if from <= now.latest.saturating_add(request.horizon) => {
                    request.prefetch_later.max(loop_share)
                }
                _ => loop_share,
            };
            let is_paced = self.node.paced_from.is_some() || from > now.latest;
            let free = self.node.windows.iter().map(|window| window.free_at(from.max(now.earliest))).min();
            let together = free.unwrap_or(0).min(if is_paced { limit.permits_per_slot() } else { u64::MAX });
            let permits = together.min(max.saturating_sub(prefetched));
            if permits == 0 {
                return;
            }
            self.enqueue(permits, from, is_estimate);
            prefetched += permits;
        }
    }

    /// Appends permits to the queue. They get a slot, or only a place if that is too far ahead.
    fn enqueue(&mut self, permits: u64, from: i64, is_estimate: bool) {
        if self.node.paced_from.is_some() || from > self.now.latest {
            self.node.paced_from = Some(from.saturating_add(self.limit.pace(permits)));
        }
        let due = from.saturating_sub(self.limit.max_reserve_ahead());
        if due <= self.now.latest {
            return self.book(permits, from, is_estimate);
        }
        let place = Slot { status: SlotStatus::Place { due }, ..self.slot(permits, from) };
        push(&mut self.bookings.slots, place);
    }

    /// Gives permits a slot, and counts them in the windows.
    fn book(&mut self, permits: u64, mut from: i64, is_estimate: bool) {
        if from > self.now.latest && self.limit.permits_per_slot() > 1 {
            // Round the start up, so that permits that are a few milliseconds apart share a slot.
            let grain = self.limit.pace(self.limit.permits_per_slot()).max(1);
            from = from.saturating_add(grain - 1) / grain * grain;
        }
        let delay = self.delay(self.slot(permits, from), is_estimate);
        let slot = self.slot(permits, from.saturating_add(delay));
        for (index, window) in self.node.windows.iter_mut().enumerate() {
            window.add(permits, counted_until(slot, index, window));
        }
        push(&mut self.bookings.slots, slot);
    }

    /// Returns the microseconds by which to postpone a slot: to align an estimate, or to stay behind one that was aligned.
    fn delay(&mut self, slot: Slot, is_estimate: bool) -> i64 {
        let Some((index, window)) = self.node.windows.iter().enumerate().next_back() else { return 0 };
        if is_estimate && slot.from > near_until(self.limit, self.now) {
            let delay = until_aligned(window, counted_until(slot, index, window));
            self.postponed_to = Some(slot.from.saturating_add(delay));
            return delay;
        }
        let ahead = self.postponed_to.filter(|_| !is_estimate && slot.from > self.now.latest);
        ahead.map_or(0, |ahead| ahead.saturating_sub(slot.from).clamp(0, MAX_ALIGNMENT_TICKS * window.tick()))
    }

    fn slot(&self, permits: u64, from: i64) -> Slot {
        let start = from.max(self.now.latest);
        let until = start.saturating_add(self.length);
        let is_distant = until > self.now.earliest.saturating_add(micros(LIMIT_CHANGE_GRACE));
        let status = if is_distant { SlotStatus::Distant } else { SlotStatus::Certain };
        let (from, epoch) = (from.max(self.now.earliest), self.node.epoch());
        let is_counted_in_full = self.node.relies_on_burst(self.request.own_permits);
        Slot { from, start, until, permits, status, epoch, is_counted_in_full }
    }
}

/// Returns how many permits to prefetch for callers that acquire in a loop: this client's share of the permits that became free
/// since its last reservation. A high-latency client wins fewer writes, but this way it gets as many permits as the others.
///
/// `ahead` is the time until the next free permit, in microseconds. The share shrinks gradually as that time grows, so that other
/// callers' waits stay bounded. A fixed cutoff would starve the same clients each time, because their turns come in a fixed
/// order.
fn loop_share(limit: &Limit, request: &Request, ahead: i64, instant: Instant) -> u64 {
    let Some(since) = request.in_loop_since else { return 0 };
    let share =
        (micros(instant.saturating_duration_since(since)) / i64::from(request.clients)).max(MIN_LOOP_SHARE);
    let usual = limit.length().min(LOOP_PREFETCH_AHEAD);
    let left = (usual * 7 / 4).saturating_sub(ahead).clamp(0, usual);
    let permits = limit.permits as u128 * share as u128 * left as u128 / (limit.per as u128 * usual as u128);
    (permits as u64).min(limit.max_prefetch()).saturating_sub(request.spare)
}

fn push(slots: &mut Vec<Slot>, slot: Slot) {
    match slots.last_mut() {
        Some(last) if Slot { permits: slot.permits, start: slot.start, ..*last } == slot => {
            last.permits += slot.permits;
        }
        _ => slots.push(slot),
    }
}
