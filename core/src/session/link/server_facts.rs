//! The facts that a client has found out about its servers.

use std::sync::Arc;

use parking_lot::Mutex;

use super::deleted_paths::DeletedPaths;
use super::high_water::HighWater;
use super::multi_read::UnsupportedInSession;
use super::unlistable::FailedListings;
use crate::metrics::RequestDurations;
use crate::session::protocol::Operations;

/// What a client has learned about its servers, kept from one link to the next. Clones share the same state.
#[derive(Clone, Debug, Default)]
pub(crate) struct ServerFacts {
    pub(super) multi_read_refused: UnsupportedInSession,
    pub(super) failed_listings: FailedListings,
    pub(super) deleted_paths: Arc<Mutex<DeletedPaths>>,
    pub(crate) durations: Arc<RequestDurations>,
    pub(crate) high_water: Arc<HighWater>,
    /// Connecting needs neither TLS nor SASL, which add round trips.
    pub(crate) has_plain_handshake: bool,
}

impl ServerFacts {
    pub(crate) fn new(has_plain_handshake: bool) -> ServerFacts {
        ServerFacts { has_plain_handshake, ..ServerFacts::default() }
    }
}

/// What the server supports, as determined while connecting (`connect/support.rs`).
#[derive(Debug)]
pub(crate) struct Features {
    pub(crate) lacking: Operations,
    /// Whether the server answers multi-reads. `None` if the first multi-read has to find that out.
    pub(crate) has_multi_read: Option<bool>,
    /// Whether a new connection can resume the session after this link has ended.
    pub(crate) resumes_sessions: bool,
    pub(crate) is_keeper: bool,
}
