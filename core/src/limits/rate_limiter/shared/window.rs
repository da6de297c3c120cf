//! A sliding window, which allows at most `max` permits in any interval of a given length.

use std::collections::VecDeque;

use crate::ranges;

/// The number of parts into which a window is divided. Moments are rounded up to a multiple of such a part, so that a window has
/// a few hundred runs at most.
const TICKS_PER_WINDOW: i64 = 200;

/// A placeholder for an unknown number of permits. It is large enough to fill any window, even after permits are returned.
pub(super) const FILLS_ANY_WINDOW: u64 = 4 * ranges::LIMITER_PERMITS.max;

/// The permits that count against the limit. Each is stored with its *moment*: the latest time at which it may be used.
///
/// Storing only these moments is enough to enforce the limit. A new permit becomes usable at `m + length` at the earliest, where
/// `m` is the `max`-th latest moment of the permits reserved before it. Now take any `max + 1` used permits, and let P be the one
/// that was reserved last. At least one of the other `max` permits has a moment no later than P's `m`, so it was used at least
/// `length` before P. Hence no window contains all `max + 1`. The proof still holds if a moment is moved earlier, provided that
/// the permit is not used after its new moment.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Window {
    max: u64,
    length: i64,
    /// The permits, grouped by moment, earliest first.
    runs: VecDeque<Run>,
    /// The number of permits in `runs`.
    permits: u64,
}

/// Permits with the same moment, in microseconds since 1970.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Run {
    pub(crate) moment: i64,
    pub(crate) permits: u64,
}

impl Run {
    /// Returns whether the run has about [`FILLS_ANY_WINDOW`] permits or more, as that of a pause does.
    pub(super) fn fills_window(self) -> bool {
        self.permits >= FILLS_ANY_WINDOW / 2
    }
}

impl Window {
    pub(crate) fn new(max: u64, length: i64) -> Window {
        Window { max, length, runs: VecDeque::new(), permits: 0 }
    }

    /// Returns a copy with another size. Permits after `end` are dropped, and the rest are moved `back` microseconds earlier.
    pub(crate) fn resized(&self, max: u64, length: i64, end: i64, back: i64) -> Window {
        let mut resized = Window::new(max, length);
        // Keep the first run even if it lies after `end`, because permits that were already used may have been merged into it
        // (`node.rs`).
        let kept = self.runs.partition_point(|run| run.moment <= self.round_up(end)).max(1);
        for run in self.runs.iter().take(kept) {
            resized.add(run.permits, run.moment.min(end).saturating_sub(back).max(0));
        }
        resized
    }

    pub(crate) fn max(&self) -> u64 {
        self.max
    }

    /// Returns the length, in microseconds.
    pub(crate) fn length(&self) -> i64 {
        self.length
    }

    /// Returns the precision of the moments, in microseconds.
    pub(crate) fn tick(&self) -> i64 {
        self.round_up(1)
    }

    pub(crate) fn runs(&self) -> impl DoubleEndedIterator<Item = Run> {
        self.runs.iter().copied()
    }

    /// Returns the moment from which `permits` more may be used, or `None` if they may be used at any time.
    pub(crate) fn free_from(&self, permits: u64) -> Option<i64> {
        let mut excess = (self.permits + permits).checked_sub(self.max).filter(|excess| *excess > 0)?;
        for run in &self.runs {
            if run.permits >= excess {
                return Some(run.moment.saturating_add(self.length));
            }
            excess -= run.permits;
        }
        // The request is for more than `max` permits, which never fit.
        Some(i64::MAX)
    }

    /// Returns the time at which the last permit leaves the window, or 0 if the window is empty.
    pub(crate) fn expiry(&self) -> i64 {
        self.runs.back().map_or(0, |run| run.moment.saturating_add(self.length))
    }

    /// Returns how many permits may be used later than `moment`.
    pub(crate) fn reserved_after(&self, moment: i64) -> u64 {
        let moment = self.round_up(moment);
        self.runs.iter().rev().take_while(|run| run.moment > moment).map(|run| run.permits).sum()
    }

    /// Returns how many more permits may be used at `moment`.
    pub(crate) fn free_at(&self, moment: i64) -> u64 {
        let expired = self.runs.iter().take_while(|run| run.moment.saturating_add(self.length) <= moment);
        (self.max + expired.map(|run| run.permits).sum::<u64>()).saturating_sub(self.permits)
    }

    /// Counts permits that may be used until `moment`.
    pub(crate) fn add(&mut self, permits: u64, moment: i64) {
        let moment = self.round_up(moment);
        let index = self.runs.partition_point(|run| run.moment < moment);
        match self.runs.get_mut(index) {
            Some(run) if run.moment == moment => run.permits += permits,
            _ => self.runs.insert(index, Run { moment, permits }),
        }
        self.permits += permits;
    }

    /// Moves `permits` from `moment` to the `earlier` time by which they were used, or removes them if `earlier` is `None`.
    /// Returns whether the window changed.
    pub(crate) fn correct(&mut self, permits: u64, moment: i64, earlier: Option<i64>) -> bool {
        let moment = self.round_up(moment);
        let earlier = earlier.map(|earlier| self.round_up(earlier));
        let Ok(index) = self.runs.binary_search_by_key(&moment, |run| run.moment) else { return false };
        if earlier.is_some_and(|earlier| earlier >= moment) || self.runs[index].permits < permits {
            return false;
        }
        self.runs[index].permits -= permits;
        self.permits -= permits;
        if self.runs[index].permits == 0 {
            self.runs.remove(index);
        }
        if let Some(earlier) = earlier {
            self.add(permits, earlier);
        }
        true
    }

    /// Removes the permits that are reserved for later than `moment`. A run of about [`FILLS_ANY_WINDOW`] permits is kept,
    /// because it may represent an earlier pause.
    pub(crate) fn cancel_after(&mut self, moment: i64) {
        let moment = self.round_up(moment);
        self.runs.retain(|run| run.moment <= moment || run.fills_window());
        self.permits = self.runs.iter().map(|run| run.permits).sum();
    }

    /// Rounds `moment` up to the precision of this window.
    pub(crate) fn round_up(&self, moment: i64) -> i64 {
        let part = (self.length / TICKS_PER_WINDOW).max(1);
        moment.saturating_add(part - 1) / part * part
    }

    /// Removes the permits that have left the window by `moment`.
    pub(crate) fn prune(&mut self, moment: i64) {
        while let Some(first) = self.runs.front()
            && first.moment.saturating_add(self.length) <= moment
        {
            self.permits -= first.permits;
            self.runs.pop_front();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn runs(window: &Window) -> Vec<(i64, u64)> {
        window.runs().map(|run| (run.moment, run.permits)).collect()
    }

    #[test]
    fn a_full_window_has_room_one_length_after_its_earliest_permits() {
        let mut window = Window::new(3, 1000);
        assert_eq!(
            (window.free_from(1), window.free_from(3), window.free_from(4)),
            (None, None, Some(i64::MAX))
        );
        window.add(2, 100);
        window.add(1, 200);
        assert_eq!([1, 2, 3].map(|permits| window.free_from(permits)), [Some(1100), Some(1100), Some(1200)]);
        assert_eq!([1099, 1100, 1199, 1200].map(|moment| window.free_at(moment)), [0, 2, 2, 3]);
        window.add(1, 1100);
        assert_eq!(window.free_from(1), Some(1100));
        window.add(3, 1200);
        assert_eq!(runs(&window), [(100, 2), (200, 1), (1100, 1), (1200, 3)]);
        assert!(window.correct(3, 1200, None));
        window.prune(1099);
        assert_eq!(window.free_from(1), Some(1100));
        window.prune(1100);
        assert_eq!((window.free_from(1), window.free_from(2)), (None, Some(1200)));
        assert_eq!(window.expiry(), 2100);
        window.prune(2100);
        assert_eq!(window, Window::new(3, 1000));
    }

    #[test]
    fn moments_are_rounded_up_and_kept_in_order() {
        let mut window = Window::new(10, 2000);
        for moment in [101, 110, 95, 130, 91] {
            window.add(1, moment);
        }
        assert_eq!(runs(&window), [(100, 2), (110, 2), (130, 1)]);
    }

    #[test]
    fn permits_used_early_or_not_at_all_are_not_counted_longer_than_needed() {
        let mut window = Window::new(5, 1000);
        window.add(2, 100);
        window.add(2, 200);
        assert!(window.correct(1, 200, Some(150)));
        assert!(window.correct(1, 100, None));
        assert_eq!(runs(&window), [(100, 1), (150, 1), (200, 1)]);
        assert!(
            !window.correct(1, 200, Some(200))
                && !window.correct(1, 190, None)
                && !window.correct(2, 200, None)
        );
        assert_eq!(window.permits, 3);
    }

    #[test]
    fn a_full_window_stays_small() {
        let mut window = Window::new(1_000_000, 1_000_000);
        for moment in 0..100_000 {
            window.add(10, moment * 10);
        }
        assert!(window.runs.len() <= 401, "{}", window.runs.len());
    }
}
