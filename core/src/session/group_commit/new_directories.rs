//! Predicts which lock directories are missing, for programs that lock each path once, such as `/orders/8231`.
//!
//! Finding out that a directory is missing costs a round trip or two (`missing_directories.rs`). So if most recent directories below a
//! node were new, the next one is created in the same `multi` as its contender. That also proves that the contender is first, so the queue
//! is not listed. A wrong guess is refused as a whole, and the create is sent again the usual way.

use std::collections::{BTreeMap, HashSet};
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};

/// The most levels that are predicted to be missing. `/orders/8231/lock` has two.
const MAX_LEVELS: usize = 3;

/// The `Trend::score` at or above which the next directory is predicted to be missing. Scores are capped at twice this value.
const MIN_SCORE_TO_PREDICT: u8 = 4;

/// The maximum number of nodes with a score. When it is reached, all scores are dropped and learned again.
const MAX_TRENDS: usize = 128;

/// The most directories in `DirectoryPredictor::used`. When it is reached, all are forgotten.
const MAX_USED: usize = 1 << 14;

/// Predicts which lock directories are missing, from the creates of one link.
#[derive(Debug, Default)]
pub(super) struct DirectoryPredictor {
    trends: Trends,
    /// The directories that this link has used before, which are never predicted to be missing. Each is stored as 32 bits of
    /// its path's hash, because a collision merely leaves out a guess.
    used: HashSet<u32>,
}

impl DirectoryPredictor {
    /// Returns how many levels at the end of `directory` are probably missing.
    pub(super) fn predict(&self, directory: &str) -> usize {
        let levels = self.trends.predict(directory);
        if levels > 0 && self.was_used(directory) { 0 } else { levels }
    }

    /// Records that a lock node was created in `directory`. `missing` is the number of directory levels that had to be created
    /// with it.
    pub(super) fn note(&mut self, directory: &str, missing: usize) {
        if missing > 0 || !self.was_used(directory) {
            self.trends.learn(directory, missing);
            if self.used.len() == MAX_USED {
                self.used.clear();
            }
            self.used.insert(hash(directory));
        }
    }

    /// Learns from the caller that `levels` at the end of `directory` are missing, which outweighs the earlier creates.
    pub(super) fn expect(&mut self, directory: &str, levels: usize) {
        (0..MIN_SCORE_TO_PREDICT).for_each(|_| self.trends.learn(directory, levels));
    }

    fn was_used(&self, directory: &str) -> bool {
        self.used.contains(&hash(directory))
    }
}

fn hash(directory: &str) -> u32 {
    BuildHasherDefault::<DefaultHasher>::default().hash_one(directory) as u32
}

/// The nodes below which directories were recently created.
#[derive(Debug, Default)]
struct Trends(BTreeMap<Box<str>, Trend>);

#[derive(Debug)]
struct Trend {
    /// How many levels below this ancestor the new directories are: 2 for `/orders/8231/lock` below `/orders`.
    levels: usize,
    /// Rises by one for each new directory. Falls by two for each existing one, because a wrong guess costs two round trips.
    score: u8,
}

impl Trends {
    /// Returns how many levels at the end of `directory` are probably missing.
    fn predict(&self, directory: &str) -> usize {
        let is_likely = |(levels, base): &(usize, &str)| {
            self.0
                .get(*base)
                .is_some_and(|trend| trend.levels == *levels && trend.score >= MIN_SCORE_TO_PREDICT)
        };
        nearest_ancestors(directory).find(is_likely).map_or(0, |(levels, _)| levels)
    }

    /// Learns how many levels of `directory` were in fact `missing`.
    fn learn(&mut self, directory: &str, missing: usize) {
        for (levels, base) in nearest_ancestors(directory) {
            match (self.0.get_mut(base).filter(|trend| trend.levels == levels), levels == missing) {
                (Some(trend), true) => trend.score = (trend.score + 1).min(2 * MIN_SCORE_TO_PREDICT),
                (Some(trend), false) => trend.score = trend.score.saturating_sub(2),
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
fn nearest_ancestors(directory: &str) -> impl Iterator<Item = (usize, &str)> {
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
        (0..=MIN_SCORE_TO_PREDICT).for_each(|order| trends.learn(&format!("/orders/{order}/lock"), 0));
        assert_eq!(trends.predict("/orders/x/lock"), 0);
    }
}
