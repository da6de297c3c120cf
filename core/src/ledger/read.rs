//! Reads of a ledger's node.

use std::sync::Arc;
use std::time::Duration;

use super::node::Node;
use super::pending::Writer;
use super::{Ledger, Model};
use crate::context::{Attempt, Context};
use crate::error::{Error, Result};
use crate::op::Retry;
use crate::session::{Entry, Fault, Link, Refusal};
use crate::util::time::BootInstant;

impl<M: Model> Ledger<M> {
    /// Returns the up-to-date state, in one round trip. The read follows a quorum sync, which concurrent callers share.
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
        Ok((self.state_of(&node), node.version()))
    }

    /// Notes the node as read by a caller that writes it without the ledger. Returns for how long not to write, because another client
    /// has asked for a turn.
    ///
    /// This counts as a use of the ledger, so it keeps its record. If the caller `has_written` the node, the ledger remembers it, and
    /// deletes it when it expires unchanged.
    pub(crate) fn note_read(&self, entry: &Entry, has_written: bool) -> Duration {
        let mut pending = self.pending.lock();
        let Writer::Stopped(Some(memory)) = &mut pending.writer else { return Duration::ZERO };
        memory.number += 1;
        if has_written && let Ok(state) = self.model.decode_entry(self.path.as_str(), entry) {
            memory.node = Some(Node::read(state, entry));
        }
        memory.fairness.observe_children(entry.children, BootInstant::now());
        memory.fairness.pause_before_write(BootInstant::now())
    }

    async fn read_node(&self, context: &Context, retry: Retry, latest: bool) -> Result<Node<M>> {
        let read = |Attempt { link, .. }| async move {
            if latest { self.read_latest_node(&link).await } else { self.read_stale_node(&link).await }
        };
        context.request(retry, || format!("reading {}", self.name()), read).await?
    }

    /// Reads the node after a quorum sync, so that the result is up to date. The inner result is an error if the model cannot
    /// decode the data.
    pub(super) async fn read_latest_node(&self, link: &Arc<Link>) -> Result<Result<Node<M>>, Fault> {
        self.decode_node(link.get_quorum_synced(self.path.as_str()).await)
    }

    /// Like `read_latest_node`, but without the quorum sync, so the result is stale if the connected server lags.
    pub(super) async fn read_stale_node(&self, link: &Link) -> Result<Result<Node<M>>, Fault> {
        self.decode_node(link.get(self.path.as_str()).await)
    }

    pub(super) fn state_of(&self, node: &Node<M>) -> M::State {
        match node {
            Node::Absent => self.model.absent(),
            Node::Present { state, .. } => state.clone(),
        }
    }

    /// Decodes the response to a read, where `NoNode` becomes [`Node::Absent`]. The outer error is a failed request, and the
    /// inner error is data that the model cannot decode.
    pub(super) fn decode_node(&self, entry: Result<Entry, Fault>) -> Result<Result<Node<M>>, Fault> {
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
