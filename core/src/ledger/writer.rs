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
//! Without a dedupe record, for a node that cannot have children, only steps 5 and 7 remain. `outcome.rs` does steps 4 and 5, and
//! `record.rs` deletes the records.
//!
//! If a model needs the time and the time is not known, the record is written first: its `mtime` is the leader's time.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use futures_util::future::join;
use tokio::time::{sleep, timeout};

use super::batch::Batch;
use super::batch_window::WindowEnd;
use super::directory::ParentDeletions;
use super::fairness::{Fairness, TurnRequest, Yield};
use super::node::{DedupeRecord, Node, WriterMemory, conditional_writes};
use super::outcome::SentWrite;
use super::record::Records;
use super::{Ledger, Model};
use crate::context::Context;
use crate::error::{Error, ErrorCode, Result};
use crate::op::Retry;
use crate::path::ZnodePath;
use crate::session::containers::MARKER_CHILD;
use crate::session::parents::{ParentsError, make_parents};
use crate::session::{Entry, Fault, LeaderTimeRange, Link, MultiFault, NodeMode, Refusal, Session, Write};
use crate::util::random;
use crate::util::time::{BootInstant, Instant};

/// The outcome of one write.
pub(super) enum WriteOutcome<M: Model> {
    /// The write was applied, and this is the node after it.
    Applied(Node<M>),
    /// The write was not applied. This is the current node, if it is known.
    NotApplied(Option<Node<M>>),
}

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

/// Asks the other clients for a turn, gives them time to notice, and reads the node. Ignores a failure of the request, since the
/// writer retries either way.
async fn request_turn_and_read(link: &Link, node: &ZnodePath, ask: TurnRequest) -> Result<Entry, Fault> {
    let path = node.child("_zkcoord-turn");
    let once = [
        Write::Create { path: &path, data: b"", mode: NodeMode::Persistent },
        Write::Delete { path: &path, version: None },
    ];
    let writes: Vec<_> = (0..ask.pause_exponent).flat_map(|_| once.clone()).collect();
    let read = async {
        sleep(ask.notice).await;
        link.get(node.as_str()).await
    };
    join(link.multi(&writes), read).await.1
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
            if !memory.fairness.is_contended() {
                self.wait_for_callers(written, callers, memory.fairness.round_trip()).await;
            }
        }
    }

    /// Waits briefly for `callers` more requests, so that they share the next write. See `batch_window.rs`.
    async fn wait_for_callers(&self, writes: u32, callers: usize, took: Duration) {
        let window = &self.batch_window;
        let Some(length) = window.length(writes, callers, took, random::fraction()) else { return };
        let until = Instant::now() + length;
        let Some(filled) = self.pending.lock().wait_for(callers, until) else { return };
        window.record(match timeout(length, filled).await {
            Ok(_) if Instant::now() < until => WindowEnd::Filled,
            Ok(_) => WindowEnd::Late,
            Err(_) => WindowEnd::TimedOut,
        });
    }

    /// Lets other clients write first if it is their turn: see `fairness.rs`.
    async fn yield_to_others(&self, context: &Context, memory: &mut WriterMemory<M>) {
        let Yield { rest, reads, pause } =
            memory.fairness.before_write(M::BACKS_OFF, BootInstant::now(), random::fraction());
        if !rest.is_zero() {
            sleep(rest).await;
        }
        let Ok(session) = context.connected_now() else { return };
        let before = memory.node.as_ref().and_then(Node::version);
        for _ in 0..reads {
            self.read_again(&session, memory).await;
            let now = memory.node.as_ref().and_then(Node::version);
            memory.fairness.note_change(now != before);
        }
        // Recompute the pause, because the reads may have revealed another request for a turn.
        let pause = if M::BACKS_OFF { memory.fairness.pause_before_write(BootInstant::now()) } else { pause };
        self.wait_and_read(&session, memory, pause).await;
    }

    /// Sleeps for `wait` and reads the node. Repeats that for as long as the read shows that another client has asked for a pause.
    async fn wait_and_read(&self, session: &Session, memory: &mut WriterMemory<M>, mut wait: Duration) {
        while !wait.is_zero() {
            sleep(wait).await;
            self.read_again(session, memory).await;
            wait = memory.fairness.pause_before_write(BootInstant::now());
        }
    }

    /// Reads the node if there is a connection.
    async fn read_again(&self, session: &Session, memory: &mut WriterMemory<M>) {
        if let Some(link) = session.linked_now()
            && let Ok(Ok(node)) = self.read_stale_node(&link).await
        {
            memory.cache_node(node);
        }
    }

    /// Prepares the retry of a refused write. If this client has been refused too often, it asks the other clients to pause and
    /// reads the node again (step 7 of `fairness.rs`). Otherwise it backs off, if its model uses back-off (step 6).
    async fn prepare_retry(&self, session: &Session, memory: &mut WriterMemory<M>) {
        let version = memory.node.as_ref().and_then(Node::version).filter(|_| self.is_deduped);
        let Some(ask) = version.and_then(|version| memory.fairness.turn_request(version, BootInstant::now()))
        else {
            if M::BACKS_OFF {
                let wait = memory.fairness.wait_after_refusal(BootInstant::now(), random::fraction());
                self.wait_and_read(session, memory, wait).await;
            }
            return;
        };
        let Some(link) = session.linked_now() else { return };
        let entry = Box::pin(request_turn_and_read(&link, &self.path, ask)).await;
        memory.node = None;
        if let Ok(Ok(node)) = self.decode_node(entry) {
            memory.cache_node(node);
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
                memory.dedupe = Some(DedupeRecord { path, version: None });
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
            let now = match context.server_time(&session) {
                None if M::TIMED => {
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
                        self.prepare_retry(&session, memory).await;
                    }
                }
            }
        }
    }

    /// Adds the marker child if the node may be a container (step 7). Returns whether the node can be written now.
    async fn ensure_marker(&self, session: &Arc<Session>, node: &Node<M>) -> Result<bool> {
        if !node.may_be_container() {
            return Ok(true);
        }
        let Ok(link) = session.link().await else { return Ok(false) };
        if !link.may_have_containers() {
            return Ok(true);
        }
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
        let (outcome, read_after) = if memory.fairness.may_be_refused() {
            let (outcome, entry) = join(link.multi(&writes), link.get(self.path.as_str())).await;
            (outcome, Some(entry))
        } else {
            (link.multi_grouped(&writes).await, None)
        };
        match outcome {
            Ok(written) => {
                memory.fairness.write_applied(sent, BootInstant::now());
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
