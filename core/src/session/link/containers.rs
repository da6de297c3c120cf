//! Keeps the servers from deleting data along with empty directories.
//!
//! The leader lists the containers that have lost their last child, and then deletes one path after another, for minutes if the list is
//! long. It spares only a node that has children or is ephemeral, whatever has become of the container (`ContainerManager`,
//! `PrepRequestProcessor`). Clients see neither the list, nor whether a node is a container. So:
//!
//! 1. A node that is empty, was never written and has had children is a *directory*, and may be a container. When it gets data, it
//!    also gets the child [`KEPT`].
//! 2. **Only the servers vacate the path of a container.** The transaction that deletes a directory, or a node with [`KEPT`], creates
//!    a [`Placeholder`] there. That is a directory too, so the next data at the path is protected by step 1, even by earlier releases.
//! 3. A placeholder counts as missing until it gets a child.
//!
//! Step 2 is needless where only zkcoord's containers can ever be: at the keys of miss guards and jobs. It is impossible if the parent is
//! deleted too, if an ACL or a quota forbids the create, or if a sweep is asked to remove empty directories (docs/guarantees.md). It
//! would do harm if the node has another ACL than this client gives, or is a counter of kazoo's.

use futures_util::future::try_join_all;

use super::Link;
use crate::session::protocol::limits::MAX_MEMBERS;
use crate::session::protocol::{Fault, MultiFault, NodeAcl, NodeMode, Refusal, Stat, Write};

/// The name of the child of step 1. It looks like a ledger's record, so that a counter deletes it with its node.
pub(crate) const KEPT: &str = "_zkcoord-00000000000000000000000000000002-0";

impl Stat {
    /// Returns whether the node is as the recipes of all libraries create their parents.
    pub(crate) fn is_unwritten(&self) -> bool {
        self.version == 0 && self.data_length == 0
    }

    /// See step 1.
    pub(crate) fn is_directory(&self) -> bool {
        self.is_unwritten() && self.children.created() > 0
    }

    /// See [`Placeholder`].
    pub(crate) fn is_placeholder(&self) -> bool {
        let children = self.children;
        self.is_unwritten() && (children.count, children.deleted, children.pzxid) == (0, 1, self.czxid)
    }
}

impl NodeAcl {
    /// See step 1.
    pub(crate) fn needs_marker(&self) -> bool {
        self.stat.is_directory()
    }
}

/// An empty container whose first child came and went in the transaction that created it. Without that child, the servers would never
/// delete it.
#[derive(Debug)]
pub(crate) struct Placeholder<'a> {
    path: &'a str,
    child: String,
    /// The path that a placeholder gives to a sequential `child`.
    second_child: String,
}

impl<'a> Placeholder<'a> {
    pub(crate) fn at(path: &'a str) -> Placeholder<'a> {
        let child = format!("{path}/_zkcoord-child");
        Placeholder { path, second_child: format!("{child}0000000001"), child }
    }

    /// Returns the writes that create it.
    pub(crate) fn create(&self) -> [Write<'_>; 3] {
        [
            Write::Create { path: self.path, data: b"", mode: NodeMode::Container },
            Write::Create { path: &self.child, data: b"", mode: NodeMode::Persistent },
            Write::Delete { path: &self.child, version: None },
        ]
    }

    /// Returns the writes that delete it. A new value in its place would have the same version, but not the same sequence number.
    pub(crate) fn delete(&self) -> [Write<'_>; 3] {
        [
            Write::Create { path: &self.child, data: b"", mode: NodeMode::PersistentSequential },
            Write::Delete { path: &self.second_child, version: None },
            Write::Delete { path: self.path, version: Some(0) },
        ]
    }
}

impl Link {
    /// Returns whether any client can create containers. A few lost connections can convince this one that the servers lack them
    /// (`connect/support.rs`), but the servers that really do also resume no sessions.
    pub(crate) fn may_have_containers(&self) -> bool {
        self.has_containers() || self.resumes_sessions()
    }

    /// Applies `writes`, which delete the node at `path`, and does step 2.
    pub(crate) async fn delete_stored(
        &self,
        path: &str,
        may_be_container: bool,
        writes: &[Write<'_>],
    ) -> Result<(), MultiFault> {
        if may_be_container && self.may_have_containers() && self.has_own_acl(path).await? {
            match self.multi(&[writes, &Placeholder::at(path).create()].concat()).await {
                // Deleting is the way out of a full quota, so it must not fail there.
                Err(fault) if fault.refusal().is_some_and(|(_, member)| member >= writes.len()) => {}
                outcome => return outcome.map(drop),
            }
        }
        self.multi(writes).await.map(drop)
    }

    /// A placeholder gets this client's ACL, and passes it on to the next counter or lock at its path.
    async fn has_own_acl(&self, path: &str) -> Result<bool, MultiFault> {
        match self.acl(path).await {
            Err(Fault::Refused(refusal)) => Ok(refusal != Refusal::NotAuthorized),
            acl => Ok(self.acl.is_as_open_as(&acl.map_err(MultiFault::whole)?)),
        }
    }

    /// Clears the way for a delete of `parent` if all these children are placeholders. Returns whether they are gone.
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
            match self.multi(&Placeholder::at(&path).delete()).await.map_err(|refused| refused.fault) {
                Ok(_) | Err(Fault::Refused(Refusal::NoNode)) => {}
                Err(Fault::Refused(_)) => return Ok(false),
                Err(fault) => return Err(fault),
            }
        }
        Ok(true)
    }

    /// A listed node that is gone by now may have been one, so it counts too.
    async fn is_placeholder(&self, path: String) -> Result<bool, Fault> {
        match self.acl(&path).await {
            Err(Fault::Refused(refusal)) => Ok(refusal == Refusal::NoNode),
            found => Ok(found?.stat.is_placeholder()),
        }
    }
}
