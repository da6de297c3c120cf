//! Predicts which lock directories are missing, for programs that lock each path once, such as `/orders/8231`.
//!
//! Finding out that a directory is missing takes three round trips (`missing_directories.rs`). So if most recent directories below a
//! node were new, the next one is created in the same `multi` as its contender. That also proves that the contender is first, so the queue
//! is not listed. A wrong guess is refused as a whole, and the create is sent again the usual way.

use std::collections::BTreeMap;

/// The most levels that are predicted to be missing. `/orders/8231/lock` has two.
const MAX_LEVELS: usize = 3;

/// The score from which directories are expected to be new. A score rises to twice this.
const LIKELY: u8 = 4;

/// The number of nodes that have a score. Beyond it, all are learned again.
const MAX_TRENDS: usize = 128;

/// The nodes below which directories were recently created.
#[derive(Debug, Default)]
pub(super) struct Trends(BTreeMap<Box<str>, Trend>);

#[derive(Debug)]
struct Trend {
    /// The depth of the directories below the node.
    levels: usize,
    /// Rises with each directory that was new, and falls with each that was not.
    score: u8,
}

impl Trends {
    /// Returns how many levels at the end of `directory` are probably missing.
    pub(super) fn predict(&self, directory: &str) -> usize {
        let is_likely = |(levels, base): &(usize, &str)| {
            self.0.get(*base).is_some_and(|trend| trend.levels == *levels && trend.score >= LIKELY)
        };
        bases(directory).find(is_likely).map_or(0, |(levels, _)| levels)
    }

    /// Learns how many levels of `directory` were in fact `missing`.
    pub(super) fn learn(&mut self, directory: &str, missing: usize) {
        for (levels, base) in bases(directory) {
            match (self.0.get_mut(base).filter(|trend| trend.levels == levels), levels == missing) {
                (Some(trend), true) => trend.score = (trend.score + 1).min(2 * LIKELY),
                (Some(trend), false) => trend.score = trend.score.saturating_sub(1),
                (None, true) => {
                    if self.0.len() == MAX_TRENDS {
                        self.0.clear();
                    }
                    self.0.insert(base.into(), Trend { levels, score: 1 });
                }
                (None, false) => {}
            }
        }
    }
}

/// Returns the nearest ancestors of a directory, each with its distance.
fn bases(directory: &str) -> impl Iterator<Item = (usize, &str)> {
    (1..=MAX_LEVELS).zip(directory.rmatch_indices('/').map(|(end, _)| &directory[..end]))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_prediction_follows_the_recent_directories_of_the_same_depth() {
        let mut trends = Trends::default();
        (0..100).for_each(|order| trends.learn(&format!("/orders/{order}/lock"), 2));
        let paths = ["/orders/x/lock", "/orders/x", "/users/x/lock"];
        assert_eq!(paths.map(|path| trends.predict(path)), [2, 0, 0]);
        (0..=LIKELY).for_each(|order| trends.learn(&format!("/orders/{order}/lock"), 0));
        assert_eq!(trends.predict("/orders/x/lock"), 0);
    }
}
