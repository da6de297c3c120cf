//! Detects directories that are too large to list, so that the caller gets an error instead of an endless loop of reconnects.
//!
//! Our transport ends the link if a response has more than [`MAX_NAMES`] names or exceeds 16 MiB, and a retry would end the
//! next link too. So after a listing has lost its connection, the client checks the number of children before it lists that
//! directory again. This costs an extra request only after a lost connection.

use std::collections::HashMap;
use std::sync::Arc;

use parking_lot::Mutex;

use crate::session::protocol::limits::MAX_NAMES;

/// A directory with more than `LARGE_DIRECTORY_CHILDREN` children counts as too large to list after `MAX_FAILURES` consecutive
/// failed listings.
const LARGE_DIRECTORY_CHILDREN: usize = 10_000;
const MAX_FAILURES: u32 = 3;

/// The number of directories that are remembered.
const MAX_DIRECTORIES: usize = 1000;

/// For each directory, the number of consecutive listings that ended in a lost connection. All links of a client share this map.
#[derive(Clone, Debug, Default)]
pub(super) struct FailedListings(Arc<Mutex<HashMap<String, u32>>>);

impl FailedListings {
    /// Returns the number of listings that failed in succession.
    pub(super) fn failures(&self, directory: &str) -> u32 {
        self.0.lock().get(directory).copied().unwrap_or(0)
    }

    /// Notes that the outcome of a listing is unknown.
    pub(super) fn add(&self, directory: &str) {
        let mut failed = self.0.lock();
        if failed.len() >= MAX_DIRECTORIES {
            failed.clear();
        }
        *failed.entry(directory.to_owned()).or_default() += 1;
    }

    /// Notes that a listing was answered.
    pub(super) fn remove(&self, directory: &str) {
        let mut failed = self.0.lock();
        if !failed.is_empty() {
            failed.remove(directory);
        }
    }
}

/// Returns whether to give up listing a directory, given its number of `children` and of consecutive `failures`.
pub(super) fn is_unlistable(children: usize, failures: u32) -> bool {
    children > MAX_NAMES || (children > LARGE_DIRECTORY_CHILDREN && failures >= MAX_FAILURES)
}
