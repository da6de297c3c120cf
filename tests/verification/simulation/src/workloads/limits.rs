//! The limits of a rate limiter that may be in force (docs/rate-limits-reference.md, "Several limits on one path").

use zkcoord_memory_server::ensemble::Millis;

use super::span::Span;

/// The time within which all clients learn of another limit.
const SPREADING: Millis = 11_000;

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

#[derive(Default)]
pub struct Limits {
    /// The limits of the handles that have made a call, each with the time of the first.
    pub offers: Vec<(Millis, Limit)>,
    /// The calls of `update`, each with its limit unless it ends the updates.
    pub updates: Vec<(Span, Option<Limit>)>,
}

impl Limits {
    pub fn offer(&mut self, limit: Limit, time: Millis) {
        if self.offers.iter().all(|(_, offered)| *offered != limit) {
            self.offers.push((time, limit));
        }
    }

    /// Returns the limits that may be in force between two times. `rollouts.rs` checks which of the offers it is.
    pub fn in_force(&self, from: Millis, until: Millis) -> Vec<Limit> {
        let spread =
            || self.updates.iter().map(|(span, _)| span).filter(|span| span.ended.time + SPREADING < from);
        let updates = self
            .updates
            .iter()
            .filter(|(span, _)| span.began.time <= until && !spread().any(|later| span.ended < later.began));
        let mut limits: Vec<Limit> = updates.clone().filter_map(|(_, limit)| *limit).collect();
        if spread().next().is_none() || limits.len() < updates.count() {
            limits.extend(self.offers.iter().filter(|(time, _)| *time <= until).map(|(_, limit)| *limit));
        }
        limits
    }
}
