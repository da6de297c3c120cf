//! Keeps the servers from deleting data along with empty directories.
//!
//! The leader lists the containers that have lost their last child, and then deletes one path after another, for minutes if the list is
//! long. It spares only a node that has children or is ephemeral, whatever has become of the container (`ContainerManager`,
//! `PrepRequestProcessor`). Clients see neither the list, nor whether a node is a container. So:
//!
//! 1. Our containers are *labelled*: their ACL repeats its last entry without permissions, which grants and denies nothing. ClickHouse
//!    Keeper gets no label. It drops an entry that allows everyone everything, so the label alone would lock everyone out (`fixupACL`).
//! 2. Data in a labelled node gets the child [`KEPT`], the *marker*, before it is acknowledged. So does data in a *directory*: a node that
//!    is empty, was never written and has had children, and so may be another library's container.
//! 3. **Only the servers vacate the path of a labelled node.** The transaction that deletes one creates a [`Placeholder`] there. That is
//!    a directory, so even earlier releases mark the next data at the path. Any other node is simply deleted.
//! 4. A placeholder reads as missing until it gets data or a child. A node that replaces it keeps the label.
//!
//! Step 3 is needless where only zkcoord's containers can ever be: at the keys of miss guards and jobs. It is impossible if the parent is
//! deleted too, if an ACL or a quota forbids the create, or if a sweep is asked to remove empty directories (docs/znodes.md).

use futures_util::future::try_join_all;

use super::Link;
use crate::session::protocol::limits::MAX_MEMBERS;
use crate::session::protocol::{Fault, MultiFault, NodeAcl, NodeMode, Refusal, Stat, Write};

/// The name of the child of step 2. It looks like a ledger's record, so that a counter deletes it with its node.
pub(crate) const KEPT: &str = "_zkcoord-00000000000000000000000000000002-0";

impl Stat {
    /// Returns whether the node is as the recipes of all libraries create their parents.
    pub(crate) fn is_unwritten(&self) -> bool {
        self.version == 0 && self.data_length == 0
    }

    /// See step 2.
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
    pub(crate) fn is_labelled(&self) -> bool {
        self.entries.iter().any(|entry| self.is_label(entry))
    }

    /// See step 2.
    pub(crate) fn needs_marker(&self) -> bool {
        self.is_labelled() || self.stat.is_directory()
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
    pub(crate) fn create(&self, link: &Link) -> [Write<'_>; 3] {
        // A client that is wrong about its servers must not lose the label; see `may_have_containers`.
        let mode = if link.has_containers() { NodeMode::Container } else { NodeMode::Labelled };
        [
            Write::Create { path: self.path, data: b"", mode },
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

    /// Returns whether deleting this node leaves a placeholder (step 3).
    pub(crate) fn leaves_placeholder(&self, node: &NodeAcl) -> bool {
        // A placeholder gets this client's ACL, and passes it on to the next counter or lock at its path.
        node.is_labelled() && self.acl.is_as_open_as(node) && self.may_have_containers()
    }

    /// Applies `writes`, which delete the node at `path`, and does step 3. `node` is `None` if this client may not read it.
    pub(crate) async fn delete_stored(
        &self,
        path: &str,
        node: Option<&NodeAcl>,
        writes: &[Write<'_>],
    ) -> Result<(), MultiFault> {
        if node.is_some_and(|node| self.leaves_placeholder(node)) {
            match self.multi(&[writes, &Placeholder::at(path).create(self)].concat()).await {
                // Deleting is the way out of a full quota, so it must not fail there.
                Err(fault) if fault.refusal().is_some_and(|(_, member)| member >= writes.len()) => {}
                outcome => return outcome.map(drop),
            }
        }
        self.multi(writes).await.map(drop)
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
