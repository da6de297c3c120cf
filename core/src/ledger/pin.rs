//! Makes sure that a transaction applies to the node that was read, and not to a node that has replaced it.
//!
//! A version check is not enough: a node that is deleted and recreated may reach the same version, and ZooKeeper cannot check
//! the `czxid`. A ledger's writes are protected by its dedupe record. Other writes use a temporary child, a *pin*:
//!
//! 1. Create a child whose name is never reused, then read the node. The node cannot be deleted while the child exists.
//! 2. Delete the child in the transaction, which therefore fails if the node has been replaced.
//!
//! A pin is stored as a dedupe record that belongs to no ledger (`record.rs`), so other clients recognize it and eventually
//! clean it up. Deleting a pin early is safe, and only makes the transaction fail.

use std::sync::Arc;

use futures_util::future::join;

use super::record::Records;
use crate::context::Context;
use crate::session::{BatchedLink, Entry, Fault, NodeMode, Write};

/// A temporary child that keeps its parent from being deleted and recreated. Dropping this value deletes the child in the
/// background.
pub(crate) struct NodePin {
    records: Arc<Records>,
    link: Arc<BatchedLink>,
    path: Arc<str>,
    may_exist: bool,
}

impl NodePin {
    /// Creates a pin and reads the node, in one round trip (step 1).
    pub(crate) async fn create(
        context: &Arc<Context>,
        link: &Arc<BatchedLink>,
        node: &str,
    ) -> Result<(NodePin, Entry), Fault> {
        let records = context.shared::<Records>();
        let (path, content) = (records.begin(context, node, None), records.content(0));
        let pin = NodePin { records, link: link.clone(), path, may_exist: true };
        let outcomes = join(link.create(&pin.path, &content, NodeMode::Persistent), link.get(node)).await;
        match outcomes {
            (Ok(_), entry) => Ok((pin, entry?)),
            (Err(Fault::Unknown), _) => Err(Fault::Unknown),
            (Err(fault), _) => {
                pin.forget();
                Err(fault)
            }
        }
    }

    pub(crate) fn path(&self) -> &str {
        &self.path
    }

    /// Returns the delete to include in the transaction (step 2).
    pub(crate) fn delete(&self) -> Write<'_> {
        Write::Delete { path: &self.path, version: None }
    }

    /// Drops the pin without sending a delete, because its node is known not to exist.
    pub(crate) fn forget(mut self) {
        self.may_exist = false;
        self.records.forget(&self.path);
    }
}

impl Drop for NodePin {
    fn drop(&mut self) {
        if self.may_exist {
            // Don't wait for the result. If the delete fails, the periodic cleanup of unused records (`record.rs`) retries it.
            drop(self.link.queue_delete(self.path.clone()));
        }
    }
}
