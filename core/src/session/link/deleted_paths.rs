//! The paths at which a client has recently deleted what may have been a container (step 2 of `containers.rs`).

use std::collections::HashMap;
use std::time::Duration;

use crate::util::hash::hash_of;
use crate::util::time::BootInstant;

/// How long a path is remembered. By default, a leader deletes 100,000 containers in this time.
const RETENTION: Duration = Duration::from_secs(600);

/// The maximum number of paths in each of the two maps of [`DeletedPaths`]. Together, the full maps take about 2 MB.
const PATHS_PER_GENERATION: usize = 50_000;

/// Maps the hash of each path to its expiry. A collision only causes a needless marker.
#[derive(Debug, Default)]
pub(super) struct DeletedPaths {
    newer: HashMap<u64, BootInstant>,
    older: HashMap<u64, BootInstant>,
}

impl DeletedPaths {
    pub(super) fn insert(&mut self, path: &str, now: BootInstant) {
        if self.newer.len() == PATHS_PER_GENERATION {
            self.older = std::mem::take(&mut self.newer);
        }
        self.newer.insert(hash_of(path), now + RETENTION);
    }

    pub(super) fn contains(&self, path: &str, now: BootInstant) -> bool {
        let hash = hash_of(path);
        self.newer.get(&hash).or_else(|| self.older.get(&hash)).is_some_and(|expiry| now < *expiry)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_path_expires_after_its_last_delete() {
        let (mut paths, start) = (DeletedPaths::default(), BootInstant::BOOT);
        paths.insert("/once", start);
        paths.insert("/twice", start);
        paths.insert("/twice", start + RETENTION / 2);
        let known = |time| ["/never", "/once", "/twice"].map(|path| paths.contains(path, start + time));
        assert_eq!([RETENTION / 2, RETENTION].map(known), [[false, true, true], [false, false, true]]);
    }

    #[test]
    fn only_the_newest_paths_are_kept() {
        let (mut paths, now) = (DeletedPaths::default(), BootInstant::BOOT);
        let all = Vec::from_iter((0..=2 * PATHS_PER_GENERATION).map(|number| format!("/{number}")));
        all.iter().for_each(|path| paths.insert(path, now));
        assert!(all.iter().filter(|path| paths.contains(path, now)).eq(&all[PATHS_PER_GENERATION..]));
    }
}
