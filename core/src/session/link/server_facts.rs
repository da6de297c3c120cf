//! The facts that a client has found out about its servers.

use std::sync::Arc;

use parking_lot::Mutex;

use super::deleted_paths::DeletedPaths;
use super::high_water::HighWater;
use super::multi_read::UnsupportedInSession;
use super::unlistable::FailedListings;
use crate::metrics::RequestDurations;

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
