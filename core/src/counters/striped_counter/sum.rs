//! The sum of the base and all stripes at one moment, and the merge of stripes whose owners are gone.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::{OptionFuture, join};
use uuid::Uuid;

use super::adder::Adder;
use super::stripe::{PREFIX, live_of};
use crate::context::Context;
use crate::counters::counter::CounterFormat;
use crate::error::{Error, ErrorCode, Result};
use crate::format::{Format, Spelling};
use crate::ledger::KEEP;
use crate::op::Retry;
use crate::session::parents::ParentsError;
use crate::session::{Entry, Fault, Fence, Found, Link, Read, Refusal, Write};

/// The largest number of stripes that are merged in one transaction, which must fit in a packet.
const MAX_STRIPES_PER_TRANSACTION: usize = 100;

/// The largest number of transactions in one merge. Stripes that are left then are for the next merge.
const MAX_TRANSACTIONS: usize = 10;

/// A stripe of version 1 is a bare number of 8 bytes. Later versions have another length, and begin with this name and their version.
const FORMAT: Format = Format { name: "zks", version: 1, spelling: Spelling::Byte };

/// A striped counter at one moment.
#[derive(Debug)]
pub(super) struct Snapshot {
    path: String,
    pub(super) base: Option<Part>,
    stripes: Vec<Part>,
}

/// A node that holds a part of the sum.
#[derive(Debug)]
pub(super) struct Part {
    name: String,
    pub(super) value: i64,
    pub(super) version: i32,
    /// The node has no bytes. Its value is then 0.
    pub(super) is_empty: bool,
    has_children: bool,
    /// The time of its last write by the server's clock: milliseconds since 1970.
    mtime: i64,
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

    pub(super) fn has_stripe(&self, name: &str) -> bool {
        self.stripes.iter().any(|stripe| stripe.name == name)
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

    /// Does step 5 over one link.
    pub(super) async fn read_snapshot(&self, link: &Arc<Link>) -> Result<Snapshot, ParentsError> {
        // The first read follows the fence, and the others follow the first.
        let mut fence = Some(link.send_fence().await);
        loop {
            let expected = self.stripes.lock().clone();
            let paths: Vec<_> = expected.iter().map(|name| self.path.child(name)).collect();
            let reads = [Read::Children(self.path()), Read::Data(self.path())];
            let reads: Vec<_> = reads.into_iter().chain(paths.iter().map(|path| Read::Data(path))).collect();
            let fenced = OptionFuture::from(fence.take().map(Fence::answer));
            let (fenced, found) = join(fenced, link.read_all(&reads)).await;
            fenced.unwrap_or(Ok(())).map_err(ParentsError::Fault)?;
            let mut found = found.map_err(ParentsError::Fault)?.into_iter();
            let mut next = || found.next().unwrap_or(Err(Fault::Unknown));
            let names = match next().and_then(Found::children) {
                Ok(names) => stripes_among(names),
                Err(Fault::Refused(Refusal::NoNode)) => {
                    return Ok(Snapshot { path: self.path().to_owned(), base: None, stripes: Vec::new() });
                }
                Err(fault) => return Err(ParentsError::Fault(fault)),
            };
            if names != *expected {
                *self.stripes.lock() = Arc::new(names);
                continue;
            }
            let mut part = |name: &str| {
                let entry = next().and_then(Found::entry).map_err(ParentsError::Fault)?;
                Part::read(self.path(), name, entry).map_err(ParentsError::Refused)
            };
            let base = Some(part("")?);
            let stripes = names.iter().map(|name| part(name)).collect::<Result<_, _>>()?;
            return Ok(Snapshot { path: self.path().to_owned(), base, stripes });
        }
    }

    /// Returns whether there are stripes to merge.
    pub(super) fn needs_merge(&self, snapshot: &Snapshot) -> bool {
        self.plan_merge(snapshot).is_some()
    }

    /// Does step 6. Stripes that cannot be merged now are left to the next merge of any client.
    pub(super) async fn merge(self: Arc<Self>, context: Arc<Context>) {
        for _ in 0..MAX_TRANSACTIONS {
            let Ok(session) = context.connected_now() else { return };
            let Ok(link) = session.link().await else { return };
            let Ok(snapshot) = self.read_snapshot(&link).await else { return };
            self.forget_merged(&snapshot);
            let Some(merge) = self.plan_merge(&snapshot) else { return };
            let writes: Vec<_> = merge.writes(self.path()).collect();
            match link.multi(&writes).await.as_ref().map_err(|fault| &fault.fault) {
                Ok(_) => tracing::debug!(path = self.path(), stripes = merge.stripes.len(), "merged"),
                // Another client merged, or wrote the base.
                Err(Fault::Refused(Refusal::BadVersion | Refusal::NoNode | Refusal::NotEmpty)) => {}
                Err(fault) => {
                    tracing::debug!(path = self.path(), ?fault, "merge failed");
                    return;
                }
            }
        }
    }

    /// Returns the next transaction of a merge. It leaves out a stripe that this client is writing, because the outcome of that
    /// write may yet have to be read from it.
    fn plan_merge(&self, snapshot: &Snapshot) -> Option<Merge> {
        let youngest = snapshot.base.iter().chain(&snapshot.stripes).map(|part| part.mtime).max()?;
        let left_behind = |part: &&Part| {
            let is_free =
                !part.has_children || part.is_older_than(KEEP, youngest) || self.has_given_up(&part.name);
            is_free && !self.is_writing(&part.name)
        };
        let stripes: Vec<_> =
            snapshot.stripes.iter().filter(left_behind).take(MAX_STRIPES_PER_TRANSACTION).collect();
        // A write that is conditional on version -1 would be unconditional.
        let base = snapshot.base.as_ref().filter(|base| base.version != -1)?;
        if stripes.is_empty() {
            return None;
        }
        let sum = stripes.iter().try_fold(base.value, |sum, part| sum.checked_add(part.value))?;
        let stripes = stripes.iter().map(|part| {
            let path = self.path.child(&part.name);
            (part.has_children.then(|| live_of(&path)), path, part.version)
        });
        let stripes = stripes.collect();
        Some(Merge { data: CounterFormat::I64.encode(sum), version: base.version, stripes })
    }
}

/// One transaction of a merge.
struct Merge {
    data: Vec<u8>,
    version: i32,
    /// The child, if there is one, the path and the version of each stripe.
    stripes: Vec<(Option<String>, String, i32)>,
}

impl Merge {
    fn writes<'a>(&'a self, path: &'a str) -> impl Iterator<Item = Write<'a>> {
        let base = Write::Set { path, data: &self.data, version: Some(self.version) };
        let deletes = self.stripes.iter().flat_map(|(live, path, version)| {
            let live = live.iter().map(|path| Write::Delete { path, version: None });
            live.chain([Write::Delete { path, version: Some(*version) }])
        });
        std::iter::once(base).chain(deletes)
    }
}

impl Part {
    fn read(path: &str, name: &str, entry: Entry) -> Result<Part> {
        let at = if name.is_empty() { path.to_owned() } else { format!("{path}/{name}") };
        let value = CounterFormat::I64.decode(&at, &entry.data).map_err(|foreign| {
            FORMAT.refuse_newer(&format!("striped counter: {at}"), &entry.data).unwrap_or(foreign)
        })?;
        Ok(Part {
            name: name.to_owned(),
            value: value.unwrap_or(0),
            is_empty: value.is_none(),
            version: entry.version,
            has_children: entry.children.count > 0,
            mtime: entry.mtime,
        })
    }

    fn is_older_than(&self, age: Duration, now: i64) -> bool {
        now.saturating_sub(self.mtime) > age.as_millis() as i64
    }
}

/// Returns whether a child of this name is a stripe.
pub(crate) fn is_stripe(name: &str) -> bool {
    name.strip_prefix(PREFIX).is_some_and(|uuid| Uuid::try_parse(uuid).is_ok())
}

/// Returns the names of the stripes, sorted. A plain counter at the path has other children there.
fn stripes_among(mut names: Vec<String>) -> Vec<String> {
    names.retain(|name| is_stripe(name));
    names.sort_unstable();
    names
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::path::ZnodePath;

    const NOW: i64 = 1_800_000_000_000;

    fn part(name: &str, has_children: bool, age: Duration) -> Part {
        let mtime = NOW - age.as_millis() as i64;
        Part { name: name.to_owned(), value: 1, version: 0, is_empty: false, has_children, mtime }
    }

    #[test]
    fn stripes_of_closed_clients_are_merged_and_those_of_others_when_they_are_old() {
        let adder = Adder::new(&ZnodePath::parse("path", "/hits").unwrap(), false);
        let stripes = vec![
            part("closed", false, Duration::ZERO),
            part("idle", true, KEEP),
            part("killed", true, KEEP + Duration::from_millis(1)),
        ];
        let base = Some(part("", true, 2 * KEEP));
        let snapshot = Snapshot { path: "/hits".to_owned(), base, stripes };
        let merge = adder.plan_merge(&snapshot).unwrap();
        let deleted = |write: &Write<'_>| match write {
            Write::Delete { path, .. } => Some((*path).to_owned()),
            _ => None,
        };
        let deleted: Vec<_> = merge.writes("/hits").filter_map(|write| deleted(&write)).collect();
        assert_eq!(deleted, ["/hits/closed", "/hits/killed/live", "/hits/killed"]);
        assert_eq!(merge.data, CounterFormat::I64.encode(3));
    }
}
