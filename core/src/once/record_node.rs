//! The node of a job's record, which only the holder of the job's mutex writes.
//!
//! 1. Each write is a transaction with a check of the mutex's node, on the condition of the record's version. It may write the
//!    history too, the control (`control_node.rs`), and the last success.
//! 2. If the reply is lost, the same write is made again. It is refused if the lost one was applied: then the node holds its data.
//! 3. If the mutex is lost after a lost reply, the record shows whether the write was applied before.
//! 4. If the record is missing, the job was forgotten. A run that is under way counts nevertheless, so its record is created again.

use std::sync::Arc;

use super::control::Control;
use super::control_node::{ControlChange, ControlNode, is_conflict};
use super::ending::{End, Outcome, Start};
use super::history::History;
use super::last_success::LastSuccess;
use super::nodes::{Nodes, StoredJob, first_set};
use super::record::Record;
use crate::error::{Error, ErrorCode, Result};
use crate::locks::Guard;
use crate::locks::held::hold::Hold;
use crate::session::{BatchedLink, Fault, NodeMode, Refusal, TrackedNode, Write};

/// A handle through which the holder of the job's mutex writes the job's record.
#[derive(Debug)]
pub(super) struct RecordNode {
    pub(super) nodes: Nodes,
    /// The hold on the mutex.
    pub(super) lock: Arc<Hold>,
    /// The version of the node, or `None` if it is missing.
    version: Option<i32>,
    control_node: ControlNode,
    /// `true` until the first write, if the record was found missing before the mutex was acquired (`new_key.rs`).
    pub(super) may_be_outdated: bool,
    /// The content of the node of the last success, or `None` if it is missing.
    stored_success: Option<LastSuccess>,
    /// What the next write is to store there, if it differs.
    success: Option<LastSuccess>,
}

/// What is written together with the record.
#[derive(Clone, Copy)]
enum ExtraWrites<'a> {
    Nothing,
    /// The history, written unconditionally.
    History(&'a [u8]),
    /// The history and the control node, on condition that neither has changed since it was read.
    Control(&'a ControlChange),
}

impl RecordNode {
    /// Creates the handle from the state in `stored`, which must have been read while `guard` was held.
    pub(super) fn new(nodes: Nodes, guard: &Guard, stored: &StoredJob) -> Result<RecordNode> {
        let lock = guard.hold()?.clone();
        let (version, control_node) = (stored.version, stored.control_node.clone());
        Ok(RecordNode {
            nodes,
            lock,
            version,
            control_node,
            may_be_outdated: false,
            stored_success: stored.success,
            success: None,
        })
    }

    /// Makes the next write also store this as the last success.
    pub(super) fn set_last_success(&mut self, success: Option<LastSuccess>) {
        self.success = success.filter(|success| self.stored_success != Some(*success));
    }

    /// Stores that the run has succeeded, with the history.
    ///
    /// # Errors
    /// Those of [`write`](RecordNode::write).
    pub(super) async fn write_success(&mut self, start: &Start, history: &History) -> Result<()> {
        self.set_last_success(start.is_timed().then(|| LastSuccess::of(&start.record)));
        let record = loop {
            let Outcome { record, control } = start.outcome(End::Success, &self.control_node.control);
            // Leave the control state alone if the run has no part in it. Otherwise a planned stop may have changed it, which only
            // a conditional write detects.
            if control == self.control_node.control && !start.may_give_back() {
                break record;
            }
            if self.try_write(record.as_ref(), history, control).await? {
                return Ok(());
            }
            self.control_node = self.nodes.control_for_holder().await?;
        };
        let history = history.encode();
        while self.transact(record.as_ref(), ExtraWrites::History(&history)).await?.is_none() {}
        Ok(())
    }

    /// Undoes the start of a run. Does nothing if the job has been forgotten since.
    ///
    /// # Errors
    /// Those of [`write`](RecordNode::write).
    pub(super) async fn restore(&mut self, start: &Start) -> Result<()> {
        while self.version.is_some() {
            let Outcome { record, control } = start.outcome(End::Withdrawal, &self.control_node.control);
            if control == self.control_node.control {
                return self.write(record.as_ref()).await.map(drop);
            }
            if self.try_write(record.as_ref(), &start.history, control).await? {
                break;
            }
            self.control_node = self.nodes.control_for_holder().await?;
        }
        Ok(())
    }

    /// Writes the record, the history and the control. Returns `false` instead if an operator has changed the control or forgotten
    /// the job since they were read or written.
    ///
    /// # Errors
    /// Those of [`write`](RecordNode::write).
    pub(super) async fn try_write(
        &mut self,
        record: Option<&Record>,
        history: &History,
        control: Control,
    ) -> Result<bool> {
        let change = ControlChange::new(control, history.encode());
        let is_written = self.transact(record, ExtraWrites::Control(&change)).await?.is_some();
        if is_written {
            self.control_node.note_written(&change);
        }
        Ok(is_written)
    }

    /// Writes the record, or empties it. Returns the time of the write on the leader's clock, or `None` if the job was forgotten since
    /// the record was read or written: then there is no record, and the next write creates it.
    ///
    /// # Errors
    /// `LOCK_LOST` if the mutex is lost, and nothing was written; `NOT_AUTHORIZED`, `QUOTA`.
    pub(super) async fn write(&mut self, record: Option<&Record>) -> Result<Option<i64>> {
        self.transact(record, ExtraWrites::Nothing).await
    }

    async fn transact(&mut self, record: Option<&Record>, beside: ExtraWrites<'_>) -> Result<Option<i64>> {
        const LOCK: usize = 0;
        let data = record.map_or_else(Vec::new, Record::encode);
        let held_node = self.lock.held_node().clone();
        let path = self.nodes.record.clone();
        let lost = || {
            let message = format!("{} was not written: lock {} is lost", path.as_str(), held_node.node());
            Error::new(ErrorCode::LockLost, message)
        };
        let (mut is_reply_lost, may_be_outdated) = (false, std::mem::take(&mut self.may_be_outdated));
        loop {
            let Some(link) = self.link().await else {
                if is_reply_lost { break } else { return Err(lost()) }
            };
            let mut writes = self.writes(&data);
            let first_beside = writes.len();
            writes.extend(self.extra_writes(beside));
            let (success, success_member) = (self.success.map(LastSuccess::encode), writes.len());
            writes.extend(success.as_deref().map(|data| self.success_write(data)));
            let fault = match link.multi(&writes).await {
                Ok(written) => {
                    let no_result = || Error::internal("a transaction has no result for its write");
                    let (version, mtime) = first_set(&written).ok_or_else(no_result)?;
                    self.version = Some(version);
                    self.stored_success = self.success.take().or(self.stored_success);
                    return Ok(Some(mtime));
                }
                Err(fault) => fault,
            };
            match (fault.refusal(), fault.fault.clone()) {
                (_, Fault::Unknown) => {
                    is_reply_lost = true;
                    held_node.session().wait_reconnect(&link).await;
                }
                (Some((Refusal::NoNode, LOCK)), _) | (_, Fault::Gone) if !is_reply_lost => return Err(lost()),
                (Some((refusal, member)), _) if member == success_member => match refusal {
                    Refusal::NoNode if self.stored_success.is_some() => self.stored_success = None,
                    Refusal::NodeExists => self.stored_success = self.success,
                    // Don't fail the job for an ACL or a quota. The time is then not known to the next run.
                    _ => self.success = None,
                },
                (Some((refusal, member)), _) if member >= first_beside => match beside {
                    ExtraWrites::Control(_) if is_conflict(refusal) => return Ok(None),
                    ExtraWrites::Control(change) if self.control_node.note_refused(change) => {}
                    ExtraWrites::History(_) if is_conflict(refusal) => {
                        self.control_node.history_version = (*refusal == Refusal::NodeExists).then_some(0);
                    }
                    _ => return Err(fault.fault.into_error(&format!("writing {}", path.as_str()))),
                },
                // Read the record to tell the possible causes apart: a write whose response was lost was applied, the job was
                // forgotten, or another program has written the node.
                (Some((Refusal::BadVersion | Refusal::NodeExists | Refusal::NoNode, _)), _)
                | (_, Fault::Gone) => break,
                (_, fault) => return Err(fault.into_error(&format!("writing {}", path.as_str()))),
            }
        }
        // If the node has this write's data under a new version, the write whose response was lost was applied (steps 2 and 3).
        match self.nodes.entry().await? {
            Some(entry) if is_reply_lost && entry.data == data && Some(entry.version) != self.version => {
                self.version = Some(entry.version);
                Ok(Some(entry.mtime))
            }
            // The record was deleted, so the job was forgotten (step 4). If the mutex is lost as well, the next write reports
            // that.
            None if self.version.take().is_some() => Ok(None),
            // Another client has run the job since it was read.
            Some(_) if may_be_outdated => Ok(None),
            _ => Err(lost()),
        }
    }

    /// Waits for a connection. Returns `None` as soon as the mutex is lost, because its node may still exist for a moment and the
    /// server would accept the write.
    async fn link(&self) -> Option<Arc<BatchedLink>> {
        let held_node = self.lock.held_node();
        tokio::select! {
            biased;
            link = held_node.session().link() => link.ok().filter(|_| self.lock.check_writable().is_ok()),
            _ = held_node.ended() => None,
        }
    }

    /// Returns the operations that check the mutex's node and write the record, creating it if it is missing (step 1).
    fn writes<'a>(&'a self, record: &'a [u8]) -> Vec<Write<'a>> {
        let (path, mode) = (self.nodes.record.as_str(), NodeMode::Persistent);
        let mut writes = vec![Write::Check { path: self.lock.held_node().node() }];
        writes.extend(self.version.is_none().then_some(Write::Create { path, data: b"", mode }));
        writes.push(Write::Set { path, data: record, version: Some(self.version.unwrap_or(0)) });
        writes
    }

    fn success_write<'a>(&'a self, data: &'a [u8]) -> Write<'a> {
        let path = self.nodes.success.as_str();
        match self.stored_success {
            Some(_) => Write::Set { path, data, version: None },
            None => Write::Create { path, data, mode: NodeMode::Persistent },
        }
    }

    fn extra_writes<'a>(&'a self, beside: ExtraWrites<'a>) -> Vec<Write<'a>> {
        let path = self.nodes.history.as_str();
        match (beside, self.control_node.history_version) {
            (ExtraWrites::Nothing, _) => Vec::new(),
            (ExtraWrites::History(data), Some(_)) => vec![Write::Set { path, data, version: None }],
            (ExtraWrites::History(data), None) => {
                vec![Write::Create { path, data, mode: NodeMode::Persistent }]
            }
            (ExtraWrites::Control(change), _) => self.control_node.writes(&self.nodes, change),
        }
    }
}
