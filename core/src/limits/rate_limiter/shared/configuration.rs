//! The limit in force, and how it changes while clients run.
//!
//! 1. With each request for permits, a client *offers* the limit that its program configured. The offer of the most recently
//!    created client wins, by the leader's clock. In a rolling deployment, or its rollback, that is the limit being deployed,
//!    whichever process writes next. An offer lapses when no client has repeated it for a while (`renewal.rs`), and any client's
//!    offer can then replace it. A client without a limit of its own offers nothing. Its fallback counts as the oldest possible
//!    offer.
//! 2. No client reserves permits under a limit that is looser than its own. It first replaces the offer with the stricter of the
//!    two (`strictness.rs`), which counts as made at that moment. So a raised limit applies once the last process with the old one
//!    is gone. A call that fits its client's burst, but not the stored one, replaces the offer too, because it could never be
//!    granted otherwise.
//! 3. An update overrides some parts of the limit, for all clients. Offers are still recorded, but have no effect until an update
//!    without values removes the override.
//! 4. An update does not offer the client's own limit, because it may come from an administration tool. If the node has no offer
//!    yet, it records which parts the update has set, and the first offer supplies the other parts.
//! 5. A change begins another [`Epoch`]. Permits that were reserved for more than [`LIMIT_CHANGE_GRACE`] after it are void, and
//!    their clients ask again, so that nobody waits for the time that an old limit has given them. A client learns of a change in
//!    time because it uses no permit unless it has seen the node within [`MAX_STATE_AGE_TO_GRANT`].

use std::time::Duration;

use super::limit::{Limit, LimitChange, Parts};
use crate::error::Result;
use crate::session::LeaderTimeRange;
use crate::util::time::BootInstant;

/// The time for which a client may use its permits without reading the node again.
pub(crate) const MAX_STATE_AGE_TO_GRANT: Duration = Duration::from_secs(3);

/// The length of the longest slot that a client may ask for.
pub(crate) const LONGEST_SLOT: Duration = Duration::from_secs(4);

/// The time after a change of the limit in which clients may still use permits that they reserved under the old one.
pub(crate) const LIMIT_CHANGE_GRACE: Duration = MAX_STATE_AGE_TO_GRANT.saturating_add(LONGEST_SLOT);

/// A limit that a client proposes to the node. The offer of the newest client wins (step 1).
#[derive(Clone, Copy, Debug)]
pub(crate) struct Offer {
    pub(crate) limit: Limit,
    /// When the client was created, or when it last switched to a different limit.
    pub(crate) made: BootInstant,
}

/// What the numbers of a handle mean to the node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Role {
    /// They are offered, and no call is granted beyond them.
    Own,
    /// They apply only while the node has no limit.
    Fallback,
    /// The program gave none, so no permits are granted while the node has no limit.
    Placeholder,
}

/// Identifies the period since the last change of the limit or reset. It is the time of the last change in microseconds since
/// 1970, with the last three digits replaced by the number of resets modulo 1000. A pause adds one to both parts.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Epoch(pub(super) i64);

impl Epoch {
    /// Returns the first epoch of a node. Its count of resets is arbitrary, so that it differs from that of a deleted node.
    fn first(now: LeaderTimeRange) -> Epoch {
        Epoch(now.latest.rem_euclid(1000))
    }

    fn after_change(self, now: LeaderTimeRange) -> Epoch {
        let millis = (now.latest / 1000).max(self.0 / 1000 + 1);
        Epoch(millis.saturating_mul(1000).saturating_add(self.resets()))
    }

    /// Returns the epoch after a reset. The time of the last change is moved `back` microseconds earlier.
    pub(super) fn after_reset(self, back: i64) -> Epoch {
        let millis = self.0.saturating_sub(back).max(0) / 1000;
        Epoch((millis * 1000).saturating_add((self.resets() + 1) % 1000))
    }

    /// Returns the epoch after a pause. The reset count is incremented so that all clients drop their reserved permits, even
    /// older releases that do not support pauses. The time also advances by a millisecond, which tells newer clients that this
    /// was a pause and that the node still counts those permits.
    pub(super) fn after_pause(self) -> Epoch {
        self.after_pauses(1)
    }

    fn after_pauses(self, count: i64) -> Epoch {
        let millis = self.0 / 1000 + count;
        Epoch(millis.saturating_mul(1000).saturating_add((self.resets() + count) % 1000))
    }

    /// Returns whether this epoch is `earlier`, or follows from it by pauses alone.
    pub(super) fn continues(self, earlier: Epoch) -> bool {
        let pauses = self.0 / 1000 - earlier.0 / 1000;
        (0..1000).contains(&pauses) && self == earlier.after_pauses(pauses)
    }

    pub(super) fn resets(self) -> i64 {
        self.0 % 1000
    }
}

/// The limits in the node. Moments are in microseconds since 1970 on the leader's clock.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Configuration {
    pub(crate) in_force: Limit,
    /// The limit in force was set by an update.
    pub(crate) is_updated: bool,
    /// The parts of the limit that updates have set, as long as no client has made an offer. The other parts are placeholders
    /// then.
    pub(crate) named: Option<Parts>,
    /// The limit of the newest offer, which is in force unless an update overrides it.
    pub(crate) offered: Limit,
    /// When the client that proposed `offered` was created.
    pub(crate) made: i64,
    pub(crate) epoch: Epoch,
}

impl Configuration {
    fn new(limit: Limit, now: LeaderTimeRange) -> Configuration {
        let epoch = Epoch::first(now);
        Configuration { in_force: limit, is_updated: false, named: None, offered: limit, made: 0, epoch }
    }

    /// Returns the configuration after the offer of a client that was made at `made`.
    pub(super) fn after_offer(
        before: Option<Self>,
        limit: Limit,
        made: i64,
        now: LeaderTimeRange,
    ) -> Configuration {
        let before = before.unwrap_or_else(|| Configuration::new(limit, now));
        let offered = if made > before.made || before.named.is_some() { limit } else { before.offered };
        let in_force = match before.named {
            // Combine the updated parts with the offered limit. That fails only if a fractional number of permits makes the
            // period too long, so fall back to the slowest valid limit.
            Some(parts) => before.in_force.change_of(parts).apply(limit).unwrap_or(Limit::SLOWEST),
            None if before.is_updated => before.in_force,
            None => offered,
        };
        Configuration {
            named: None,
            offered,
            made: made.max(before.made),
            ..before.with_limit(in_force, now)
        }
    }

    /// Returns the configuration after an update. Returns `None` if the update removes the override and no client has offered a
    /// limit.
    ///
    /// # Errors
    /// `INVALID_ARGUMENT` if the new values and the unchanged ones do not form a valid limit.
    pub(super) fn after_update(
        before: Option<Self>,
        change: LimitChange,
        placeholder: Limit,
        now: LeaderTimeRange,
    ) -> Result<Option<Configuration>> {
        let unoffered = || Configuration { named: Some(Parts::NONE), ..Configuration::new(placeholder, now) };
        let before = before.unwrap_or_else(unoffered);
        if change.parts() == Parts::NONE {
            let ended = Configuration { is_updated: false, ..before.with_limit(before.offered, now) };
            return Ok(before.named.is_none().then_some(ended));
        }
        let changed = before.with_limit(change.apply(before.in_force)?, now);
        let named = before.named.map(|parts| parts.with(change.parts()));
        Ok(Some(Configuration { is_updated: true, named, ..changed }))
    }

    fn with_limit(self, in_force: Limit, now: LeaderTimeRange) -> Configuration {
        let is_same = in_force.is_same(&self.in_force);
        Configuration {
            in_force,
            epoch: if is_same { self.epoch } else { self.epoch.after_change(now) },
            ..self
        }
    }
}
