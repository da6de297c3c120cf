//! Writes a node that many clients change. Each client has one write in flight at a time, for all the changes that were
//! requested meanwhile.
//!
//! 1. Requests are queued. A writer task takes all of them as one batch and applies them to the state that it remembers. After a write it
//!    waits for a moment for the next requests of the same threads (`batch_window.rs`).
//! 2. The result is written in one `multi`: a `setData` of the node, conditional on the remembered version (or a `create`), and
//!    a `setData` (or `create`) of the dedupe record, conditional on its version. The record is a persistent child of the node
//!    that only this client writes, each time with a larger number. This takes one round trip, and shares a request with the writes
//!    of other ledgers unless the node is contended.
//! 3. If the server refuses with `BadVersion`, or because the node exists or is missing against expectation, another client
//!    wrote: read again, add the requests that came meanwhile, and go to 2. `fairness.rs` describes how each client gets its turn.
//! 4. If the connection or the session was lost, write the record again, with the next number and on the same condition as in
//!    step 2. If that succeeds, the lost write was not applied and never will be, whichever session sent it and whichever server
//!    still has it, because its condition is now false. Go to 2. If it is refused because the record has changed, read the
//!    record. Only this client writes it, so its number tells whether the lost write or an earlier attempt at this step changed
//!    it. Both writes need a quorum, so a deposed leader cannot answer.
//! 5. If the record is missing, somebody has deleted it. Then only the node itself can prove that the write was not applied: go
//!    to 2. Otherwise the outcome cannot be known: fail with `INDETERMINATE`, without another attempt. A name is never used
//!    again, so the condition of a lost write cannot become true later.
//! 6. Step 2 creates the record only together with the node. If the node exists, create the record first and then read the node.
//!    The node cannot be deleted while the record exists, so a write always applies to the node that was read, never to a
//!    recreated one with the same version. `first_read.rs` says when the record is created along with the first read.
//! 7. Before writing to an empty node, give it a permanent marker child, because it may be a container that the server would
//!    delete (`session/link/containers.rs`). A node that replaces a directory gets one too. Records are not enough, because they
//!    are deleted when their clients leave.
//!
//! In a crowd, a client leaves step 2 to another (`queue.rs`).
//!
//! Without a dedupe record, for a node that cannot have children, only steps 5 and 7 remain. `transaction.rs` sends each write,
//! `outcome.rs` does steps 4 and 5, and `record.rs` deletes the records.
//!
//! If a model needs the time and the time is not known, the record is written first: its `mtime` is the leader's time.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use super::batch::Batch;
use super::fairness::Fairness;
use super::node::{DedupeRecord, Node, WriterMemory};
use super::outcome::WriteOutcome;
use super::queue_request::encode_changes;
use super::record::Records;
use super::{Ledger, Model};
use crate::context::Context;
use crate::error::{Error, ErrorCode, Result};
use crate::op::Retry;
use crate::session::{Fault, LeaderTimeRange, Session};

/// A guard held by the running writer task. If the task panics, dropping the guard fails the queued requests, and lets the next
/// request start a new writer.
struct WriterGuard<'a, M: Model> {
    ledger: &'a Ledger<M>,
    /// The writer's cached state, or `None` once the writer has stopped and handed it back. A new writer may already be running
    /// then.
    memory: Option<Box<WriterMemory<M>>>,
}

impl<M: Model> WriterGuard<'_, M> {
    /// Returns the writer's cached state if more requests are queued. Otherwise marks the writer as stopped, saves the state
    /// for the next writer, and returns `None`.
    fn continue_or_stop(&mut self) -> Option<&mut WriterMemory<M>> {
        let mut pending = self.ledger.pending.lock();
        if pending.queue.is_empty() {
            pending.writer.stop(self.memory.take()?);
        }
        self.memory.as_deref_mut()
    }
}

impl<M: Model> Drop for WriterGuard<'_, M> {
    fn drop(&mut self) {
        let Some(mut memory) = self.memory.take() else { return };
        // After a panic, distrust the cached node and the dedupe record's version. Keep the record's path, and keep
        // `memory.number`, because a write number must never be reused.
        memory.set_dedupe_version(None);
        (memory.node, memory.fairness) = (None, Fairness::default());
        let mut pending = self.ledger.pending.lock();
        pending.writer.stop(memory);
        let unwritten = Batch::new(std::mem::take(&mut pending.queue));
        drop(pending);
        unwritten.fail(&Error::internal(format!("{}: the task that writes it panicked", self.ledger.name())));
    }
}

impl<M: Model> Ledger<M> {
    /// Runs the writer: writes batch after batch until no request is queued.
    pub(super) async fn write_all(self: Arc<Self>, context: Arc<Context>, memory: Box<WriterMemory<M>>) {
        let mut writing = WriterGuard { ledger: &self, memory: Some(memory) };
        let mut written: u32 = 0;
        while let Some(memory) = writing.continue_or_stop() {
            self.yield_to_others(&context, memory).await;
            let mut batch = Batch::new(Vec::new());
            if let Err(error) = self.write(&context, &mut batch, memory).await {
                batch.fail(&error);
                continue;
            }
            let callers = batch.len() + self.pending.lock().queue.len();
            batch.complete();
            written = written.saturating_add(1);
            if !memory.fairness.is_contended() || memory.queue.posts_under.is_some() {
                self.wait_for_callers(written, callers, memory.fairness.round_trip()).await;
            }
        }
    }

    /// Writes the queued requests as `batch`, in as many attempts as necessary. Its callers can then be answered.
    async fn write(
        self: &Arc<Self>,
        context: &Arc<Context>,
        batch: &mut Batch<M>,
        memory: &mut WriterMemory<M>,
    ) -> Result<()> {
        loop {
            // This is the only safe place to add new requests to the batch. No write has an unknown outcome here, and any read
            // whose result could be returned to the new callers has yet to be sent.
            self.pending.lock().fill(batch);
            let session = context.session(Retry::UntilDone).await?;
            // Wait for a connection before marking the requests in flight, so that callers can still withdraw them.
            let Ok(_) = session.link().await else { continue };
            let rollbacks = context.supervisor().rollbacks();
            if std::mem::replace(&mut memory.rollbacks, rollbacks) != rollbacks {
                // Forget everything after a rollback, because a restored node may reach the remembered version with other data.
                (memory.node, memory.fairness) = (None, Fairness::default());
                self.give_up_dedupe(context, memory);
            }
            let mut first_read = None;
            if self.is_deduped && memory.dedupe.is_none() {
                let path = context.shared::<Records>().begin(context, self.path.as_str(), Some(self.clone()));
                memory.dedupe =
                    Some(DedupeRecord { path, version: None, may_post: self.model.queue_format().is_some() });
                if memory.node.is_none() {
                    first_read = Box::pin(self.read_first(context, &session, memory)).await?;
                    if memory.dedupe.is_none() {
                        continue;
                    }
                }
            }
            // A ledger without a dedupe record must know the node's `czxid` to determine the outcome of a lost write. So read
            // the node again if the cached copy lacks it.
            let is_usable =
                |node: &Node<M>| self.is_deduped || !matches!(node, Node::Present { czxid: None, .. });
            let (node, fresh) = match memory.node.take().filter(is_usable) {
                Some(node) => (node, first_read.is_some_and(|read| !read.is_stale)),
                None => match self.reread(&session).await? {
                    Some(node) => (node, true),
                    None => continue,
                },
            };
            if node.version().is_none() && memory.dedupe_version().is_some() {
                // The node was deleted, so its dedupe record is gone too. Start over with a new record name.
                self.give_up_dedupe(context, memory);
                memory.node = Some(node);
                continue;
            }
            // Don't fetch the time to reset a missing or empty node, because that would create the node or give it a child.
            let is_moot = (node.version().is_none() || node.may_be_container()) && batch.only_resets();
            let now = match context.server_time(&session) {
                None if M::TIMED && !is_moot => {
                    self.fetch_leader_time(context, &session, node, memory).await?;
                    continue;
                }
                now => now.unwrap_or(LeaderTimeRange::UNKNOWN),
            };
            batch.mark_in_flight();
            if batch.len() == 0 {
                memory.node = Some(node);
                return Ok(());
            }
            let Some(state) = batch.plan(&self.model, self.state_of(&node), now) else {
                if fresh {
                    // There is nothing to write, so answer from the read. That is safe only for a `fresh` read, which was sent
                    // after the requests were made.
                    memory.node = Some(node);
                    return Ok(());
                }
                batch.requeue();
                continue;
            };
            if self.is_deduped && memory.dedupe_version().is_none() && node.version().is_some() {
                batch.requeue();
                self.create_dedupe(context, &session, memory).await?;
                continue;
            }
            if let Some(changes) = memory.queue.posts_under.and_then(|_| encode_changes::<M>(batch.changes()))
            {
                memory.node = Some(node);
                if let Some((before, now)) = Box::pin(self.post(context, &session, &changes, memory)).await? {
                    batch.plan(&self.model, before, now);
                    return Ok(());
                }
                batch.requeue();
                continue;
            }
            if !self.ensure_marker(&session, &node).await? {
                batch.requeue();
                continue;
            }
            let is_denied =
                |error: &Error| matches!(error.code(), ErrorCode::NotAuthorized | ErrorCode::Quota);
            let deletions = first_read.and_then(|read| read.deletions);
            let outcome = match self.try_write(context, &session, node, state, deletions, memory).await {
                // The write was based on a stale read, so retry with an up-to-date read before reporting the denial. It may
                // have tried to create a node that already exists, and servers check permissions before existence.
                Err(error) if first_read.is_some_and(|read| read.is_stale) && is_denied(&error) => {
                    WriteOutcome::NotApplied(None)
                }
                outcome => outcome?,
            };
            match outcome {
                WriteOutcome::Applied(node) => {
                    memory.cache_node(node);
                    self.clients.store(memory.fairness.clients(), Ordering::Relaxed);
                    return Ok(());
                }
                WriteOutcome::NotApplied(node) => {
                    batch.requeue();
                    if let Some(node) = node {
                        memory.cache_node(node);
                        if memory.fairness.is_crowded() {
                            let avoiders = batch.take_crowd_avoiders();
                            if avoiders.len() > 0 && batch.len() == 0 {
                                memory.fairness.end_back_off();
                            }
                            avoiders.fail(&self.timed_out(false));
                        }
                        self.prepare_retry(&session, memory).await;
                    }
                }
            }
        }
    }

    /// Reads the node as it is now. Returns `None` if the link or the session was lost first.
    async fn reread(&self, session: &Arc<Session>) -> Result<Option<Node<M>>> {
        let Ok(link) = session.link().await else { return Ok(None) };
        match self.read_latest_node(&link).await {
            Ok(node) => node.map(Some),
            Err(Fault::Unknown) => {
                session.wait_reconnect(&link).await;
                Ok(None)
            }
            Err(Fault::Gone) => Ok(None),
            Err(fault) => Err(self.read_error(fault)),
        }
    }
}
