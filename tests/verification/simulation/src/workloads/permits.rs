//! The specification of a rate limiter: no window has more permits than the highest limit that may be in force.

use std::collections::BTreeMap;

use zkcoord_world::Host;

use super::span::{Moment, Span};

/// The time within which all clients learn of another limit.
const SPREADING: u64 = 11_000;

#[derive(Default)]
pub struct Permits {
    pub grants: Vec<Transfer>,
    pub refunds: Vec<Transfer>,
    /// The moments at which limits were first given, with the most permits that each allows at once.
    pub given: Vec<(Moment, u64)>,
    /// The calls of `update`, with the most permits that are allowed at once afterwards, if that is known.
    pub updates: Vec<(Span, Option<u64>)>,
}

#[derive(Clone, Copy)]
pub struct Transfer {
    pub host: Host,
    pub permits: u64,
    pub span: Span,
}

impl Permits {
    /// Describes the first window of this length that has too many permits.
    pub fn excess(&mut self, length: u64) -> Option<String> {
        self.grants.sort_by_key(|grant| grant.span.began);
        self.grants.iter().enumerate().find_map(|(index, first)| {
            let (from, until) = (first.span.began.time, first.span.began.time + length);
            let mut by_host: BTreeMap<Host, u64> = BTreeMap::new();
            let later = self.grants[index..].iter().take_while(|grant| grant.span.began.time < until);
            let within = later.filter(|grant| grant.span.ended.time < until);
            for grant in within.clone() {
                *by_host.entry(grant.host).or_default() += grant.permits;
            }
            // A refund returns only permits of its own host.
            for refund in &self.refunds {
                if refund.span.began.time <= until && from <= refund.span.ended.time {
                    by_host.entry(refund.host).and_modify(|used| *used = used.saturating_sub(refund.permits));
                }
            }
            let (used, limit) = (by_host.values().sum::<u64>(), self.limit(from, until));
            (used > limit).then(|| {
                let grants: Vec<_> =
                    within.map(|g| format!("{} at {} to {}", g.permits, g.span, g.host)).collect();
                format!("{used} permits within {length} ms, with a limit of {limit}: {}", grants.join(", "))
            })
        })
    }

    /// Returns the highest limit that may be in force between two times.
    fn limit(&self, from: u64, until: u64) -> u64 {
        let begun = || self.updates.iter().filter(|(span, _)| span.began.time <= until);
        let updated = begun().next_back().and_then(|(last, limit)| {
            let is_last = begun().all(|(other, _)| other == last || other.ended < last.began);
            limit.filter(|_| is_last && last.ended.time + SPREADING < from)
        });
        let given = self.given.iter().filter(|(moment, _)| moment.time <= until).map(|(_, limit)| *limit);
        updated.or(given.max()).unwrap_or(0)
    }
}
