//! The facts that the links of one client have found out about its servers.

use std::sync::Arc;

use super::multi_read::RefusedIn;
use super::unlistable::FailedListings;
use crate::metrics::RequestDurations;

/// The facts that outlast a link. All clones share them.
#[derive(Clone, Debug, Default)]
pub(crate) struct ServerFacts {
    pub(super) multi_read_refused: RefusedIn,
    pub(super) failed_listings: FailedListings,
    pub(crate) durations: Arc<RequestDurations>,
}
