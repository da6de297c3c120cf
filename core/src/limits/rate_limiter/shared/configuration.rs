//! The limit in force, and how it changes while clients run.
//!
//! 1. Every client offers the limit that its program gave it. The offer of the client that was made last counts, by the leader's
//!    clock: in a rolling deployment that is the new limit, whichever processes write next, and also after a rollback.
//! 2. An update puts another limit in force, which holds for all clients until the next update. Until then offers are only
//!    remembered. An update without values puts the offer that counts in force again. The offer of the client that updates does not
//!    count, because its program may only be a tool.
//! 3. Permits that were reserved before a change may be used for [`GRACE`] after it, and count until then. Clients that still wait
//!    for later ones lose these and ask again, so that nobody waits for the time that an old limit has given them. A client learns
//!    of a change in time because it uses no permit unless it has seen the node within [`KNOWN_FOR`].

use std::time::Duration;

use super::limit::{Limit, LimitChange, MAX_SLOT_LENGTH};
use super::request::micros;
use crate::session::Moment;
use crate::util::time::BootInstant;

/// The time for which a client may use its permits without reading the node again.
pub(crate) const KNOWN_FOR: Duration = Duration::from_secs(3);

/// The time for which permits that were reserved before a change may be used after it: [`KNOWN_FOR`] and the length of a slot.
pub(crate) const GRACE: Duration = KNOWN_FOR.saturating_add(MAX_SLOT_LENGTH);

/// The limit that a client brings.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Offer {
    pub(crate) limit: Limit,
    /// The time at which the client was made, or got this limit in place of another one.
    pub(crate) made: BootInstant,
    /// The change of the limit in force that the client asks for. One without values ends earlier ones.
    pub(crate) update: Option<LimitChange>,
}

/// The limits in the node. Moments are in microseconds since 1970 on the leader's clock.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Configuration {
    pub(crate) in_force: Limit,
    /// The limit in force was set by an update.
    pub(crate) is_updated: bool,
    /// The offer that counts.
    pub(crate) offered: Limit,
    /// The time at which the client with that offer was made.
    pub(crate) made: i64,
    /// The time of the last change of the limit in force.
    pub(crate) changed: i64,
}

impl Configuration {
    /// Returns the configuration after an offer, or after the update in it. `boot` is `now` on this machine's clock.
    pub(crate) fn after(
        before: Option<Configuration>,
        offer: &Offer,
        now: Moment,
        boot: BootInstant,
    ) -> Configuration {
        let age = micros(offer.made.until(boot));
        let (limit, made) = (offer.limit, now.earliest.saturating_sub(age).max(0));
        let first = Configuration { in_force: limit, is_updated: false, offered: limit, made, changed: 0 };
        let before = before.unwrap_or(first);
        let after = match offer.update {
            None => before.with_offer(limit, made),
            Some(change) if change.is_empty() => {
                Configuration { in_force: before.offered, is_updated: false, ..before }
            }
            Some(change) => {
                Configuration { in_force: change.apply(before.in_force), is_updated: true, ..before }
            }
        };
        let is_same = after.in_force == before.in_force;
        Configuration { changed: if is_same { before.changed } else { now.latest.max(0) }, ..after }
    }

    fn with_offer(self, limit: Limit, made: i64) -> Configuration {
        let (offered, made) = match limit == self.offered {
            true => (limit, made.max(self.made)),
            false if made > self.made => (limit, made),
            false => (self.offered, self.made),
        };
        Configuration {
            in_force: if self.is_updated { self.in_force } else { offered },
            offered,
            made,
            ..self
        }
    }

    /// Returns the moment until which permits count that were reserved before the last change.
    pub(crate) fn grace_end(&self) -> i64 {
        self.changed.saturating_add(micros(GRACE))
    }
}
