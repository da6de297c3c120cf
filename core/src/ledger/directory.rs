//! The directory above a node that a write is to create.
//!
//! Such a write creates its dedupe record too, so a delete of the node erases every trace of it but one: the directory counts its
//! deleted children. If the response is lost, only an unchanged count proves that the write was not applied and deleted since.

use super::node::Node;
use super::{Ledger, Model};
use crate::session::{Entry, Fault, Link};

/// The incarnation of a directory, and the number of its children that were deleted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Deletions {
    czxid: i64,
    count: u32,
}

impl<M: Model> Ledger<M> {
    /// Returns whether a delete can erase a write that is conditional on `node`, while it still counts. The node of a timed model is
    /// deleted only when it has expired.
    pub(super) fn may_be_erased(node: &Node<M>) -> bool {
        !M::TIMED && matches!(node, Node::Absent)
    }

    /// Reads the directory above the node.
    pub(super) async fn deletions(&self, link: &Link) -> Result<Deletions, Fault> {
        let directory = self.path.parent();
        let Entry { czxid, children, .. } =
            link.get(directory.as_ref().map_or("/", |it| it.as_str())).await?;
        Ok(Deletions { czxid, count: children.deleted })
    }
}
