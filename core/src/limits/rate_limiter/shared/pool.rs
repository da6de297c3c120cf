//! The pool of a crowded limiter: slots that are booked in the node already, each for the client that draws a certain ticket.
//!
//! `local/tickets.rs` has the protocol. This file has the pool's bytes, and decides what a client does with its tickets.
//!
//! No permit is used twice, because a slot belongs to one ticket, and a ticket to one draw. A slot *closes* shortly before its end,
//! and is void for a later draw. Tickets and their times grow together. So if the slots from a client's ticket on had closed before
//! its draw, they are void for all their tickets, and the client may free them.

use std::ops::Range;
use std::time::Duration;

use super::configuration::Epoch;
use super::limit::{Limit, MAX_PERMITS};
use super::request::{Command, Demand, Request, RequestOutcome, WaitLimit, micros};
use super::reservations::Reservations;
use super::slot::{Slot, SlotStatus, Usage};
use crate::error::Result;
use crate::format::{Format, Spelling};
use crate::session::LeaderTimeRange;
use crate::util::time::{BootInstant, Instant};

const FORMAT: Format = Format { name: "zkp", version: 1, spelling: Spelling::Byte };

/// The numbers that are stored for each entry, in 8 bytes each.
const FIELDS: usize = 8;

/// A refill keeps at most this many entries of earlier tickets, for the clients that have not read theirs yet.
const MAX_EARLIER_ENTRIES: usize = 32;

/// The round trips of a try that refills the pool: a read, a draw and a write.
const REFILL_ROUND_TRIPS: u32 = 3;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Pool(Vec<Entry>);

/// A slot with one permit for each ticket from `first` on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Entry {
    first: i64,
    /// The latest time of a draw that may use the slot. It leaves time for the response to arrive.
    closes: i64,
    slot: Slot,
}

/// The tickets that a client has drawn in one transaction, one for each demand.
#[derive(Debug)]
pub(crate) struct Draw {
    pub(crate) tickets: Range<i64>,
    /// The leader's time of the transaction.
    pub(crate) time: i64,
    pub(crate) round_trip: Duration,
}

/// A crowded limiter, as a client has read it.
#[derive(Debug)]
pub(crate) struct Snapshot {
    pub(crate) node: Reservations,
    pub(crate) pool: Pool,
    /// The next ticket that any client will draw.
    pub(crate) undrawn: i64,
}

/// What a client does next for its request.
#[derive(Debug)]
pub(crate) enum Plan {
    Answer(RequestOutcome),
    /// Write this node and this pool. The outcome holds only if that succeeds.
    Refill(RequestOutcome, Box<(Reservations, Pool)>),
    Draw,
    /// Tickets cannot serve the request, so it needs an ordinary write.
    Write,
}

impl Snapshot {
    /// Plans a request whose demands are for one permit each. The snapshot must have been read after `draw`, and after `decided`.
    pub(crate) fn plan(
        mut self,
        request: &Request,
        draw: Option<&Draw>,
        now: LeaderTimeRange,
        decided: Instant,
    ) -> Result<Plan> {
        // Ignore even the slots that would outlast a change of the limit, because this client's own limit may be the new one.
        self.pool.0.retain(|entry| entry.slot.epoch == self.node.epoch());
        let reservations = self.as_callers_see_it(now);
        let (expected, _) = reservations.clone().apply(request, now, decided, BootInstant::now())?;
        let Some(limit) = self.node.limit().filter(|_| !expected.is_reconfigured) else {
            return Ok(Plan::Write);
        };
        // The burst window does not count the slots of a pool in full.
        if self.node.relies_on_burst(request.own_permits) {
            return Ok(Plan::Write);
        }
        let uncertainty = now.latest - now.earliest;
        let Some(draw) = draw else {
            // Allow for the clients that will draw before this one, because the slot of a caller that times out is wasted.
            let from = reservations.free_from(1);
            let is_late =
                |it: &Demand| it.wait_limit.is_over_at(from.saturating_add(3 * uncertainty), now, decided);
            if from <= now.latest || !request.demands.iter().all(is_late) {
                return Ok(Plan::Draw);
            }
            let refused = request.demands.iter().map(|demand| demand.serial).collect();
            return Ok(Plan::Answer(RequestOutcome { slots: Vec::new(), refused, reservations, ..expected }));
        };
        let is_open = |entry: &Entry| draw.time <= entry.closes;
        let slots: Vec<_> = self.pool.of(draw.tickets.clone()).filter(is_open).map(|it| it.slot).collect();
        // A client with a much longer round trip than the others' would miss every slot.
        if slots.iter().any(|slot| slot.until - slot.start < uncertainty * 3 / 2) {
            return Ok(Plan::Write);
        }
        if !slots.is_empty() {
            let refused = refused(&request.demands, &slots, now, decided);
            return Ok(Plan::Answer(RequestOutcome { slots, refused, reservations, ..expected }));
        }
        let next_open = self.pool.of(draw.tickets.start..i64::MAX).find(is_open).map(|entry| entry.first);
        // A client that drew later has refilled the pool, from its own ticket on.
        if next_open.is_some() && self.pool.of(draw.tickets.clone()).next().is_none() {
            return Ok(Plan::Draw);
        }
        self.refill(&limit, request, draw, next_open, now, decided)
    }

    /// Frees the closed slots, books the request, and books slots for the next tickets. If the ticket `next_open` has an open slot, it
    /// only replaces the slots before that one.
    fn refill(
        mut self,
        limit: &Limit,
        request: &Request,
        draw: &Draw,
        next_open: Option<i64>,
        now: LeaderTimeRange,
        decided: Instant,
    ) -> Result<Plan> {
        let end = next_open.unwrap_or(i64::MAX);
        // Slots that are replaced have had their turn in the queue.
        let queue = next_open.and_then(|_| self.node.paced_from.take());
        self.node.apply_usages(&self.pool.unused(draw.tickets.start..end), now);
        let (outcome, _) = self.node.apply(request, now, decided, BootInstant::now())?;
        let own = match outcome.slots.last() {
            own if next_open.is_some() && own.is_none_or(|own| own.from > now.latest) => {
                return Ok(Plan::Draw);
            }
            None => return Ok(Plan::Answer(outcome)),
            // Book nothing ahead in a pause. Pauses come in series, and each would waste the slots of the pool.
            Some(own) if own.due().is_some() || self.node.is_paused() => return Ok(Plan::Write),
            Some(own) => own,
        };
        let waiting = (self.undrawn - draw.tickets.end).clamp(0, limit.max_permits() as i64 / 8);
        let (mut first, end) =
            (draw.tickets.end, end.min(draw.tickets.end + limit.max_prefetch() as i64 + waiting));
        // For tries, queue only the permits that are likely to be drawn before the next refill. A client that writes, as for a
        // `check` of several permits, cannot use the pool, and would otherwise never find a free permit.
        let missed = self.pool.0.last().map_or(0, |last| (draw.tickets.start - last.end()).max(0));
        let soon = micros(draw.round_trip * REFILL_ROUND_TRIPS) / limit.pace(1).max(1);
        let is_try = request.demands.iter().all(|demand| demand.wait_limit == WaitLimit::None);
        let queued_end = if is_try { end.min(first + missed + waiting + soon) } else { end };
        let mut entries: Vec<_> =
            self.pool.of(0..draw.tickets.start).filter(|it| it.slot.until >= draw.time).collect();
        entries.drain(..entries.len().saturating_sub(MAX_EARLIER_ENTRIES));
        // A permit counts until the end of its slot, so slots are short. Those of a limiter without a queue must also
        // last until somebody calls.
        let (usual, shortest) = (micros(limit.slot_length()), micros(Slot::shortest(draw.round_trip)));
        let queued_length = usual.max(shortest * 3 / 2);
        let idle_length = if queue.or(self.node.paced_from).is_none() { shortest * 5 } else { 0 };
        let free_length = queued_length.max(idle_length.min(limit.length() / 8));
        for (is_free, end) in [(true, end), (false, queued_end)] {
            let permits = (end - first).max(0) as u64;
            let block = Request {
                role: request.role,
                prefetch_now: if is_free { permits } else { 0 },
                prefetch_later: if is_free || next_open.is_some() { 0 } else { permits },
                horizon: if own.from > now.latest {
                    limit.max_reserve_ahead()
                } else {
                    limit.pace(limit.max_prefetch())
                },
                slot_length: if is_free { free_length } else { queued_length },
                ..Request::new(Command::Reserve, request.offer)
            };
            for slot in self.node.apply(&block, now, decided, BootInstant::now())?.0.slots {
                entries.push(Entry { first, closes: slot.until - shortest.max(usual) / 2, slot });
                first += slot.permits as i64;
            }
        }
        entries.extend(next_open.into_iter().flat_map(|ticket| self.pool.of(ticket..i64::MAX)));
        (self.pool, self.node.paced_from) = (Pool(entries), queue.or(self.node.paced_from));
        let outcome = RequestOutcome { reservations: self.as_callers_see_it(now), ..outcome };
        Ok(Plan::Refill(outcome, Box::new((self.node, self.pool))))
    }

    /// Returns the node without the permits of the tickets that nobody has drawn, because any caller can still get those.
    fn as_callers_see_it(&self, now: LeaderTimeRange) -> Reservations {
        let mut node = self.node.clone();
        node.apply_usages(&self.pool.unused(self.undrawn..i64::MAX), now);
        node.prune(now.earliest);
        node
    }
}

/// Returns how long a caller that only tries still waits for a slot that it has drawn. All who see a free permit in the same round trip
/// draw, and the slots of those that were refused would be wasted.
pub(crate) fn try_patience(now: LeaderTimeRange) -> Duration {
    Slot::shortest(Duration::from_micros(now.latest.abs_diff(now.earliest))) * 3
}

/// Returns the demands for which their slots come too late.
fn refused(demands: &[Demand], slots: &[Slot], now: LeaderTimeRange, instant: Instant) -> Vec<u64> {
    let starts = slots.iter().flat_map(|slot| (0..slot.permits).map(|_| slot.from));
    let is_late = |(demand, from): &(&Demand, i64)| match demand.wait_limit {
        WaitLimit::None => *from > now.latest + micros(try_patience(now)),
        wait_limit => wait_limit.is_over_at(*from, now, instant),
    };
    demands.iter().zip(starts).filter(is_late).map(|(demand, _)| demand.serial).collect()
}

impl Pool {
    /// Returns the parts of the entries that belong to these tickets.
    fn of(&self, tickets: Range<i64>) -> impl Iterator<Item = Entry> {
        self.0.iter().filter_map(move |entry| {
            let (first, end) = (entry.first.max(tickets.start), entry.end());
            let permits = u64::try_from(end.min(tickets.end) - first).ok().filter(|permits| *permits > 0)?;
            Some(Entry { first, slot: Slot { permits, ..entry.slot }, ..*entry })
        })
    }

    fn unused(&self, tickets: Range<i64>) -> Vec<Usage> {
        self.of(tickets).map(|Entry { slot, .. }| Usage { slot, until: None }).collect()
    }

    pub(crate) fn encode(&self) -> Vec<u8> {
        let fields = self.0.iter().flat_map(|&Entry { first, closes, slot }| {
            let is_distant = i64::from(slot.status == SlotStatus::Distant);
            [first, slot.permits as i64, slot.from, slot.start, closes, slot.until, slot.epoch.0, is_distant]
        });
        FORMAT.header().bytes().chain(fields.flat_map(i64::to_be_bytes)).collect()
    }

    /// Returns the pool with these bytes. A new pool has none.
    ///
    /// # Errors
    /// `BAD_DATA` if they are in another format.
    pub(crate) fn decode(data: &[u8]) -> Result<Pool> {
        let rows = data.strip_prefix(FORMAT.header().as_bytes()).or(data.is_empty().then_some(data));
        let entries = rows.and_then(|rows| rows.chunks(8 * FIELDS).map(Entry::decode).collect());
        entries
            .map(Pool)
            .ok_or_else(|| FORMAT.refuse("a rate limiter's pool", data, "these are not a pool's bytes"))
    }
}

impl Entry {
    /// Returns the ticket after its last one.
    fn end(&self) -> i64 {
        self.first + self.slot.permits as i64
    }

    fn decode(row: &[u8]) -> Option<Entry> {
        let fields: Vec<_> = row.as_chunks().0.iter().copied().map(i64::from_be_bytes).collect();
        let [first, permits, from, start, closes, until, epoch, is_distant @ (0 | 1)] = fields[..] else {
            return None;
        };
        let permits = u64::try_from(permits).ok().filter(|permits| (1..=MAX_PERMITS).contains(permits))?;
        let status = if is_distant == 1 { SlotStatus::Distant } else { SlotStatus::Certain };
        let slot =
            Slot { from, start, until, permits, status, epoch: Epoch(epoch), is_counted_in_full: false };
        (u32::try_from(first).is_ok() && [0, from, start, until].is_sorted()).then_some(Entry {
            first,
            closes,
            slot,
        })
    }
}

#[cfg(test)]
mod tests;
