//! The node of a job's record, which only the holder of the job's mutex writes.
//!
//! 1. Each write is a transaction with a check of the mutex's node, on the condition of the record's version. It may write the
//!    history too.
//! 2. If the reply is lost, the same write is made again. It is refused if the lost one was applied: then the node holds its data.
//! 3. If the mutex is lost after a lost reply, the record shows whether the write was applied before.
//! 4. If the record is missing, the job was forgotten. A run that is under way counts nevertheless, so its record is created again.

use std::sync::Arc;

use super::history::History;
use super::nodes::{Nodes, Stored, first_set};
use super::record::Record;
use crate::error::{Error, ErrorCode, Result};
use crate::locks::Guard;
use crate::locks::held::hold::Hold;
use crate::session::{BatchedLink, Fault, NodeMode, Refusal, TrackedNode, Write};

/// The node of a job's record, in the hands of the holder of the job's mutex.
#[derive(Debug)]
pub(super) struct RecordNode {
    pub(super) nodes: Nodes,
    /// The hold on the mutex.
    pub(super) lock: Arc<Hold>,
    /// The version of the node, or `None` if it is missing.
    version: Option<i32>,
    /// `true` if the history's node exists, as far as is known.
    has_history: bool,
}

impl RecordNode {
    /// Returns the node that was read as `stored` while the guard was held.
    pub(super) fn new(nodes: Nodes, guard: &Guard, stored: &Stored) -> Result<RecordNode> {
        let lock = guard.hold()?.clone();
        Ok(RecordNode { nodes, lock, version: stored.version, has_history: stored.has_history })
    }

    /// Writes the record of a run that is under way or has succeeded, and the history.
    ///
    /// # Errors
    /// Those of [`write`](RecordNode::write).
    pub(super) async fn write_run(&mut self, run: &Record, history: &History) -> Result<()> {
        while self.write(Some(run), Some(history)).await?.is_none() {}
        Ok(())
    }

    /// Writes the record, or empties it, and the history if one is given. Returns the time of the write on the leader's clock, or
    /// `None` if the job was forgotten since the record was read or written: then there is no record, and the next write creates it.
    ///
    /// # Errors
    /// `LOCK_LOST` if the mutex is lost, and nothing was written; `NOT_AUTHORIZED`, `QUOTA`.
    pub(super) async fn write(
        &mut self,
        record: Option<&Record>,
        history: Option<&History>,
    ) -> Result<Option<i64>> {
        const LOCK: usize = 0;
        let (data, history) = (record.map_or_else(Vec::new, Record::encode), history.map(History::encode));
        let held_node = self.lock.held_node().clone();
        let path = self.nodes.record.clone();
        let lost = || {
            let message = format!("{} was not written: lock {} is lost", path.as_str(), held_node.node());
            Error::new(ErrorCode::LockLost, message)
        };
        let mut is_reply_lost = false;
        loop {
            let Some(link) = self.link().await else {
                if is_reply_lost { break } else { return Err(lost()) }
            };
            let writes = self.writes(&data, history.as_deref());
            let of_history = history.is_some().then(|| writes.len() - 1);
            let fault = match link.multi(&writes).await {
                Ok(written) => {
                    let no_result = || Error::internal("a transaction has no result for its write");
                    let (version, mtime) = first_set(&written).ok_or_else(no_result)?;
                    self.version = Some(version);
                    self.has_history |= history.is_some();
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
                (Some((refusal @ (Refusal::NoNode | Refusal::NodeExists), member)), _)
                    if Some(member) == of_history && self.has_history == (*refusal == Refusal::NoNode) =>
                {
                    self.has_history = !self.has_history;
                }
                // The write whose reply was lost has been applied, the job was forgotten, or another program writes the node.
                (Some((Refusal::BadVersion | Refusal::NodeExists | Refusal::NoNode, _)), _)
                | (_, Fault::Gone) => break,
                (_, fault) => return Err(fault.into_error(&format!("writing {}", path.as_str()))),
            }
        }
        // Step 3, and the second half of step 2.
        match self.nodes.entry().await? {
            Some(entry) if is_reply_lost && entry.data == data && Some(entry.version) != self.version => {
                self.version = Some(entry.version);
                Ok(Some(entry.mtime))
            }
            // Step 4. If the mutex is lost too, the next write finds out.
            None if self.version.take().is_some() => Ok(None),
            _ => Err(lost()),
        }
    }

    /// Waits for a connection. Returns `None` as soon as the mutex is lost: its node may exist for a moment, so nothing may be sent.
    async fn link(&self) -> Option<Arc<BatchedLink>> {
        let held_node = self.lock.held_node();
        tokio::select! {
            biased;
            link = held_node.session().link() => link.ok().filter(|_| self.lock.check_writable().is_ok()),
            _ = held_node.ended() => None,
        }
    }

    /// Returns the transaction of step 1.
    fn writes<'a>(&'a self, record: &'a [u8], history: Option<&'a [u8]>) -> Vec<Write<'a>> {
        let (path, mode) = (self.nodes.record.as_str(), NodeMode::Persistent);
        let mut writes = vec![Write::Check { path: self.lock.held_node().node() }];
        writes.extend(self.version.is_none().then_some(Write::Create { path, data: b"", mode }));
        writes.push(Write::Set { path, data: record, version: Some(self.version.unwrap_or(0)) });
        let path = self.nodes.history.as_str();
        writes.extend(history.map(|data| match self.has_history {
            true => Write::Set { path, data, version: None },
            false => Write::Create { path, data, mode },
        }));
        writes
    }
}
