//! Remembers the directories in which this client has recently found ledger nodes, such as a directory with a counter for each user.
//!
//! In these directories, a first write guesses that its node exists and belongs to a ledger (`first_read.rs`). A wrong guess
//! costs requests that cannot be batched with those of other tasks. So each node found allows only a few guesses, and a burst of
//! new keys mostly takes the normal path.

use std::collections::BTreeMap;

use parking_lot::Mutex;

use crate::context::{Context, PerClient};

/// Each ledger node found in a directory allows this many further first writes there to guess that their node exists.
const GUESSES_PER_NODE: u8 = 4;

/// The cap on a directory's budget of guesses.
const MAX_GUESSES: u8 = 64;

/// The number of directories to remember. Exceeding it clears the map, which is cheap: one call relearns a busy directory.
const MAX_DIRECTORIES: usize = 128;

/// For each directory, how many more first writes may guess that their node exists.
#[derive(Debug, Default)]
pub(super) struct KnownDirectories(Mutex<BTreeMap<Box<str>, u8>>);

impl PerClient for KnownDirectories {
    fn for_client(_: &Context) -> KnownDirectories {
        KnownDirectories::default()
    }
}

impl KnownDirectories {
    /// Uses up one of the directory's guesses. Returns whether there was one.
    pub(super) fn guess(&self, directory: &str) -> bool {
        let mut known = self.0.lock();
        let guesses = known.get_mut(directory).filter(|guesses| **guesses > 0);
        guesses.map(|guesses| *guesses -= 1).is_some()
    }

    /// Notes that a ledger's node was found in the directory.
    pub(super) fn note_found(&self, directory: &str) {
        let mut known = self.0.lock();
        if let Some(guesses) = known.get_mut(directory) {
            *guesses = (*guesses + GUESSES_PER_NODE).min(MAX_GUESSES);
            return;
        }
        if known.len() == MAX_DIRECTORIES {
            known.clear();
        }
        known.insert(directory.into(), GUESSES_PER_NODE);
    }

    /// Stops guessing in the directory until the next node is found there.
    pub(super) fn forget(&self, directory: &str) {
        self.0.lock().remove(directory);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn guesses(known: &KnownDirectories, directory: &str) -> usize {
        (0..1000).filter(|_| known.guess(directory)).count()
    }

    #[test]
    fn each_found_node_pays_for_a_few_guesses_in_its_directory() {
        let known = KnownDirectories::default();
        for (found, expected) in [(0, 0), (1, 4), (3, 12), (1000, 64)] {
            (0..found).for_each(|_| known.note_found("/hits"));
            assert_eq!((guesses(&known, "/"), guesses(&known, "/hits")), (0, expected));
        }
        known.note_found("/hits");
        known.forget("/hits");
        assert_eq!(guesses(&known, "/hits"), 0);
    }

    #[test]
    fn only_a_limited_number_of_directories_is_remembered() {
        let known = KnownDirectories::default();
        (0..10_000).for_each(|user| known.note_found(&format!("/users/{user}")));
        assert!(known.0.lock().len() <= MAX_DIRECTORIES);
        assert!(known.guess("/users/9999"));
    }
}
