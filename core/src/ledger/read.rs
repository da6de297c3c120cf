//! Reads of a ledger's node.

use std::sync::Arc;

use super::node::Node;
use super::{Ledger, Model};
use crate::context::{Attempt, Context};
use crate::error::{Error, Result};
use crate::op::Retry;
use crate::session::{Entry, Fault, Link, Refusal};

impl<M: Model> Ledger<M> {
    /// Returns the current state. Sends a quorum sync, shared by all callers of this moment, and a read behind it: one round trip.
    pub(crate) async fn read(&self, context: &Context, retry: Retry) -> Result<M::State> {
        Ok(self.read_versioned(context, retry).await?.0)
    }

    /// Returns the state as the connected server has it, which may lag. Sends one read.
    pub(crate) async fn read_stale(&self, context: &Context, retry: Retry) -> Result<M::State> {
        Ok(self.state_of(&self.read_node(context, retry, false).await?))
    }

    /// Returns the current state and the node's version, which is `None` if the node is missing.
    pub(crate) async fn read_versioned(
        &self,
        context: &Context,
        retry: Retry,
    ) -> Result<(M::State, Option<i32>)> {
        let node = self.read_node(context, retry, true).await?;
        Ok((self.state_of(&node), node.version().filter(|_| !node.is_placeholder())))
    }

    async fn read_node(&self, context: &Context, retry: Retry, latest: bool) -> Result<Node<M>> {
        let read = |Attempt { link, .. }| async move {
            if latest { self.read_latest_node(&link).await } else { self.read_stale_node(&link).await }
        };
        context.request(retry, || format!("reading {}", self.name()), read).await?
    }

    /// Reads the node as it is now. The inner result is an error if its bytes are not those of the model.
    pub(super) async fn read_latest_node(&self, link: &Arc<Link>) -> Result<Result<Node<M>>, Fault> {
        self.node(link.get_quorum_synced(self.path.as_str()).await)
    }

    /// Reads the node as the connected server has it. The results are those of `read_latest_node`.
    pub(super) async fn read_stale_node(&self, link: &Link) -> Result<Result<Node<M>>, Fault> {
        self.node(link.get(self.path.as_str()).await)
    }

    pub(super) fn state_of(&self, node: &Node<M>) -> M::State {
        match node {
            Node::Absent => self.model.absent(),
            Node::Present { state, .. } => state.clone(),
        }
    }

    /// Returns the node that an answer to a read shows.
    pub(super) fn node(&self, entry: Result<Entry, Fault>) -> Result<Result<Node<M>>, Fault> {
        match entry {
            Ok(entry) => {
                Ok(self.model.decode_entry(self.path.as_str(), &entry).map(|state| Node::read(state, &entry)))
            }
            Err(Fault::Refused(Refusal::NoNode)) => Ok(Ok(Node::Absent)),
            Err(fault) => Err(fault),
        }
    }

    pub(super) fn read_error(&self, fault: Fault) -> Error {
        fault.into_error(&format!("reading {}", self.name()))
    }
}
