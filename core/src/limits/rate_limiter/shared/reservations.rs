//! The state of a limiter's node, which lists the recently reserved permits, and the logic that applies a client's request to it.

mod pause;

use super::booking::Bookings;
use super::configuration::{Configuration, Epoch, LIMIT_CHANGE_GRACE, Offer, Role};
use super::limit::{Limit, Parts, SLOTS_PER_WINDOW};
use super::renewal::{self, LAPSE_AFTER, RENEW_AFTER};
use super::request::{Command, Request, RequestOutcome, micros};
use super::slot::{Slot, Usage};
use super::window::{FILLS_ANY_WINDOW, Window};
use crate::error::{Error, ErrorCode, Result};
use crate::session::LeaderTimeRange;
use crate::util::time::{BootInstant, Instant};

/// The state of the node. Moments are in microseconds since 1970 on the leader's clock.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Reservations {
    /// `None` in a node that no client has used.
    pub(crate) configuration: Option<Configuration>,
    /// The main window, which enforces the limit, followed by the burst window if `burst < permits`.
    pub(crate) windows: Vec<Window>,
    /// The end of the queue: the earliest moment for the next permit while permits are spread. It is set when a caller first has
    /// to wait, and cleared after a window without waiters. The node stores nothing else about the places in the queue.
    pub(crate) paced_from: Option<i64>,
    /// The time of the last write, which also tells the age of the offer (`renewal.rs`).
    pub(crate) written: i64,
}

impl Reservations {
    /// Returns the limit in force.
    pub(crate) fn limit(&self) -> Option<Limit> {
        self.configuration.map(|configuration| configuration.in_force)
    }

    pub(crate) fn epoch(&self) -> Epoch {
        self.configuration.map(|configuration| configuration.epoch).unwrap_or_default()
    }

    /// Returns whether an update has set the limit in force.
    pub(crate) fn is_updated(&self) -> bool {
        self.configuration.is_some_and(|configuration| configuration.is_updated)
    }

    /// Returns whether only the burst window keeps a handle within its limit of `own_permits`. That happens if the limit in force
    /// combines the handle's with one that has a longer period (`strictness.rs`).
    pub(crate) fn relies_on_burst(&self, own_permits: u64) -> bool {
        !self.is_updated() && self.limit().is_some_and(|limit| limit.max_permits() > own_permits)
    }

    /// Returns the earliest time at which `permits` may be used, or `i64::MIN` if they may be used at any time. Later
    /// reservations by other clients can only postpone that time.
    pub(crate) fn free_from(&self, permits: u64) -> i64 {
        self.room_from(permits).max(self.paced_from.unwrap_or(i64::MIN))
    }

    /// Returns the moment from which the windows have room for `permits`, regardless of the queue.
    pub(super) fn room_from(&self, permits: u64) -> i64 {
        self.windows.iter().filter_map(|window| window.free_from(permits)).max().unwrap_or(i64::MIN)
    }

    /// Returns the earliest time at which the last of `permits` may be used, if callers take them one at a time.
    pub(crate) fn all_free_from(&self, permits: u64) -> i64 {
        let pace = self.limit().map_or(0, |limit| limit.pace(permits.saturating_sub(1)));
        self.free_from(permits).max(self.paced_from.map_or(i64::MIN, |next| next.saturating_add(pace)))
    }

    /// Returns how many permits callers may use at `moment`.
    pub(crate) fn free_at(&self, moment: i64) -> u64 {
        let free = self.windows.iter().map(|window| window.free_at(moment)).min().unwrap_or(0);
        match self.paced_from.zip(self.limit()) {
            Some((next, _)) if next > moment => 0,
            Some((next, limit)) => free.min(1 + (moment - next) as u64 / limit.pace(1).max(1) as u64),
            None => free,
        }
    }

    /// Returns the time at which all permits have left the windows, or `None` if the windows are empty.
    pub(crate) fn idle_from(&self) -> Option<i64> {
        self.windows.iter().map(Window::expiry).max().filter(|moment| *moment > 0)
    }

    /// Returns how many permits are reserved for later than `now`.
    fn reserved_for_later(&self, now: LeaderTimeRange) -> u64 {
        let slot = self.limit().map_or(0, |limit| micros(limit.slot_length()) * 2);
        self.windows.first().map_or(0, |window| window.reserved_after(now.latest.saturating_add(slot)))
    }

    /// Applies a request. Returns the result, and whether the node must be written. If it need not be, `self` is left unchanged.
    /// `instant` and `boot` are the current time on this machine's clocks.
    ///
    /// # Errors
    /// `INVALID_ARGUMENT` if an update would result in an invalid limit, or if neither the node nor the request has a limit
    /// for its permits or its pause.
    pub(crate) fn apply(
        &mut self,
        request: &Request,
        now: LeaderTimeRange,
        instant: Instant,
        boot: BootInstant,
    ) -> Result<(RequestOutcome, bool)> {
        let mut next = self.clone();
        let has_moved = next.handle_clock_setback(now);
        let age = next.configuration.map_or(0, |_| renewal::age(next.written, now.earliest));
        let is_offered = request.role == Role::Own;
        let is_replaced = is_offered && age >= LAPSE_AFTER && next.expire_offer(&request.offer);
        let mut is_imposed = false;
        let mut changed = match request.command {
            Command::Reserve => match (request.role, request.largest_demand()) {
                (Role::Own, permits) => {
                    let is_new = next.offer(&request.offer, now, boot);
                    is_imposed =
                        permits.is_some_and(|permits| next.impose(request.offer.limit, permits, now));
                    is_new || is_imposed || has_moved
                }
                (Role::Fallback, _) => next.offer_at(request.offer.limit, 0, now) || has_moved,
                (Role::Placeholder, Some(_)) if !next.has_complete_limit() => {
                    return Err(next.no_limit("take permits from"));
                }
                (Role::Placeholder, _) => has_moved,
            },
            Command::Report => is_replaced && next.offer(&request.offer, now, boot),
            Command::Update(change) => {
                let updated =
                    Configuration::after_update(next.configuration, change, request.offer.limit, now)?;
                next.configure(updated, now);
                next.configuration != self.configuration
            }
            Command::Reset => next.reset(),
            Command::Charge(permits) => {
                next.charge(permits, request.offer.limit, now);
                true
            }
            Command::Pause { duration, has_limit } => {
                next.pause(duration, has_limit.then_some(request.offer.limit), now)?;
                true
            }
        };
        if let Some(history) = request.history.as_ref().filter(|history| history.outlasts(self))
            && let Some(window) = next.windows.first_mut()
        {
            history.restore(self, window, now, instant);
        }
        let renews = is_imposed || (is_offered && next.has_offer(&request.offer));
        // Write the node to renew an ageing offer even if no permits are reserved. Otherwise the offer of a client whose callers
        // only wait, or are refused, would lapse.
        changed |= renews && age >= RENEW_AFTER;
        let is_reconfigured = changed;
        next.prune(now.earliest);
        changed |= next.apply_usages(&request.usages, now);
        let reserved = next.limit().map(|limit| next.reserve(&limit, request, now, instant));
        let Bookings { slots, refused, deferred } = reserved.unwrap_or_default();
        changed |= !slots.is_empty();
        if changed {
            let written =
                renewal::timestamp_with_age(now.earliest.max(next.written), if renews { 0 } else { age });
            next.written = if next.configuration.is_some() { written } else { 0 };
            self.clone_from(&next);
        }
        let is_assumed = !next.has_limit();
        if is_assumed {
            next.offer(&request.offer, now, boot);
        }
        let (reservations, decided) = (next, instant);
        Ok((
            RequestOutcome { slots, refused, deferred, reservations, is_assumed, is_reconfigured, decided },
            changed,
        ))
    }

    /// Shifts all moments back if the leader's clock has gone back, as after an election. Otherwise every caller would wait for
    /// the difference. Returns whether it did.
    fn handle_clock_setback(&mut self, now: LeaderTimeRange) -> bool {
        let back = self.written.saturating_sub(now.latest);
        if back <= 0 {
            return false;
        }
        self.resize(|window| window.resized(window.max(), window.length(), i64::MAX, back));
        self.paced_from = self.paced_from.map(|next| next.saturating_sub(back).max(1));
        self.written =
            renewal::timestamp_with_age(self.written - back, renewal::age(self.written, self.written));
        if let Some(configuration) = &mut self.configuration {
            configuration.made = (configuration.made - back).max(0);
            // Begin a new epoch to void the slots that clients have cached, because the times in those slots have not been
            // shifted.
            configuration.epoch = configuration.epoch.after_reset(back);
        }
        true
    }

    /// Returns whether a program has given the node a limit.
    fn has_limit(&self) -> bool {
        self.configuration.is_some_and(|configuration| configuration.named.is_none())
    }

    /// Returns whether a program or an update has given the node both permits and a period.
    fn has_complete_limit(&self) -> bool {
        self.configuration.is_some_and(|configuration| configuration.named.is_none_or(Parts::are_complete))
    }

    /// Returns the error of an `action` that needs a complete limit. It names what is missing.
    fn no_limit(&self, action: &str) -> Error {
        let named = self.configuration.and_then(|configuration| configuration.named).unwrap_or(Parts::NONE);
        let lack = match (named.has(Parts::PERMITS), named.has(Parts::PER)) {
            (true, _) => "whose stored limit has permits but no period; update its period too, or",
            (_, true) => "whose stored limit has a period but no permits; update its permits too, or",
            _ => "that has no stored limit;",
        };
        let problem =
            format!("cannot {action} a rate limiter {lack} make the limiter with its permits and period");
        Error::new(ErrorCode::InvalidArgument, problem)
    }

    fn has_offer(&self, offer: &Offer) -> bool {
        self.configuration.is_some_and(|configuration| configuration.offered.is_same(&offer.limit))
    }

    /// Marks the stored offer as lapsed, so that any offer replaces it. Returns whether it differs from `offer`.
    fn expire_offer(&mut self, offer: &Offer) -> bool {
        let differs = !self.has_offer(offer);
        if let Some(configuration) = &mut self.configuration {
            configuration.made = 0;
        }
        differs
    }

    /// Records the limit that a client offers. Returns whether it replaced a different stored offer.
    fn offer(&mut self, offer: &Offer, now: LeaderTimeRange, boot: BootInstant) -> bool {
        self.offer_at(offer.limit, now.earliest.saturating_sub(micros(offer.made.until(boot))).max(0), now)
    }

    /// Puts a limit in force that is within `own` and has room for a call of `permits` (`configuration.rs`, step 2). Returns whether
    /// that is a change.
    fn impose(&mut self, own: Limit, permits: u64, now: LeaderTimeRange) -> bool {
        let Some(Configuration { in_force, is_updated: false, made, .. }) = self.configuration else {
            return false;
        };
        let stricter = in_force.stricter(own);
        let limit = if stricter.burst < permits && permits <= own.burst { own } else { stricter };
        !limit.is_same(&in_force) && self.offer_at(limit, now.earliest.max(made.saturating_add(1)), now)
    }

    fn offer_at(&mut self, limit: Limit, made: i64, now: LeaderTimeRange) -> bool {
        let offered = |node: &Self| node.configuration.map(|known| (known.offered, known.named));
        let before = offered(self);
        self.configure(Some(Configuration::after_offer(self.configuration, limit, made, now)), now);
        before.is_some() && offered(self) != before
    }

    /// Sets the configuration. If the limit in force changes, the used permits and a pause are carried over to the new windows, and
    /// the queue is cleared.
    fn configure(&mut self, configuration: Option<Configuration>, now: LeaderTimeRange) {
        let before = self.limit();
        self.configuration = configuration;
        if before.zip(self.limit()).is_some_and(|(before, limit)| before.is_same(&limit)) {
            return;
        }
        let end = now.latest.saturating_add(micros(LIMIT_CHANGE_GRACE));
        let pause_end = self.take_pause(now);
        let resized = |window: Window| match self.windows.first() {
            Some(counted) => counted.resized(window.max(), window.length(), end, 0),
            None => window,
        };
        self.windows = self.limit().iter().flat_map(Limit::windows).map(resized).collect();
        self.paced_from = None;
        if let Some(end) = pause_end {
            self.fill_until(end);
        }
    }

    /// Forgets all permits. Returns whether there were any.
    fn reset(&mut self) -> bool {
        let is_used = self.idle_from().is_some();
        let Some(configuration) = self.configuration.as_mut().filter(|_| is_used) else { return false };
        configuration.epoch = configuration.epoch.after_reset(0);
        (self.windows, self.paced_from) = (configuration.in_force.windows(), None);
        true
    }

    /// Counts permits as used now, even beyond the limit. `fallback` is the limit for a node that has expired since the reservation.
    fn charge(&mut self, permits: u64, fallback: Limit, now: LeaderTimeRange) {
        if !self.has_limit() {
            self.offer_at(fallback, 0, now);
        }
        if let Some(window) = self.windows.first_mut() {
            window.add(permits.min(FILLS_ANY_WINDOW), now.latest);
        }
    }

    fn resize(&mut self, resized: impl Fn(&Window) -> Window) {
        self.windows = self.windows.iter().map(resized).collect();
    }

    /// Drops the permits that have left their window by `moment`, and stops spreading permits if there has been no queue for a
    /// whole window.
    pub(crate) fn prune(&mut self, moment: i64) {
        for window in &mut self.windows {
            window.prune(moment);
        }
        let length = self.windows.first().map_or(0, Window::length);
        let is_used = self.idle_from().is_some();
        self.paced_from = self.paced_from.filter(|next| is_used && next.saturating_add(length) > moment);
    }

    /// Applies a client's report. Returns whether that changes anything.
    pub(crate) fn apply_usages(&mut self, usages: &[Usage], now: LeaderTimeRange) -> bool {
        let (epoch, room_from) = (self.epoch(), self.room_from(1));
        let (mut changed, mut unused) = (false, 0);
        for Usage { slot, until } in usages.iter().filter(|usage| usage.slot.is_counted_in(epoch)) {
            if slot.due().is_some() {
                unused += if self.paced_from.is_some() { slot.permits } else { 0 };
                continue;
            }
            for (index, window) in self.windows.iter_mut().enumerate() {
                if window.correct(slot.permits, counted_until(*slot, index, window), *until) {
                    changed = true;
                    unused += if index == 0 && until.is_none() { slot.permits } else { 0 };
                }
            }
        }
        if let Some((end, limit)) = self.paced_from.zip(self.limit()).filter(|_| unused > 0) {
            // Shorten the queue by the time that the returned permits took up. If no caller is waiting, make them usable at once.
            let earlier = end.saturating_sub(limit.pace(unused));
            let has_places = earlier > room_from.max(now.latest.saturating_add(limit.max_reserve_ahead()));
            let is_awaited = has_places || self.reserved_for_later(now) > 0;
            // Let `paced_from` lie in the past. If it were clamped to the present, only one caller could use the returned permits
            // right away.
            self.paced_from = Some(if is_awaited { earlier } else { earlier.min(now.earliest) }.max(1));
        }
        changed || unused > 0
    }
}

/// Returns the moment until which the window with this index counts the permits of a slot.
pub(super) fn counted_until(slot: Slot, index: usize, window: &Window) -> i64 {
    // A window that enforces a limit counts the permits until the end of their slot.
    if index == 0 || slot.is_counted_in_full {
        return slot.until;
    }
    // A window that only spreads them caps the slot at the default length. It can be as short as a round trip, so counting a
    // lengthened slot in full would block it.
    slot.until.min(slot.start.saturating_add(window.length() / SLOTS_PER_WINDOW))
}

#[cfg(test)]
mod change_tests;
#[cfg(test)]
mod tests;
