//! One conditional write of a ledger's node, and the handling of its refusal (steps 2, 3 and 7 of `writer.rs`).

use std::sync::Arc;

use futures_util::future::{OptionFuture, join};

use super::directory::ParentDeletions;
use super::node::{Node, WriterMemory, conditional_writes};
use super::outcome::{SentWrite, WriteOutcome};
use super::record::Records;
use super::{Ledger, Model};
use crate::context::Context;
use crate::error::{Error, ErrorCode, Result};
use crate::session::containers::MARKER_CHILD;
use crate::session::parents::{ParentsError, make_parents};
use crate::session::{Entry, Fault, Link, MultiFault, NodeMode, Refusal, Session, Write};
use crate::util::time::BootInstant;

impl<M: Model> Ledger<M> {
    /// Makes one write, conditional on `node`, and determines its outcome. `deletions` is the parent's count of deleted children,
    /// if the caller has just read it.
    pub(super) async fn try_write(
        &self,
        context: &Context,
        session: &Arc<Session>,
        node: Node<M>,
        state: M::State,
        mut deletions: Option<ParentDeletions>,
        memory: &mut WriterMemory<M>,
    ) -> Result<WriteOutcome<M>> {
        let Ok(link) = session.link().await else {
            return Ok(WriteOutcome::NotApplied(Some(node)));
        };
        if Self::may_be_erased(&node) && deletions.is_none() {
            match Box::pin(self.deletions(&link)).await {
                Ok(read) => deletions = Some(read),
                Err(Fault::Refused(Refusal::NoNode)) if self.path.parent().is_some() => {
                    self.make_parents(&link).await?;
                    return Ok(WriteOutcome::NotApplied(Some(node)));
                }
                // Go on without permission to read the directory, which only matters if the response is lost.
                Err(Fault::Refused(_)) => {}
                Err(Fault::Unknown | Fault::Gone) => {
                    session.wait_reconnect(&link).await;
                    return Ok(WriteOutcome::NotApplied(Some(node)));
                }
            }
        }
        memory.number += 1;
        let data = self.model.encode(&state);
        let mut writes = self.node_writes(&link, &node, &data)?;
        let node_writes = writes.len();
        let (dedupe, dedupe_version) = (memory.dedupe_path(), memory.dedupe_version());
        let content = context.shared::<Records>().content(memory.number);
        if let Some(path) = &dedupe {
            writes.extend(self.dedupe_writes(path, dedupe_version, &content)?);
        }
        let sent = BootInstant::now();
        if let Some(path) = dedupe.as_ref().filter(|_| data.is_empty()) {
            context.shared::<Records>().note_possible_clear::<M>(path);
        }
        let (acl_version, may_post) = (node.acl_version(), memory.may_post());
        let lists_queue = may_post && memory.fairness.lists_queue();
        let listing =
            OptionFuture::from(lists_queue.then(|| Box::pin(self.has_requests(&link, acl_version))));
        let write = async {
            if memory.fairness.may_be_refused() {
                let (outcome, entry) = join(link.multi(&writes), link.get(self.path.as_str())).await;
                (outcome, Some(entry))
            } else {
                (link.multi_grouped(&writes).await, None)
            }
        };
        let ((outcome, read_after), has_requests) = join(write, listing).await;
        let has_requests = has_requests == Some(true);
        memory.queue.posts_under = None;
        match outcome {
            Ok(written) => {
                memory.fairness.write_applied(sent, BootInstant::now());
                memory.queue.posts_under = has_requests.then_some(acl_version);
                memory.note_written(&written);
                context.clock().note(&link, &written, sent);
                Ok(WriteOutcome::Applied(node.after_write(state, &written[..node_writes.min(written.len())])))
            }
            Err(MultiFault { fault: Fault::Unknown, .. }) => {
                session.wait_reconnect(&link).await;
                let sent = SentWrite {
                    before: node,
                    state,
                    data,
                    number: memory.number,
                    dedupe,
                    dedupe_version,
                    deletions,
                };
                // Box this rare path to keep the writer's future small, since one is allocated for each burst of requests.
                Box::pin(self.resolve_lost_write(context, sent, memory)).await
            }
            // The session had ended before the write, so it was not applied.
            Err(MultiFault { fault: Fault::Gone, .. }) => Ok(WriteOutcome::NotApplied(Some(node))),
            Err(fault) => {
                if let Some((Refusal::NodeExists | Refusal::BadVersion, member)) = fault.refusal()
                    && member < node_writes
                {
                    memory.fairness.write_refused(sent, BootInstant::now());
                    let posts = has_requests || may_post && memory.fairness.needs_queue();
                    memory.queue.posts_under = posts.then_some(acl_version);
                }
                self.handle_refusal(context, &link, fault, node_writes, read_after, memory).await
            }
        }
    }

    /// Returns the writes of the node itself that are conditional on `node`.
    pub(super) fn node_writes<'a>(
        &'a self,
        link: &Link,
        node: &Node<M>,
        data: &'a [u8],
    ) -> Result<Vec<Write<'a>>> {
        let path = self.path.as_str();
        let create = |path, data| Write::Create { path, data, mode: NodeMode::Persistent };
        Ok(match node {
            Node::Absent if link.create_needs_marker(path, data) => {
                vec![create(path, data), create(self.marker(), b"")]
            }
            Node::Absent => vec![create(path, data)],
            Node::Present { version, .. } => {
                conditional_writes(path, data, *version).ok_or_else(|| self.version_error(path))?
            }
        })
    }

    /// Adds the marker child if the node may be a container (step 7). Returns whether the node can be written now.
    pub(super) async fn ensure_marker(&self, session: &Arc<Session>, node: &Node<M>) -> Result<bool> {
        if !node.may_be_container() {
            return Ok(true);
        }
        let Ok(link) = session.link().await else { return Ok(false) };
        // Without a dedupe record, nothing has kept the node from being deleted, so check that it is still the node that was
        // read. The servers may have deleted the container, and a new counter at its path could have the same version.
        let is_same = async {
            self.is_deduped || link.get(self.path.as_str()).await.is_ok_and(|entry| node.is_same_node(&entry))
        };
        let (created, is_same) = join(link.create(self.marker(), b"", NodeMode::Persistent), is_same).await;
        match created {
            Ok(_) | Err(Fault::Refused(Refusal::NodeExists)) => Ok(is_same),
            Err(Fault::Unknown) => {
                session.wait_reconnect(&link).await;
                Ok(false)
            }
            Err(Fault::Gone | Fault::Refused(Refusal::NoNode)) => Ok(false),
            // Go on without a marker. A node that cannot have children was not created as a parent, so it is not a container.
            Err(Fault::Refused(Refusal::NotAuthorized | Refusal::Other(_))) if !self.is_deduped => {
                Ok(is_same)
            }
            Err(Fault::Refused(refusal)) => Err(self.write_error(&refusal, true)),
        }
    }

    pub(super) fn marker(&self) -> &str {
        self.marker.get_or_init(|| self.path.child(MARKER_CHILD).into())
    }

    pub(super) fn version_error(&self, path: &str) -> Error {
        let name = self.name();
        let message = format!("{name}: the version of {path} is -1, which no write can be conditional on");
        Error::new(ErrorCode::Unsupported, message)
    }

    /// Handles a refused write: updates the memory, creates missing parents, and returns the errors that another attempt cannot
    /// avoid.
    pub(super) async fn handle_refusal(
        &self,
        context: &Context,
        link: &Link,
        fault: MultiFault,
        node_writes: usize,
        read_after: Option<Result<Entry, Fault>>,
        memory: &mut WriterMemory<M>,
    ) -> Result<WriteOutcome<M>> {
        let Some((refusal, member)) = fault.refusal() else {
            return Ok(WriteOutcome::NotApplied(None));
        };
        let on_dedupe = member >= node_writes;
        match refusal {
            Refusal::NodeExists | Refusal::BadVersion if on_dedupe => {
                self.reread_dedupe(link, memory).await?;
            }
            // Somebody has deleted the record, so the next attempt needs a new one.
            Refusal::NoNode if on_dedupe => self.give_up_dedupe(context, memory),
            // The node's parent may be missing, so create it before the retry.
            Refusal::NoNode if !on_dedupe => self.make_parents(link).await?,
            Refusal::NodeExists | Refusal::BadVersion => {}
            refusal => return Err(self.write_error(refusal, on_dedupe)),
        }
        let node = match read_after.map(|entry| self.decode_node(entry)) {
            Some(Ok(node)) => Some(node?),
            _ => None,
        };
        Ok(WriteOutcome::NotApplied(node))
    }

    async fn make_parents(&self, link: &Link) -> Result<()> {
        match make_parents(link, &self.path).await {
            Ok(()) | Err(ParentsError::Fault(_)) => Ok(()),
            Err(ParentsError::Refused(error)) => Err(error),
        }
    }

    pub(super) fn write_error(&self, refusal: &Refusal, on_dedupe: bool) -> Error {
        if on_dedupe && *refusal == Refusal::NotAuthorized {
            let reason = match M::TIMED {
                true => "the client reads the leader's time from one; allow CREATE on the node",
                false => "exactly_once needs one; allow CREATE on the node, or set exactly_once to false",
            };
            let message = format!("{}: the node's ACL forbids children, and {reason}", self.name());
            return Error::new(ErrorCode::NotAuthorized, message);
        }
        refusal.clone().into_error(&format!("writing {}", self.name()))
    }
}
