//! Finds directories whose listing always ends the connection, so that listing them ends as an error and not as a loop.
//!
//! Our transport refuses an answer with more names than [`MAX_NAMES`], or longer than 16 MiB, and the link ends. A later link would
//! end in the same way. So after a listing whose outcome is unknown, the number of children is read before the next one. This
//! costs a request only after a lost connection.

use std::collections::HashMap;
use std::sync::Arc;

use parking_lot::Mutex;

use crate::session::protocol::limits::MAX_NAMES;

/// A directory with more than `MANY` children counts as too large to list after `MAX_FAILURES` consecutive failed listings.
const MANY: usize = 10_000;
const MAX_FAILURES: u32 = 3;

/// The number of directories that are remembered.
const MAX_DIRECTORIES: usize = 1000;

/// The directories whose last listing had an unknown outcome, with the number of such listings in succession. The links of a
/// client share them.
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

/// Returns whether a directory with so many children cannot be listed, after so many failures.
pub(super) fn is_unlistable(children: usize, failures: u32) -> bool {
    children > MAX_NAMES || (children > MANY && failures >= MAX_FAILURES)
}
