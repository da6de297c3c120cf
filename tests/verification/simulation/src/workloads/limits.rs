//! The limits of a rate limiter that may be in force (docs/rate-limits.md, "Changing a limit").

use zkcoord_memory_server::ensemble::Millis;
use zkcoord_world::Host;

use super::span::{Moment, Span};

/// The time within which all clients learn of another limit.
const SPREADING: Millis = 11_000;

/// The time after the start of a granted call in which its offer cannot lapse. The permits may have been reserved a while before.
const RENEWED_FOR: Millis = 7000;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Limit {
    pub permits: u64,
    pub per: Millis,
    pub burst: Option<u64>,
}

impl Limit {
    pub fn at_once(self) -> u64 {
        self.burst.unwrap_or(self.permits)
    }

    /// Returns the most permits in a window, and the length of that window.
    pub fn window(self) -> (u64, Millis) {
        let most = self.permits.max(self.at_once());
        (most, self.per * most / self.permits)
    }
}

/// The limit that a client brings.
pub struct Offer {
    pub host: Host,
    pub limit: Limit,
    /// The time in which the client counts as connected. It is open if its handles give different limits.
    pub connected: Span,
    pub first_made: Millis,
    /// The undisturbed calls that were granted permits, so that the node has seen the offer.
    pub confirmed: Vec<Span>,
}

#[derive(Default)]
pub struct Limits {
    pub offers: Vec<Offer>,
    /// The calls of `update`, each with its limit unless it ends the updates.
    pub updates: Vec<(Span, Option<Limit>)>,
    /// The uncertainty of the time at which a client connected.
    pub margin: Millis,
}

impl Limits {
    pub fn offer(&mut self, host: Host, limit: Limit, connected: Span) -> &mut Offer {
        let index = self.offers.iter().position(|offer| (offer.host, offer.limit) == (host, limit));
        let index = index.unwrap_or_else(|| {
            self.offers.push(Offer {
                host,
                limit,
                connected,
                first_made: Moment::now().time,
                confirmed: Vec::new(),
            });
            self.offers.len() - 1
        });
        &mut self.offers[index]
    }

    /// Returns the limits that may be in force between two times. Offers end with the node, which has existed since `created`.
    pub fn in_force(&self, from: Millis, until: Millis, created: Option<Millis>) -> Vec<Limit> {
        let has_spread = |span: &Span| span.ended.time + SPREADING < from;
        let spread = || self.updates.iter().map(|(span, _)| span).filter(|span| has_spread(span));
        let updates = self
            .updates
            .iter()
            .filter(|(span, _)| span.began.time <= until && !spread().any(|later| span.ended < later.began));
        let mut limits: Vec<Limit> = updates.clone().filter_map(|(_, limit)| *limit).collect();
        if spread().next().is_none() || limits.len() < updates.count() {
            let is_stored =
                |span: &Span| has_spread(span) && created.is_some_and(|created| created <= span.ended.time);
            // When the newest offer lapses, any other may take its place until the next newest is made again.
            let made = self.offers.iter().filter(|offer| offer.first_made <= until);
            let newest = made.max_by_key(|offer| offer.connected.began.time).filter(|offer| {
                let stored = offer.confirmed.iter().rposition(is_stored);
                self.is_clearly_newest(offer, until)
                    && stored.is_some_and(|first| self.is_renewed(&offer.confirmed[first..], until))
            });
            let newest = newest.map_or(0, |offer| offer.connected.began.time);
            let counts = |offer: &&Offer| {
                offer.first_made <= until && offer.connected.ended.time + self.margin >= newest
            };
            limits.extend(self.offers.iter().filter(counts).map(|offer| offer.limit));
        }
        limits
    }

    fn is_clearly_newest(&self, offer: &Offer, until: Millis) -> bool {
        let mut rivals =
            self.offers.iter().filter(|other| other.first_made <= until && other.limit != offer.limit);
        rivals.all(|other| other.connected.ended.time + self.margin < offer.connected.began.time)
    }

    /// Returns whether these calls have kept their offer from lapsing until a time.
    fn is_renewed(&self, calls: &[Span], until: Millis) -> bool {
        let renewals = calls.iter().skip(1).map(|next| next.ended.time.min(until)).chain([until]);
        calls.iter().zip(renewals).all(|(call, next)| next + 2 * self.margin < call.began.time + RENEWED_FOR)
    }
}
