//! Reads of a ledger's node.

use std::sync::Arc;
use std::time::Duration;

use super::directory::Deletions;
use super::node::Node;
use super::{Ledger, Model};
use crate::context::{Attempt, Context};
use crate::error::{Error, Result};
use crate::op::Retry;
use crate::session::{Entry, Fault, Link, Refusal, Session};

/// A link with a quorum sync this recent is busy, and its server lags by no more than this.
const RECENT_QUORUM_SYNC: Duration = Duration::from_secs(1);

/// How the node was read for a first write.
#[derive(Clone, Copy)]
pub(super) struct FirstRead {
    /// Whether the read went without a quorum sync.
    pub(super) is_stale: bool,
    pub(super) deletions: Option<Deletions>,
}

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

    /// Reads the node for a first write, and its directory if that write may need it, in one request with the reads of other ledgers.
    /// Returns `None` if that fails.
    pub(super) async fn read_first(&self, session: &Session) -> Option<(Node<M>, FirstRead)> {
        let link = session.linked_now()?;
        let is_stale = M::STARTS_STALE && link.was_quorum_synced_within(RECENT_QUORUM_SYNC);
        let paths = [self.path.as_str(), self.directory()];
        let paths = if Self::may_be_erased(&Node::Absent) { &paths[..] } else { &paths[..1] };
        let mut entries = link.get_grouped(paths, !is_stale).await.into_iter();
        let node = self.node(entries.next()?).ok()?.ok()?;
        let deletions = entries.next().and_then(Result::ok).map(Deletions::of);
        Some((node, FirstRead { is_stale, deletions }))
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
