//! The node that stores a job's [`Control`] state. Operators write it without holding the job's mutex.
//!
//! A run must not start if the job was paused after its client read the control node. But that node usually does not exist, and
//! ZooKeeper cannot make a transaction conditional on a node's absence. So every change of the control node also writes the
//! history node, whose version then guards both. Every start of a run writes the history anyway, and earlier releases ignore its
//! version.
//!
//! 1. Read the history, and then the control.
//! 2. Write both in one transaction, on the condition of their versions. An empty control is deleted.
//! 3. If that is refused, or its reply is lost, go to 1.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use futures_util::future::{join, join4};

use super::control::Control;
use super::history::History;
use super::nodes::{Nodes, none_if_missing};
use super::record::Record;
use crate::error::Result;
use crate::session::{BatchedLink, Entry, Fault, NodeMode, Refusal, Write};

/// The control state as last read or written, with the node versions that the next write is conditional on. A version is `None`
/// if its node is missing.
#[derive(Clone, Debug)]
pub(super) struct ControlNode {
    pub(super) control: Control,
    version: Option<i32>,
    pub(super) history_version: Option<i32>,
    /// `false` once the server has refused to delete the control node. Running a job must work without the delete permission, so
    /// an empty control state is then written instead.
    may_delete: bool,
}

/// A new control state, with the encoded data for the control and history nodes (step 2).
pub(super) struct ControlChange {
    next: Control,
    data: Vec<u8>,
    history: Vec<u8>,
}

/// The job's state as [`update`] has read it, from which the caller computes the new control state.
pub(super) struct ObservedJob {
    pub(super) control: Control,
    /// `false` if none of a job's nodes exists.
    pub(super) is_job: bool,
    pub(super) has_run: bool,
    /// `true` if the reply to an earlier write of this change was lost, and a run has started since that write was sent.
    pub(super) has_started_since_lost_reply: bool,
}

impl ControlChange {
    pub(super) fn new(next: Control, history: Vec<u8>) -> ControlChange {
        ControlChange { data: next.encode(), next, history }
    }
}

impl ControlNode {
    pub(super) fn new(control: Control, entry: Option<&Entry>, history: Option<&Entry>) -> ControlNode {
        let [version, history_version] = [entry, history].map(|entry| entry.map(|entry| entry.version));
        ControlNode { control, version, history_version, may_delete: true }
    }

    /// Returns the conditional writes of the history and control nodes that apply `change` (step 2).
    pub(super) fn writes<'a>(&self, nodes: &'a Nodes, change: &'a ControlChange) -> Vec<Write<'a>> {
        let put = |path, data, version| match version {
            Some(_) => Write::Set { path, data, version },
            None => Write::Create { path, data, mode: NodeMode::Persistent },
        };
        let mut writes = vec![put(nodes.history.as_str(), &change.history[..], self.history_version)];
        if self.deletes(change) {
            writes.push(Write::Delete { path: nodes.control.as_str(), version: self.version });
        } else if change.next != self.control {
            writes.push(put(nodes.control.as_str(), &change.data[..], self.version));
        }
        writes
    }

    /// Notes that the transaction was applied.
    pub(super) fn note_written(&mut self, change: &ControlChange) {
        let next = |version: Option<i32>| Some(version.map_or(0, |version| version.wrapping_add(1)));
        if self.deletes(change) {
            self.version = None;
        } else if change.next != self.control {
            self.version = next(self.version);
        }
        self.history_version = next(self.history_version);
        self.control.clone_from(&change.next);
    }

    /// Handles a refusal that is not a version conflict. If the transaction included a delete, which an ACL may forbid, disables
    /// the delete and returns `true` so that the caller retries.
    pub(super) fn note_refused(&mut self, change: &ControlChange) -> bool {
        self.deletes(change) && std::mem::take(&mut self.may_delete)
    }

    fn deletes(&self, change: &ControlChange) -> bool {
        self.may_delete && self.version.is_some() && change.next.is_empty()
    }
}

/// Returns whether a write was refused because a node has changed since it was read.
pub(super) fn is_conflict(refusal: &Refusal) -> bool {
    matches!(refusal, Refusal::BadVersion | Refusal::NodeExists | Refusal::NoNode)
}

/// Changes the control without the mutex. Sets `is_sent` before it sends a write.
///
/// # Errors
/// Those of `change`; `BAD_DATA`, `NOT_AUTHORIZED`, `QUOTA`, `CLOSED`.
pub(super) async fn update(
    nodes: &Nodes,
    is_sent: &AtomicBool,
    change: impl Fn(ObservedJob) -> Result<Control>,
) -> Result<()> {
    let (mut run_at_lost_reply, mut may_delete) = (None, true);
    loop {
        let [history, entry, record, adoptions] = nodes.request("reading", |link| read(nodes, link)).await?;
        let control = nodes.decode_control(entry.as_ref())?;
        let run = nodes.decode(record.as_ref())?.map(|Record { began, .. }| began);
        let next = change(ObservedJob {
            control: control.clone(),
            is_job: run.is_some() || history.is_some() || entry.is_some() || adoptions.is_some(),
            has_run: run.is_some(),
            has_started_since_lost_reply: run_at_lost_reply.is_some_and(|before| before != run),
        })?;
        if next == control {
            return Ok(());
        }
        let mut node =
            ControlNode { may_delete, ..ControlNode::new(control, entry.as_ref(), history.as_ref()) };
        let change =
            ControlChange::new(next, history.map_or_else(|| History::default().encode(), |it| it.data));
        let mut writes = node.writes(nodes, &change);
        if node.history_version.is_none() && node.deletes(&change) {
            // The history node is created here only to detect conflicts. Delete it again, so that a forgotten job leaves no nodes
            // behind.
            writes.push(Write::Delete { path: nodes.history.as_str(), version: None });
        }
        let writes = &writes;
        let write = |link: Arc<BatchedLink>| async move {
            is_sent.store(true, Ordering::Relaxed);
            Ok(link.multi(writes).await.map_err(|fault| fault.fault))
        };
        match nodes.request("controlling", write).await? {
            Ok(_) => return Ok(()),
            Err(Fault::Unknown) => drop(run_at_lost_reply.get_or_insert(run)),
            Err(Fault::Gone) => {}
            Err(Fault::Refused(refusal)) if is_conflict(&refusal) => {}
            Err(Fault::Refused(_)) if node.note_refused(&change) => may_delete = false,
            Err(fault) => return Err(fault.into_error(&format!("writing {}", nodes.control.as_str()))),
        }
    }
}

/// Reads the job's four nodes after a quorum sync (step 1). The record is read after the control node, so that if a run has
/// consumed a trigger, the record shows that run.
async fn read(nodes: &Nodes, link: Arc<BatchedLink>) -> Result<[Option<Entry>; 4], Fault> {
    let [history, control, record, adoptions] =
        [&nodes.history, &nodes.control, &nodes.record, &nodes.adoptions].map(|node| link.get(node.as_str()));
    let quorum_sync = link.send_quorum_sync().await.answer();
    let (quorum_synced, (history, control, record, adoptions)) =
        join(quorum_sync, join4(history, control, record, adoptions)).await;
    quorum_synced?;
    Ok([
        none_if_missing(history)?,
        none_if_missing(control)?,
        none_if_missing(record)?,
        none_if_missing(adoptions)?,
    ])
}
