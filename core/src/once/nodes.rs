//! The nodes of a job, and the requests that need no mutex. Each is repeated until it is answered.

use std::future::Future;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use futures_util::future::{join, join3};
use tokio::time::sleep;

use super::adoptions::Adoptions;
use super::history::History;
use super::record::Record;
use crate::context::Context;
use crate::error::Result;
use crate::op::Retry;
use crate::path::{SWEEP_PIN, ZnodePath};
use crate::session::{BatchedLink, Entry, Fault, NodeMode, Refusal, Write, Written, time_probe};

/// The name of the mutex's directory.
pub(crate) const LOCK: &str = "lock";

/// The name of the record's node.
pub(crate) const RECORD: &str = "record";

/// The name of the history's node.
pub(crate) const HISTORY: &str = "record.history";

/// The name of the node of the [`Adoptions`].
pub(crate) const ADOPTIONS: &str = "record.schedules";

/// The pause before a record that a sweep has pinned is deleted again.
const PINNED_PAUSE: Duration = Duration::from_millis(50);

/// The nodes below the directory of a job.
#[derive(Clone, Debug)]
pub(super) struct Nodes {
    pub(super) context: Arc<Context>,
    pub(super) lock: ZnodePath,
    pub(super) record: ZnodePath,
    pub(super) history: ZnodePath,
    adoptions: ZnodePath,
}

/// The record and the history of a job.
#[derive(Debug)]
pub(super) struct Stored {
    pub(super) record: Option<Record>,
    pub(super) history: History,
    /// The version of the record's node, or `None` if it is missing.
    pub(super) version: Option<i32>,
    /// `true` if the history's node exists.
    pub(super) has_history: bool,
}

impl Nodes {
    pub(super) fn new(context: Arc<Context>, job: &ZnodePath) -> Nodes {
        Nodes {
            context,
            lock: job.join(LOCK),
            record: job.join(RECORD),
            history: job.join(HISTORY),
            adoptions: job.join(ADOPTIONS),
        }
    }

    /// Reads the record's node as of some time after all that this client sent over earlier connections has taken effect or never will.
    pub(super) async fn entry(&self) -> Result<Option<Entry>> {
        self.request(
            "reading",
            |link| async move { found(link.get_quorum_synced(self.record.as_str()).await) },
        )
        .await
    }

    /// Reads the record in one round trip. With `is_timed` it returns the leader's time too, if there is a record and the client may
    /// write below it.
    pub(super) async fn record(&self, is_timed: bool) -> Result<(Option<Record>, Option<i64>)> {
        let path = self.record.as_str();
        // The probe is committed like a quorum sync, also if it finds no node.
        let timed = |link: Arc<BatchedLink>| async move {
            let (now, entry) = join(time_below(&link, path), link.get(path)).await;
            Ok((found(entry)?, now?))
        };
        let (entry, now) =
            if is_timed { self.request("reading", timed).await? } else { (self.entry().await?, None) };
        Ok((self.decode(entry.as_ref())?, now))
    }

    /// Reads the record and the history in one round trip.
    pub(super) async fn stored(&self) -> Result<Stored> {
        let read = |link: Arc<BatchedLink>| async move {
            let quorum_sync = link.send_quorum_sync().await.answer();
            let (quorum_synced, record, history) =
                join3(quorum_sync, link.get(self.record.as_str()), link.get(self.history.as_str())).await;
            quorum_synced?;
            Ok((found(record)?, found(history)?))
        };
        let (entry, history) = self.request("reading", read).await?;
        self.decode_stored(entry, history)
    }

    /// Like [`stored`](Nodes::stored) in one request, for the holder of the mutex. The server that granted it knows the writes of all
    /// earlier holders, so only a new link needs a quorum sync.
    pub(super) async fn stored_for_holder(&self) -> Result<Stored> {
        let read = |link: Arc<BatchedLink>| async move {
            let paths = [self.record.as_str(), self.history.as_str()];
            let (quorum_synced, entries) = join(link.quorum_sync_once(), link.get_all(&paths)).await;
            quorum_synced?;
            let [record, history] = entries?.try_into().map_err(|_| Fault::Unknown)?;
            Ok((found(record)?, found(history)?))
        };
        let (entry, history) = self.request("reading", read).await?;
        self.decode_stored(entry, history)
    }

    /// Like [`stored`](Nodes::stored), with the leader's time as for [`record`](Nodes::record).
    pub(super) async fn stored_and_time(&self) -> Result<(Stored, Option<i64>)> {
        let path = self.record.as_str();
        let read = |link: Arc<BatchedLink>| async move {
            let (now, record, history) =
                join3(time_below(&link, path), link.get(path), link.get(self.history.as_str())).await;
            Ok((now?, found(record)?, found(history)?))
        };
        let (now, entry, history) = self.request("reading", read).await?;
        Ok((self.decode_stored(entry, history)?, now))
    }

    /// Reads the adoptions that follow a run.
    pub(super) async fn adoptions(&self, last: Option<&Record>) -> Result<Adoptions> {
        let path = self.adoptions.as_str();
        let entry = self.request("reading", |link| async move { found(link.get(path).await) }).await?;
        Ok(entry
            .map(|entry| Adoptions::decode(path, &entry.data))
            .transpose()?
            .unwrap_or_default()
            .after(last))
    }

    /// Writes the adoptions if the node `holder` still has the mutex. Otherwise the next call does.
    pub(super) async fn write_adoptions(&self, adoptions: &Adoptions, holder: &str) -> Result<()> {
        let (path, data) = (self.adoptions.as_str(), &adoptions.encode());
        let write = |link: Arc<BatchedLink>| async move {
            let write = match found(link.get_quorum_synced(path).await)? {
                Some(_) => Write::Set { path, data, version: None },
                None => Write::Create { path, data, mode: NodeMode::Persistent },
            };
            found(link.multi(&[Write::Check { path: holder }, write]).await.map_err(|fault| fault.fault))
        };
        self.request("writing the schedule of", write).await.map(drop)
    }

    fn decode_stored(&self, entry: Option<Entry>, history: Option<Entry>) -> Result<Stored> {
        let (record, has_history) = (self.decode(entry.as_ref())?, history.is_some());
        let history = history.map(|entry| History::decode(self.history.as_str(), &entry.data)).transpose()?;
        let history = history.filter(|_| record.is_some()).unwrap_or_default();
        Ok(Stored { record, history, version: entry.map(|entry| entry.version), has_history })
    }

    /// Returns whether somebody holds the mutex.
    pub(super) async fn is_locked(&self) -> Result<bool> {
        let names =
            self.request("reading", |link| async move { found(link.children(self.lock.as_str()).await) });
        Ok(names.await?.is_some_and(|names| names.iter().any(|name| name != SWEEP_PIN)))
    }

    /// Returns the leader's time, from the record, or else from the highest node below which the client may write. The nearest one may be
    /// the placeholder of a deleted value, which a child would bring back.
    pub(super) async fn time(&self) -> Result<Option<i64>> {
        let nodes: Vec<_> = [self.record.as_str(), ""].into_iter().chain(self.record.ancestors()).collect();
        for node in nodes {
            let now = self.request("reading", |link| async move { time_below(&link, node).await }).await?;
            if now.is_some() {
                return Ok(now);
            }
        }
        Ok(None)
    }

    /// Deletes the adoptions, the history and the record. Sets `is_sent` before it sends a request.
    pub(super) async fn delete(&self, is_sent: &AtomicBool) -> Result<()> {
        let delete = |link: Arc<BatchedLink>| async move {
            is_sent.store(true, Ordering::Relaxed);
            let [adoptions, history, record] =
                [&self.adoptions, &self.history, &self.record].map(|node| link.delete(node.as_str()));
            let (adoptions, history, record) = join3(adoptions, history, record).await;
            found(adoptions)?;
            found(history)?;
            if let Err(Fault::Refused(Refusal::NotEmpty)) = record {
                let children = found(link.children(self.record.as_str()).await)?;
                if children.iter().flatten().all(|name| name == SWEEP_PIN) {
                    return Ok(false);
                }
            }
            found(record).map(|_| true)
        };
        while !self.request("deleting", delete).await? {
            sleep(PINNED_PAUSE).await;
        }
        Ok(())
    }

    fn decode(&self, entry: Option<&Entry>) -> Result<Option<Record>> {
        entry.map_or(Ok(None), |entry| Record::decode(self.record.as_str(), &entry.data))
    }

    async fn request<T, F>(&self, verb: &str, send: impl Fn(Arc<BatchedLink>) -> F) -> Result<T>
    where
        F: Future<Output = Result<T, Fault>>,
    {
        let action = || format!("{verb} {}", self.record.as_str());
        self.context.request(Retry::UntilDone, action, |attempt| send(attempt.link)).await
    }
}

/// Returns the leader's time, by a transaction that leaves nothing below `node`. Returns `None` if the server refuses it.
async fn time_below(link: &BatchedLink, node: &str) -> Result<Option<i64>, Fault> {
    match link.multi(&time_probe(&format!("{node}/_zkcoord-time"))).await.map_err(|fault| fault.fault) {
        Ok(written) => Ok(first_set(&written).map(|(_, mtime)| mtime)),
        Err(Fault::Refused(_)) => Ok(None),
        Err(fault) => Err(fault),
    }
}

/// Returns the version and the time of the first node that a transaction has set.
pub(super) fn first_set(written: &[Written]) -> Option<(i32, i64)> {
    written.iter().find_map(|written| match written {
        Written::Set { version, mtime, .. } => Some((*version, *mtime)),
        Written::Created { .. } | Written::Other => None,
    })
}

fn found<T>(answer: Result<T, Fault>) -> Result<Option<T>, Fault> {
    match answer {
        Err(Fault::Refused(Refusal::NoNode)) => Ok(None),
        answer => answer.map(Some),
    }
}
