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
//! 3. Releases 0.1.2 and 0.1.3 replace a container that they delete with a [`Placeholder`]. It reads as missing until it gets data or a child.
//!
//! Containers must not be identified by an ACL of their own. An ACL that only short-lived nodes have can be missing from a snapshot, and the
//! server then fails to start (ZOOKEEPER-4846).

use futures_util::future::try_join_all;

use super::Link;
use crate::session::protocol::limits::MAX_MEMBERS;
use crate::session::protocol::{Fault, NodeMode, Refusal, Stat, Write};
use crate::util::time::BootInstant;

/// The name of the marker child, which keeps the leader from deleting its parent (step 1). It is named like a ledger's dedupe
/// record, so that deleting a counter deletes the marker too.
pub(crate) const MARKER_CHILD: &str = "_zkcoord-00000000000000000000000000000002-0";

/// The name of a child that one transaction creates and deletes.
pub(super) const TRANSIENT_CHILD: &str = "_zkcoord-child";

impl Stat {
    /// Returns whether the node is empty and was never written, like the parent nodes that recipes create.
    pub(crate) fn is_unwritten(&self) -> bool {
        self.version == 0 && self.data_length == 0
    }

    /// Returns whether the node may be a container: it is unwritten, and has had children (step 1).
    pub(crate) fn is_directory(&self) -> bool {
        self.is_unwritten() && self.children.created() > 0
    }

    /// Returns whether the node is a [`Placeholder`].
    pub(crate) fn is_placeholder(&self) -> bool {
        let children = self.children;
        self.is_unwritten() && (children.count, children.deleted, children.pzxid) == (0, 1, self.czxid)
    }
}

/// An empty container whose only child was created and deleted in the transaction that created the container (step 3).
#[derive(Debug)]
pub(crate) struct Placeholder<'a> {
    path: &'a str,
    child: String,
    /// The path that the server assigns when `child` is created as a sequential node, provided that the parent has had exactly
    /// one child.
    second_child: String,
}

impl<'a> Placeholder<'a> {
    pub(crate) fn at(path: &'a str) -> Placeholder<'a> {
        let child = format!("{path}/{TRANSIENT_CHILD}");
        Placeholder { path, second_child: format!("{child}0000000001"), child }
    }

    /// Returns a transaction that deletes the node only if it is still a placeholder. The node's version does not show whether
    /// it has had more children. So the transaction creates a sequential child and deletes it by its expected name, which fails
    /// if the number has advanced.
    pub(crate) fn delete(&self) -> [Write<'_>; 3] {
        [
            Write::Create { path: &self.child, data: b"", mode: NodeMode::PersistentSequential },
            Write::Delete { path: &self.second_child, version: None },
            Write::Delete { path: self.path, version: Some(0) },
        ]
    }
}

impl Link {
    /// Returns whether any client may have created containers. `has_containers` alone is unreliable, because a few lost
    /// connections can make it wrongly false (`connect/support.rs`). So a server that resumes sessions is assumed to have
    /// containers too: the servers that really lack containers cannot resume sessions either.
    pub(crate) fn may_have_containers(&self) -> bool {
        self.has_containers() || self.resumes_sessions()
    }

    /// Remembers the path of a directory or a marked node (step 2). Call it before sending the delete, whose response may be lost.
    pub(crate) fn note_directory_delete(&self, path: &str) {
        if self.may_have_containers() {
            self.deleted_paths.lock().insert(path, BootInstant::now());
        }
    }

    /// Returns whether a node that is created with this data needs the marker (step 2).
    pub(crate) fn create_needs_marker(&self, path: &str, data: &[u8]) -> bool {
        !data.is_empty() && self.deleted_paths.lock().contains(path, BootInstant::now())
    }

    /// Deletes these children of `parent` if all of them are placeholders. Returns whether they are gone.
    pub(crate) async fn delete_placeholders(&self, parent: &str, names: &[String]) -> Result<bool, Fault> {
        for names in names.chunks(MAX_MEMBERS) {
            let checks: Vec<_> =
                names.iter().map(|name| self.is_placeholder(format!("{parent}/{name}"))).collect();
            if try_join_all(checks).await?.contains(&false) {
                return Ok(false);
            }
        }
        for name in names {
            let path = format!("{parent}/{name}");
            self.note_directory_delete(&path);
            match self.multi(&Placeholder::at(&path).delete()).await.map_err(|refused| refused.fault) {
                Ok(_) | Err(Fault::Refused(Refusal::NoNode)) => {}
                Err(Fault::Refused(_)) => return Ok(false),
                Err(fault) => return Err(fault),
            }
        }
        Ok(true)
    }

    /// Returns whether the node is a placeholder, or is already gone.
    async fn is_placeholder(&self, path: String) -> Result<bool, Fault> {
        match self.acl(&path).await {
            Err(Fault::Refused(refusal)) => Ok(refusal == Refusal::NoNode),
            found => Ok(found?.stat.is_placeholder()),
        }
    }
}
