//! Keeps the servers from deleting data along with empty directories.
//!
//! The leader lists the containers that have lost their last child, and then deletes them one by one by path, which can take
//! minutes. It deletes whatever node is at the path by then, even one with data, unless that node has children or is ephemeral
//! (`ContainerManager`, `PrepRequestProcessor`). Clients can see neither the list, nor whether a node is a container. So:
//!
//! 1. A *directory* is a node that is empty, was never written and has had children, and so may be a container. When data is
//!    written to a directory, the client adds the child [`MARKER_CHILD`], the *marker*, before it reports success. The child keeps the
//!    leader from deleting the node.
//! 2. After a client deletes a directory or a marked node, the path may still be on the leader's list. So the client remembers
//!    the path (`deleted_paths.rs`), and adds the marker if it creates a node with data there. An empty node gets no marker,
//!    because another library may use it as a lock queue.
//!
//! Containers must not be identified by an ACL of their own. An ACL that only short-lived nodes have can be missing from a snapshot, and the
//! server then fails to start (ZOOKEEPER-4846).

use super::Link;
use crate::session::protocol::Stat;
use crate::util::time::BootInstant;

/// The name of the marker child, which keeps the leader from deleting its parent (step 1). It is named like a ledger's dedupe
/// record, so that deleting a counter deletes the marker too.
pub(crate) const MARKER_CHILD: &str = "_zkcoord-00000000000000000000000000000002-0";

impl Stat {
    /// Returns whether the node is empty and was never written, like the parent nodes that recipes create.
    pub(crate) fn is_unwritten(&self) -> bool {
        self.version == 0 && self.data_length == 0
    }

    /// Returns whether the node may be a container: it is unwritten, and has had children (step 1).
    pub(crate) fn is_directory(&self) -> bool {
        self.is_unwritten() && self.children.created() > 0
    }
}

impl Link {
    /// Remembers the path of a directory or a marked node (step 2). Call it before sending the delete, whose response may be lost.
    pub(crate) fn note_directory_delete(&self, path: &str) {
        self.deleted_paths.lock().insert(path, BootInstant::now());
    }

    /// Returns whether a node that is created with this data needs the marker (step 2).
    pub(crate) fn create_needs_marker(&self, path: &str, data: &[u8]) -> bool {
        !data.is_empty() && self.deleted_paths.lock().contains(path, BootInstant::now())
    }
}
