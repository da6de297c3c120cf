//! The requests that a client sends only to prove that it is alive and connected.
//!
//! A heartbeat is a `multi` with a single `check` of the root node. The leader validates the session and a quorum commits it
//! like any transaction (`PrepRequestProcessor`), but it does not appear in the audit log (`AuditHelper`). The fallback is to
//! delete a missing node, which the audit log reports as an error. It is used if the check is refused.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use super::Link;
use crate::session::protocol::{Fault, Write};

/// The missing node that a heartbeat deletes. It differs from that of a quorum sync, so that a server's logs tell the two apart.
const HEARTBEAT_PATH: &str = "/zkcoord-fence/none/heartbeat";

impl Link {
    /// Extends the lease by a write that changes nothing.
    pub(crate) async fn heartbeat(&self) -> Result<(), Fault> {
        if self.uses_check_heartbeats.load(Ordering::Relaxed) {
            match self.uncounted_multi(&[Write::Check { path: "/" }]).await.map_err(|failed| failed.fault) {
                Err(Fault::Refused(_)) => self.uses_check_heartbeats.store(false, Ordering::Relaxed),
                outcome => return outcome.map(drop),
            }
        }
        self.delete_missing(HEARTBEAT_PATH).await
    }

    /// Checks that the server can reach its leader, with a `sync`, which adds nothing to the transaction log. A follower that
    /// has lost its leader does not respond, and the link is then reported as slow.
    pub(crate) async fn ping_leader(self: Arc<Link>) {
        drop(self.sync(HEARTBEAT_PATH).await);
    }
}
