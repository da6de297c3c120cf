//! Compares limits, and finds one that keeps two of them.

use std::time::Duration;

use super::limit::Limit;
use super::window::Window;
use crate::ranges;

impl Limit {
    /// Returns whether all that this limit grants also keeps `other`.
    pub(crate) fn is_within(&self, other: &Limit) -> bool {
        let keeps = |own: &Window, other: &Window| {
            let windows = other.length().unsigned_abs().div_ceil(own.length().unsigned_abs());
            own.max().saturating_mul(windows) <= other.max()
        };
        self.is_same(other)
            || other.windows().iter().all(|other| self.windows().iter().any(|own| keeps(own, other)))
    }

    /// Returns a limit that is within both: it has the longer window, the smaller burst, and as many permits as possible. For 10 a
    /// second and 100 a minute, that is 100 a minute with a burst of 10.
    ///
    /// It has the longer window even if the limit with the shorter one is stricter. Otherwise the node would forget permits that
    /// still count once the longer window applies alone. The burst window may then be all that enforces the shorter one
    /// ([`relies_on_burst`](super::Reservations::relies_on_burst)).
    pub(crate) fn stricter(self, other: Limit) -> Limit {
        let length = self.length().max(other.length());
        if self.length() == length && self.is_within(&other) {
            return self;
        }
        if other.length() == length && other.is_within(&self) {
            return other;
        }
        let per = Duration::from_micros(length.unsigned_abs()).min(ranges::PER.max);
        let within_both = |permits: u64| {
            let (limit, burst) = (Limit::new(permits, per).ok()?, self.burst.min(other.burst));
            let limit = if burst < permits { limit.with_burst(burst).ok()? } else { limit };
            (limit.is_within(&self) && limit.is_within(&other)).then_some(limit)
        };
        let (mut best, mut low, mut high) = (Limit::SLOWEST, 1, self.max_permits().max(other.max_permits()));
        while low <= high {
            let middle = low.midpoint(high);
            match within_both(middle) {
                Some(limit) => (best, low) = (limit, middle + 1),
                None => high = middle - 1,
            }
        }
        best
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn limit((permits, seconds, burst): (u64, u64, u64)) -> Limit {
        Limit::new(permits, Duration::from_secs(seconds)).unwrap().with_burst(burst).unwrap()
    }

    #[test]
    fn the_stricter_limit_keeps_both() {
        for (first, second, expected) in [
            ((5, 60, 5), (50, 60, 50), (5, 60, 5)),
            ((5, 60, 5), (10, 1, 10), (5, 60, 5)),
            ((10, 1, 10), (600, 60, 600), (600, 60, 10)),
            ((5, 1, 5), (400, 60, 400), (300, 60, 5)),
            ((100, 1, 10), (100, 1, 100), (100, 1, 10)),
            ((10, 1, 10), (10, 1, 100), (100, 10, 10)),
            ((10, 1, 10), (100, 60, 100), (100, 60, 10)),
            ((100, 1, 10), (50, 1, 50), (50, 1, 10)),
            ((10, 2, 10), (15, 3, 15), (15, 3, 10)),
        ] {
            let [first, second, expected] = [first, second, expected].map(limit);
            for found in [first.stricter(second), second.stricter(first)] {
                assert!(found.is_same(&expected), "{found}, not {expected}");
            }
        }
    }

    #[test]
    fn a_limit_is_found_for_windows_beyond_the_longest_period() {
        let (slow, other) = (limit((1, 31 * 86_400, 1000)), limit((5, 1, 5)));
        let both = slow.stricter(other);
        assert!(both.is_within(&slow) && both.is_within(&other), "{both}");
    }
}
