//! The specification of a rate limiter: no window has more permits than its limit.

use zkcoord_world::Host;

use super::span::Span;

/// The time for which clients may still use the permits that they had reserved before a reset.
const AFTER_RESET: u64 = 3000;

#[derive(Default)]
pub struct Permits {
    pub grants: Vec<Transfer>,
    pub resets: Vec<Span>,
    /// The calls that asked for permits, whatever they got.
    pub asks: Vec<Transfer>,
}

#[derive(Clone, Copy)]
pub struct Transfer {
    pub host: Host,
    pub permits: u64,
    pub span: Span,
}

impl Permits {
    /// Describes the first window of this length that has more permits than the `limit` between its two ends.
    pub fn excess(&mut self, length: u64, limit: impl Fn(u64, u64) -> u64) -> Option<String> {
        self.grants.sort_by_key(|grant| grant.span.began);
        self.grants.iter().enumerate().find_map(|(index, first)| {
            let (from, until) = (first.span.began.time, first.span.began.time + length);
            if self
                .resets
                .iter()
                .any(|reset| reset.began.time <= until && from <= reset.ended.time + AFTER_RESET)
            {
                return None;
            }
            let later = self.grants[index..].iter().take_while(|grant| grant.span.began.time < until);
            let within = later.filter(|grant| grant.span.ended.time < until);
            let (used, limit) = (within.clone().map(|grant| grant.permits).sum::<u64>(), limit(from, until));
            (used > limit).then(|| {
                let grants: Vec<_> =
                    within.map(|g| format!("{} at {} to {}", g.permits, g.span, g.host)).collect();
                format!("{used} permits within {length} ms, with a limit of {limit}: {}", grants.join(", "))
            })
        })
    }

    /// Returns the permits that calls have asked for since a time.
    pub fn asked_since(&self, time: u64) -> u64 {
        self.asks.iter().filter(|ask| ask.span.ended.time >= time).map(|ask| ask.permits).sum()
    }
}
