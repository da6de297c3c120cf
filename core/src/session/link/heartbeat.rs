//! The requests that a client sends only to prove that it is alive and connected.
//!
//! A heartbeat is a `multi` with one `check` of the root. The leader checks the session for it, and a quorum commits it like any
//! transaction (`PrepRequestProcessor`), but the audit log ignores it (`AuditHelper`). A failing delete, which that log reports as an
//! error, takes its place in two cases: if the check is refused, and on ClickHouse Keeper, which may treat a check as a read.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use super::Link;
use crate::session::protocol::{Fault, Write};

/// The missing node that a heartbeat deletes. It differs from that of a quorum sync, so that a server's logs tell the two apart.
const HEARTBEAT_PATH: &str = "/zkcoord-fence/none/heartbeat";

impl Link {
    /// Extends the lease by a write that changes nothing.
    pub(crate) async fn heartbeat(&self) -> Result<(), Fault> {
        if self.has_quiet_heartbeats.load(Ordering::Relaxed) {
            match self.uncounted_multi(&[Write::Check { path: "/" }]).await.map_err(|failed| failed.fault) {
                Err(Fault::Refused(_)) => self.has_quiet_heartbeats.store(false, Ordering::Relaxed),
                outcome => return outcome.map(drop),
            }
        }
        self.delete_missing(HEARTBEAT_PATH).await
    }

    /// Sends a `sync`, which is not logged. A follower that has lost its leader leaves it unanswered, and the link then counts as slow.
    pub(crate) async fn ping_leader(self: Arc<Link>) {
        drop(self.sync(HEARTBEAT_PATH).await);
    }
}
