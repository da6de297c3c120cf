//! The node of an attempt in the queue, from the moment when its creation is requested.

use std::sync::Arc;

use crate::locks::succession::OwnPosition;
use crate::path::ZnodePath;
use crate::session::{Created, Fault, PendingCreate, Session};

/// The node of an attempt, which may not exist yet.
pub(super) struct OwnNode {
    pub(super) session: Arc<Session>,
    pub(super) state: NodeState,
    /// The node's position among this client's nodes, if the attempt takes part in succession. Dropped when the node is gone.
    pub(super) position: Option<Arc<OwnPosition>>,
}

pub(super) enum NodeState {
    /// The create waits to be sent, or for its answer. The name prefix is the part of the node's name that is unique to the attempt.
    Pending {
        name_prefix: String,
        create: PendingCreate,
    },
    /// The reply to the create was lost.
    Unconfirmed {
        name_prefix: String,
    },
    Created(Created),
    /// The node was not created and never will be.
    Absent,
}

impl OwnNode {
    /// Returns the name prefix if the reply to the create was lost.
    pub(super) fn unconfirmed_name_prefix(&self) -> Option<String> {
        let NodeState::Unconfirmed { name_prefix } = &self.state else { return None };
        Some(name_prefix.clone())
    }

    /// Waits for the answer to a create that is pending. Returns the node, and the number of directories that were created with
    /// it. This method is cancel safe.
    pub(super) async fn answer(&mut self) -> Result<(Created, usize), Fault> {
        let NodeState::Pending { create, .. } = &mut self.state else { return Err(Fault::Unknown) };
        let outcome = create.answer().await;
        let created_directories = create.created_directories();
        self.store_create_outcome(match &outcome {
            Ok(created) => Ok(Some(created.clone())),
            Err(Fault::Refused(_)) => Ok(None),
            Err(fault) => Err(fault.clone()),
        });
        outcome.map(|created| (created, created_directories))
    }

    /// Deletes the node, if it exists, and returns when it is gone. It is safe to cancel this call and repeat it.
    pub(super) async fn delete(&mut self, directory: &ZnodePath) {
        if let NodeState::Pending { create, .. } = &mut self.state {
            let outcome = create.give_up().await;
            self.store_create_outcome(outcome);
        }
        let outcome = match &self.state {
            NodeState::Created(node) => {
                // Flush the deferred creates now. They were to be sent with this attempt's release, but the attempt is leaving
                // without the lock (`locks/succession.rs`).
                if let Some(link) = self.session.linked_now() {
                    link.flush_deferred_creates(&node.path);
                }
                self.session.delete(node.path.clone()).await.map(drop)
            }
            NodeState::Pending { name_prefix, .. } | NodeState::Unconfirmed { name_prefix } => {
                self.session.delete_by_prefix(directory, name_prefix).await
            }
            NodeState::Absent => Ok(()),
        };
        if let Err(fault) = outcome {
            tracing::warn!(directory = directory.as_str(), ?fault, "could not leave the queue");
        }
    }

    /// Stores the outcome of the pending create: the node, `None` if it was not created, or a fault if that is not known.
    fn store_create_outcome(&mut self, outcome: Result<Option<Created>, Fault>) {
        let NodeState::Pending { name_prefix, create } = &mut self.state else { return };
        self.state = match outcome {
            Ok(Some(created)) => NodeState::Created(created),
            Ok(None) => NodeState::Absent,
            Err(_) if !create.was_sent() => NodeState::Absent,
            Err(_) => NodeState::Unconfirmed { name_prefix: std::mem::take(name_prefix) },
        };
    }
}
