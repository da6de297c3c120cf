//! Reads the base and all stripes.
//!
//! 1. Behind a quorum sync, one multi-read gets the names of the children, the base, and the stripes that the previous sum saw.
//!    If the names are the same, the result is an atomic snapshot of the counter. Otherwise it is repeated with the new names.
//! 2. If there are too many stripes for one request, or they keep changing, read the base and then the stripes in pages. If no
//!    stripe is missing, none had been merged into the base, so each add counts once. Reading the base first ensures that no
//!    stripe is older than a sum that was subtracted.
//! 3. If a stripe is missing, it has been merged: go to 1. To keep concurrent merges from starving the sum, skip abandoned
//!    stripes that were already read, since they cannot change, and read the most recently written first, since their clients may
//!    be about to close.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;

use futures_util::future::{OptionFuture, join};

use super::adder::Adder;
use crate::context::Context;
use crate::counters::counter::Encoding;
use crate::counters::stripes::{is_abandoned_stripe, is_stripe};
use crate::error::{Error, ErrorCode, Result};
use crate::format::{Format, Spelling};
use crate::ledger::{RECORD_RETENTION, page_size};
use crate::op::Retry;
use crate::session::parents::ParentsError;
use crate::session::{Entry, Fault, Found, Link, MAX_READS, QuorumSync, Read, Refusal};

/// How often the single-request read (step 1) is tried before falling back to reading in pages (step 2).
const MAX_ATTEMPTS: usize = 8;

/// A stripe of version 1 is a bare number of 8 bytes. Later versions have another length, and begin with this name and their version.
const FORMAT: Format = Format { name: "zks", version: 1, spelling: Spelling::Byte };

/// The base and the stripes of a counter, read so that no add is counted twice.
#[derive(Debug)]
pub(super) struct Snapshot {
    path: String,
    pub(super) base: Option<Part>,
    pub(super) stripes: Vec<Part>,
}

/// A node that holds a part of the sum.
#[derive(Debug)]
pub(super) struct Part {
    pub(super) name: String,
    pub(super) value: i64,
    pub(super) version: i32,
    pub(super) czxid: i64,
    pub(super) has_children: bool,
    /// The time of its last write by the server's clock: milliseconds since 1970.
    pub(super) mtime: i64,
}

impl Snapshot {
    /// Returns the sum.
    ///
    /// # Errors
    /// `OVERFLOW` if the sum is outside the 64-bit range.
    pub(super) fn total(&self) -> Result<i64> {
        let total: i128 = self.base.iter().chain(&self.stripes).map(|part| i128::from(part.value)).sum();
        i64::try_from(total).map_err(|_| {
            let message =
                format!("striped counter {}: the sum {total} is outside the 64-bit range", self.path);
            Error::new(ErrorCode::Overflow, message)
        })
    }
}

impl Adder {
    /// Reads the counter as it is now, with as many connections and sessions as necessary; with [`Retry::Never`] only with the
    /// current one.
    pub(super) async fn snapshot(&self, context: &Context, retry: Retry) -> Result<Snapshot> {
        loop {
            let session = context.session(retry).await?;
            let Ok(link) = session.link().await else { continue };
            match self.read_snapshot(&link).await {
                Ok(snapshot) => return Ok(snapshot),
                Err(ParentsError::Fault(Fault::Unknown)) if retry.is_never() => {
                    let message = "the connection was lost before the server answered";
                    return Err(Error::new(ErrorCode::ConnectionLost, message));
                }
                Err(trouble) => self.recover(&session, &link, trouble).await?,
            }
        }
    }

    /// Reads a snapshot over one link (steps 1 to 3).
    async fn read_snapshot(&self, link: &Arc<Link>) -> Result<Snapshot, ParentsError> {
        // Only the first read needs a quorum sync, because later reads are ordered after it.
        let mut quorum_sync = Some(link.send_quorum_sync().await);
        let (mut attempts, mut seen) = (0, BTreeMap::new());
        loop {
            let expected = self.stripes.lock().clone();
            let paths: Vec<_> = expected.iter().map(|name| self.path.child(name)).collect();
            let reads = [Read::Children(self.path()), Read::Data(self.path())];
            let reads: Vec<_> = reads.into_iter().chain(paths.iter().map(|path| Read::Data(path))).collect();
            let quorum_synced = OptionFuture::from(quorum_sync.take().map(QuorumSync::answer));
            let (quorum_synced, found) = join(quorum_synced, link.read_all(&reads)).await;
            quorum_synced.unwrap_or(Ok(())).map_err(ParentsError::Fault)?;
            let mut found = found.map_err(ParentsError::Fault)?.into_iter();
            let mut next = || found.next().unwrap_or(Err(Fault::Unknown));
            let names = match next().and_then(Found::children) {
                Ok(names) => stripes_among(names),
                Err(Fault::Refused(Refusal::NoNode)) => {
                    return Ok(Snapshot { path: self.path().to_owned(), base: None, stripes: Vec::new() });
                }
                Err(fault) => return Err(ParentsError::Fault(fault)),
            };
            let mut part = |name: &str| {
                let entry = next().and_then(Found::entry).map_err(ParentsError::Fault)?;
                Part::read(self.path(), name, &entry).map_err(ParentsError::Refused)
            };
            let base = Some(part("")?);
            let stripes = if names == *expected {
                Some(names.iter().map(|name| part(name)).collect::<Result<_, _>>()?)
            } else {
                attempts += 1;
                let fits = names.len() <= self.reads_per_request();
                *self.stripes.lock() = Arc::new(if fits { names.clone() } else { Vec::new() });
                match fits && attempts < MAX_ATTEMPTS {
                    true => None,
                    false => self.read_in_pages(link, &names, &mut seen).await?,
                }
            };
            if let Some(stripes) = stripes {
                return Ok(Snapshot { path: self.path().to_owned(), base, stripes });
            }
        }
    }

    /// Reads the stripes in pages (steps 2 and 3). `seen` caches the stripes that this sum has already read. Returns `None` if a
    /// stripe is missing, because it was merged meanwhile.
    async fn read_in_pages(
        &self,
        link: &Link,
        names: &[String],
        seen: &mut BTreeMap<String, Part>,
    ) -> Result<Option<Vec<Part>>, ParentsError> {
        // Don't read abandoned stripes again. Test for that at a time `RECORD_RETENTION / 2` ahead, to also cover the stripes that become old
        // enough for other clients to merge during this read.
        let youngest = seen.values().map(|part| part.mtime).max().unwrap_or(0);
        let soon = youngest.saturating_add(RECORD_RETENTION.as_millis() as i64 / 2);
        let may_change = |part: &Part| !is_abandoned_stripe(part.has_children, part.mtime, soon);
        let mut unread: Vec<_> = names.iter().filter(|name| seen.get(*name).is_none_or(may_change)).collect();
        unread.sort_by_cached_key(|name| Reverse(seen.get(*name).map_or(i64::MAX, |part| part.mtime)));
        let mut is_complete = true;
        for names in unread.chunks(self.reads_per_request()) {
            let paths: Vec<_> = names.iter().map(|name| self.path.child(name)).collect();
            let reads: Vec<_> = paths.iter().map(|path| Read::Data(path)).collect();
            for (name, found) in names.iter().zip(link.read_all(&reads).await.map_err(ParentsError::Fault)?) {
                match found.and_then(Found::entry) {
                    Ok(entry) => {
                        let part = Part::read(self.path(), name, &entry).map_err(ParentsError::Refused)?;
                        seen.insert(part.name.clone(), part);
                    }
                    Err(Fault::Refused(Refusal::NoNode)) => is_complete = false,
                    Err(fault) => return Err(ParentsError::Fault(fault)),
                }
            }
        }
        Ok(is_complete.then(|| names.iter().filter_map(|name| seen.remove(name)).collect()))
    }

    /// Returns how many stripes fit into one request, beside the base and the listing.
    fn reads_per_request(&self) -> usize {
        (2 * page_size(self.path())).min(MAX_READS - 2)
    }
}

impl Part {
    /// Decodes the stripe of this name, or the base if the name is empty. A node without bytes holds 0.
    pub(super) fn read(path: &str, name: &str, entry: &Entry) -> Result<Part> {
        let at = if name.is_empty() { path.to_owned() } else { format!("{path}/{name}") };
        let value = Encoding::default().decode(&at, entry).map_err(|foreign| {
            FORMAT.refuse_newer(&format!("striped counter: {at}"), &entry.data).unwrap_or(foreign)
        })?;
        Ok(Part {
            name: name.to_owned(),
            value: value.unwrap_or(0),
            czxid: entry.czxid,
            version: entry.version,
            has_children: entry.children.count > 0,
            mtime: entry.mtime,
        })
    }
}

/// Returns the names of the stripes, sorted. Skips other children, such as the records of a plain counter at the same path.
fn stripes_among(mut names: Vec<String>) -> Vec<String> {
    names.retain(|name| is_stripe(name));
    names.sort_unstable();
    names
}
