//! The facts that a client has found out about its servers.

use std::sync::Arc;

use parking_lot::Mutex;

use super::deleted_paths::DeletedPaths;
use super::high_water::HighWater;
use super::multi_read::RefusedIn;
use super::unlistable::FailedListings;
use crate::metrics::RequestDurations;
use crate::session::protocol::Operations;

/// The facts that links find out, and that outlast them. All clones share them.
#[derive(Clone, Debug, Default)]
pub(crate) struct ServerFacts {
    pub(super) multi_read_refused: RefusedIn,
    pub(super) failed_listings: FailedListings,
    pub(super) deleted_paths: Arc<Mutex<DeletedPaths>>,
    pub(crate) durations: Arc<RequestDurations>,
    pub(crate) high_water: Arc<HighWater>,
}

/// The facts that are known before a link is made (`connect/support.rs`).
#[derive(Debug)]
pub(crate) struct Features {
    pub(crate) lacking: Operations,
    /// Whether the server answers multi-reads. `None` if the first multi-read has to find that out.
    pub(crate) has_multi_read: Option<bool>,
    /// False if the session is of no use once this link has ended.
    pub(crate) resumes_sessions: bool,
    pub(crate) is_keeper: bool,
}
