//! A read lock for an owner that holds the write lock.
//!
//! 1. Create an ephemeral node with the name of a read lock and the number of the write lock, in one transaction with a check
//!    that the write lock's node exists. The new node has the write lock's position in the queue: contenders that queued since
//!    then wait for it too, and none of them gets in between when the write lock is released. Curator does the same from 5.5
//!    (CURATOR-621).
//! 2. If the connection is lost, send a quorum sync and repeat step 1. If the node exists by then, it is the owner's: its name contains
//!    a uuid.
//! 3. If the write lock has ended or its node is gone, so is its position. Queue for the read lock like any other contender.
//!
//! The read lock keeps the token of the write lock. Its own `czxid` would be larger than the token of a writer that already
//! waits, and gets the lock later.

use std::sync::Arc;

use crate::context::Context;
use crate::error::{Error, Result};
use crate::locks::held::HeldNode;
use crate::locks::held::hold::Hold;
use crate::locks::queue::node_name::downgraded_name;
use crate::path::{ZnodePath, name_of};
use crate::session::{Fault, Loss, NodeMode, Refusal, Session, TrackedNode, Write};

/// One attempt to downgrade a write lock. Dropping it deletes the node that it may have created, in the background.
pub(crate) struct Downgrade {
    context: Arc<Context>,
    directory: ZnodePath,
    identity: Arc<str>,
    /// The session and the unique name prefix of the read lock's node. Set while this attempt may have a node to clean up.
    created: Option<(Arc<Session>, String)>,
}

impl Downgrade {
    pub(crate) fn new(context: Arc<Context>, directory: ZnodePath, identity: Arc<str>) -> Downgrade {
        Downgrade { context, directory, identity, created: None }
    }

    /// Acquires the read lock. Returns `None` if the write lock is gone.
    pub(crate) async fn acquire(&mut self, write: &Arc<HeldNode>) -> Result<Option<Arc<Hold>>> {
        let session = write.session().clone();
        let (name_prefix, number) = downgraded_name(self.context.uuids().next(), name_of(write.node()))
            .ok_or_else(|| Error::internal(format!("{} is not the node of a write lock", write.node())))?;
        let node = self.directory.child(&format!("{name_prefix}{number}"));
        let identity = self.identity.clone();
        let writes = [
            Write::Check { path: write.node() },
            Write::Create { path: &node, data: identity.as_bytes(), mode: NodeMode::Ephemeral },
        ];
        write.position().inspect(|position| position.downgrade());
        let mut link = session.link().await.ok();
        while let Some(current) = link {
            // Check the write lock again, because it may have ended during the wait for a link while its node still exists.
            if !write.is_current() {
                self.leave().await;
                return Ok(None);
            }
            self.created = Some((session.clone(), name_prefix.clone()));
            let Err(fault) = current.multi(&writes).await else { return Ok(Some(self.grant(write, node))) };
            match (fault.refusal(), &fault.fault) {
                (Some((Refusal::NoNode, 0)), _) => {
                    self.leave().await;
                    // Report the loss. This has no effect if the write lock was just released.
                    write.give_up(Loss::NodeDeleted);
                    return Ok(None);
                }
                (Some((Refusal::NodeExists, _)), _) => return Ok(Some(self.grant(write, node))),
                (Some((refusal, _)), _) => {
                    return Err(refusal.clone().into_error(&format!("creating {node}")));
                }
                (None, Fault::Gone) => break,
                (None, _) => {
                    session.wait_reconnect(&current).await;
                    link = session.quorum_synced_link().await.ok();
                }
            }
        }
        // The session is gone, so there is no node left to delete.
        self.created = None;
        Ok(None)
    }

    fn grant(&mut self, write: &Arc<HeldNode>, node: String) -> Arc<Hold> {
        // From here on the guard is responsible for the node.
        self.created = None;
        HeldNode::begin(write.session(), node.into(), self.identity.clone(), write.token())
    }

    /// Deletes the node, if it was created, and returns when it is gone.
    pub(crate) async fn leave(&mut self) {
        if let Some((session, name_prefix)) = &self.created {
            if let Err(fault) = session.delete_by_prefix(&self.directory, name_prefix).await {
                tracing::warn!(directory = self.directory.as_str(), ?fault, "could not undo a downgrade");
            }
            self.created = None;
        }
    }
}

impl Drop for Downgrade {
    fn drop(&mut self) {
        if let Some((session, name_prefix)) = self.created.take() {
            let directory = self.directory.clone();
            self.context.spawn(async move { session.delete_by_prefix(&directory, &name_prefix).await });
        }
    }
}
