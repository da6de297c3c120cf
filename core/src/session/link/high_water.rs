//! Remembers the newest change that a client has seen, so that it can recognize a server that lacks this change.
//!
//! There are two kinds of evidence:
//!
//! - **The last zxid** in the header of any response.
//! - **A witness**: the node with the newest change that the client has seen. On an up-to-date server, that node's zxid is at
//!   least as high. If the node was deleted, the same holds for its nearest remaining ancestor, because a delete sets the
//!   parent's `pzxid`.
//!
//! Only the witness detects a restored ensemble whose last zxid has overtaken the client's, as it can after its first election.

use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};

use parking_lot::Mutex;

use crate::session::protocol::{Entry, Write, Written};

/// The high-water mark of one client, across its sessions.
#[derive(Debug, Default)]
pub(crate) struct HighWater {
    witness: Mutex<Witness>,
    /// The highest zxid in any response header. The transport of the current connection updates it.
    last_zxid: Mutex<Arc<AtomicI64>>,
}

/// The node with the newest change that the client has seen. `path` is relative to the chroot. `zxid` is a lower bound for the
/// zxid of that change, or 0 if nothing has been seen.
#[derive(Clone, Debug, Default)]
pub(crate) struct Witness {
    pub(crate) path: String,
    pub(crate) zxid: i64,
}

impl HighWater {
    pub(crate) fn witness(&self) -> Witness {
        self.witness.lock().clone()
    }

    pub(crate) fn last_zxid(&self) -> i64 {
        self.last_zxid.lock().load(Ordering::Relaxed)
    }

    /// Takes the last zxid from this connection from now on. Call it once the connection's server has been accepted.
    pub(crate) fn follow(&self, last_zxid: Arc<AtomicI64>) {
        *self.last_zxid.lock() = last_zxid;
    }

    /// Forgets everything that the client has seen, after it has accepted that the servers were rolled back.
    pub(crate) fn reset(&self) {
        *self.witness.lock() = Witness::default();
        self.follow(Arc::default());
    }

    /// Returns a lower bound for the zxid of a write that is sent now. It is used for writes whose responses contain no zxid,
    /// such as deletes.
    pub(super) fn next_zxid(&self) -> i64 {
        self.witness.lock().zxid.saturating_add(1)
    }

    pub(crate) fn note(&self, path: &str, zxid: i64) {
        let mut witness = self.witness.lock();
        // Ignore `/zookeeper/`, whose nodes each server rewrites when it starts.
        if zxid > witness.zxid && !path.starts_with("/zookeeper/") {
            witness.zxid = zxid;
            path.clone_into(&mut witness.path);
        }
    }

    pub(super) fn note_entry(&self, path: &str, entry: &Entry) {
        self.note(path, entry.mzxid.max(entry.children.pzxid));
    }

    /// Makes the last node that a transaction changed the new witness. The last node is chosen because often no other client
    /// writes to it, so others' writes to a restored server cannot raise its zxid.
    pub(super) fn note_multi(&self, writes: &[Write<'_>], written: &[Written], lower_bound: i64) {
        let changes = writes.iter().zip(written).filter_map(|change| match change {
            (_, Written::Created { path, czxid }) => Some((path.as_str(), *czxid)),
            (Write::Set { path, .. }, Written::Set { mzxid, .. }) => Some((*path, *mzxid)),
            (Write::Delete { path, .. }, _) => Some((*path, lower_bound)),
            _ => None,
        });
        if let Some((path, zxid)) = changes.reduce(|(_, before), (path, zxid)| (path, zxid.max(before))) {
            self.note(path, zxid.max(lower_bound));
        }
    }
}
