//! The directory above a node that a write is to create.
//!
//! Such a write creates its dedupe record too, so a delete of the node erases every trace of it but one: the directory counts its
//! deleted children. If the response is lost, only an unchanged count proves that the write was not applied and deleted since.

use super::node::Node;
use super::{Ledger, Model};
use crate::path::directory_of;
use crate::session::{Entry, Fault, Link};

/// The incarnation of a directory, and the number of its children that were deleted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Deletions {
    czxid: i64,
    count: u32,
}

impl Deletions {
    pub(super) fn of(directory: Entry) -> Deletions {
        Deletions { czxid: directory.czxid, count: directory.children.deleted }
    }
}

impl<M: Model> Ledger<M> {
    /// Returns whether a delete can erase a write that is conditional on `node`, while it still counts. The node of a timed model is
    /// deleted only when it has expired.
    pub(super) fn may_be_erased(node: &Node<M>) -> bool {
        !M::TIMED && matches!(node, Node::Absent)
    }

    /// Reads the directory above the node.
    pub(super) async fn deletions(&self, link: &Link) -> Result<Deletions, Fault> {
        link.get(self.directory()).await.map(Deletions::of)
    }

    pub(super) fn directory(&self) -> &str {
        match directory_of(self.path.as_str()) {
            "" => "/",
            directory => directory,
        }
    }
}
