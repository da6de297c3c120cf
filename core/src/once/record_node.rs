//! The node of a job's record, which only the holder of the job's mutex writes.
//!
//! 1. Each write is a transaction with a check of the mutex's node, on the condition of the record's version.
//! 2. If the reply is lost, the same write is made again. It is refused if the lost one was applied: then the node holds its data.
//! 3. If the mutex is lost, the record shows whether the write was applied before.
//! 4. If the record is missing, the job was forgotten. A run that is under way counts nevertheless, so its record is created again.

use std::sync::Arc;

use crate::context::Context;
use crate::error::{Error, ErrorCode, Result};
use crate::locks::Guard;
use crate::locks::held::hold::Hold;
use crate::op::Retry;
use crate::path::ZnodePath;
use crate::session::{Entry, Fault, NodeMode, Refusal, Tenant, Write, Written};

use super::record::Record;

/// The node of a job's record, in the hands of the holder of the job's mutex.
#[derive(Debug)]
pub(super) struct RecordNode {
    context: Arc<Context>,
    /// The hold on the mutex.
    lock: Arc<Hold>,
    path: String,
    /// The version of the node, or `None` if it is missing.
    version: Option<i32>,
}

impl RecordNode {
    pub(super) const NAME: &str = "record";

    /// Reads the record of the job at `job`, without its mutex.
    pub(super) async fn read(context: &Context, job: &ZnodePath) -> Result<Option<Record>> {
        let path = job.child(RecordNode::NAME);
        match entry(context, &path).await? {
            Some(entry) => Record::decode(&path, &entry.data),
            None => Ok(None),
        }
    }

    /// Returns the node of the job at `job`, and its data.
    pub(super) async fn open(
        context: &Arc<Context>,
        job: &ZnodePath,
        guard: &Guard,
    ) -> Result<(RecordNode, Option<Vec<u8>>)> {
        let path = job.child(RecordNode::NAME);
        let lock = guard.holds().first().ok_or_else(Error::forked)?.clone();
        let entry = entry(context, &path).await?;
        let (version, data) = entry.map(|entry| (entry.version, entry.data)).unzip();
        Ok((RecordNode { context: context.clone(), lock, path, version }, data))
    }

    pub(super) fn context(&self) -> &Arc<Context> {
        &self.context
    }

    pub(super) fn path(&self) -> &str {
        &self.path
    }

    /// Writes the record of a run that is under way or has succeeded.
    ///
    /// # Errors
    /// Those of [`write`](RecordNode::write).
    pub(super) async fn write_run(&mut self, run: &Record) -> Result<()> {
        while self.write(run.encode()).await?.is_none() {}
        Ok(())
    }

    /// Writes the record. Returns the time of the write on the leader's clock, or `None` if the job was forgotten since the record was
    /// read or written: then there is no record, and the next write creates it.
    ///
    /// # Errors
    /// `LOCK_LOST` if the mutex is lost, and nothing was written; `NOT_AUTHORIZED`, `QUOTA`.
    pub(super) async fn write(&mut self, data: Vec<u8>) -> Result<Option<i64>> {
        const LOCK: usize = 0;
        let (session, lock) = (self.lock.held_node().session().clone(), self.lock.held_node().node().clone());
        let mut is_lost = false;
        // After a reported loss the mutex's node may exist for a moment, so nothing is sent then.
        while let Ok(link) = session.link().await
            && self.lock.check_state().is_ok()
        {
            let (path, version) = (&self.path, self.version.unwrap_or(0));
            let check = Write::Check { path: &lock };
            let create = Write::Create { path, data: b"", mode: NodeMode::Persistent };
            let set = Write::Set { path, data: &data, version: Some(version) };
            let writes = if self.version.is_some() { vec![check, set] } else { vec![check, create, set] };
            let fault = match link.multi(&writes).await {
                Ok(written) => return self.written(&written).map(Some),
                Err(fault) => fault,
            };
            match (fault.refusal(), fault.fault.clone()) {
                (_, Fault::Unknown) => {
                    is_lost = true;
                    session.wait_reconnect(&link).await;
                }
                (Some((Refusal::NoNode, LOCK)), _) | (_, Fault::Gone) => break,
                // The write whose reply was lost has been applied, or another program writes the node.
                (Some((Refusal::BadVersion | Refusal::NodeExists | Refusal::NoNode, _)), _) => break,
                (_, fault) => return Err(fault.into_error(&format!("writing {}", self.path))),
            }
        }
        // Step 3, and the second half of step 2.
        match entry(&self.context, &self.path).await? {
            Some(entry) if is_lost && entry.data == data && Some(entry.version) != self.version => {
                self.version = Some(entry.version);
                Ok(Some(entry.mtime))
            }
            // Step 4. If the mutex is lost too, the next write finds out.
            None if self.version.take().is_some() => Ok(None),
            _ => Err(Error::new(
                ErrorCode::LockLost,
                format!("{} was not written: lock {lock} is gone", self.path),
            )),
        }
    }

    fn written(&mut self, written: &[Written]) -> Result<i64> {
        let set = written.iter().find_map(|written| match written {
            Written::Set { version, mtime, .. } => Some((*version, *mtime)),
            Written::Created { .. } | Written::Other => None,
        });
        let (version, mtime) =
            set.ok_or_else(|| Error::internal("a transaction has no result for its write"))?;
        self.version = Some(version);
        Ok(mtime)
    }
}

/// Reads a node as of some time after all that this client sent over earlier connections has taken effect or never will.
async fn entry(context: &Context, path: &str) -> Result<Option<Entry>> {
    loop {
        let session = context.session(Retry::UntilDone).await?;
        let Ok(link) = session.link().await else { continue };
        match link.get_fenced(path).await {
            Ok(entry) => return Ok(Some(entry)),
            Err(Fault::Refused(Refusal::NoNode)) => return Ok(None),
            Err(Fault::Unknown) => session.wait_reconnect(&link).await,
            Err(Fault::Gone) => {}
            Err(fault) => return Err(fault.into_error(&format!("reading {path}"))),
        }
    }
}
