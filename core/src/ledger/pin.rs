//! Ties one transaction to the node that was read.
//!
//! A version does not identify a node: one that is deleted and created again may reach the same version, and ZooKeeper has no
//! condition on the `czxid`. A ledger's writes are tied to the node by its record. Other writes use a *pin*:
//!
//! 1. Create a child whose name is never reused, then read the node. The node cannot be deleted while the child exists.
//! 2. Delete the child in the transaction, which therefore fails if the node has been replaced.
//!
//! A pin is a record without an owner (`record.rs`), so other clients recognize it and eventually clean it up. Deleting it early
//! is safe, and only makes the transaction fail.

use std::sync::Arc;

use futures_util::future::join;

use super::record::Records;
use crate::context::Context;
use crate::session::{BatchedLink, Entry, Fault, NodeMode, Write};

/// A pin that may exist. Dropping it deletes it in the background.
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

    /// Notes that the pin does not exist.
    pub(crate) fn forget(mut self) {
        self.may_exist = false;
        self.records.forget(&self.path);
    }
}

impl Drop for NodePin {
    fn drop(&mut self) {
        if self.may_exist {
            // If this fails, it is deleted with the other records that have no owner.
            drop(self.link.queue_delete(self.path.clone()));
        }
    }
}
