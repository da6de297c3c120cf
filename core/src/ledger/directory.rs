//! Detects whether a node was created and deleted again while the response to the create was lost.
//!
//! The write that creates a node also creates its dedupe record, and deleting the node removes both. The only trace is the parent
//! directory's count of deleted children. So after a lost response, only an unchanged count proves that the write was not
//! applied.

use super::node::Node;
use super::{Ledger, Model};
use crate::path::directory_of;
use crate::session::{Entry, Fault, Link};

/// Identifies a directory by its `czxid`, and counts the children that were deleted from it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct ParentDeletions {
    czxid: i64,
    count: u32,
}

impl ParentDeletions {
    pub(super) fn of(directory: Entry) -> ParentDeletions {
        ParentDeletions { czxid: directory.czxid, count: directory.children.deleted }
    }
}

impl<M: Model> Ledger<M> {
    /// Returns whether the write would create the node, in which case a later delete could erase all evidence of it. This does
    /// not matter for [timed](Model::TIMED) models, whose nodes are deleted only once the write's effect has expired.
    pub(super) fn may_be_erased(node: &Node<M>) -> bool {
        !M::TIMED && matches!(node, Node::Absent)
    }

    /// Reads how many children have been deleted from the node's parent.
    pub(super) async fn deletions(&self, link: &Link) -> Result<ParentDeletions, Fault> {
        link.get(self.directory()).await.map(ParentDeletions::of)
    }

    pub(super) fn directory(&self) -> &str {
        match directory_of(self.path.as_str()) {
            "" => "/",
            directory => directory,
        }
    }
}
