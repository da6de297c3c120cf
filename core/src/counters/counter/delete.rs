//! Deletes a counter, wholly or not at all.
//!
//! 1. Read the node behind a quorum sync. If it is missing, or is not the node that the first attempt read, the counter was deleted during
//!    this call, and nothing is left to do. Nor is there if the node is only a directory: it has no data, no stripes, and other children.
//! 2. Pin the node (`ledger/pin.rs`), list its children, and read the records. If it cannot have children, rely on its version instead.
//! 3. One `multi` deletes the pin, the records, the queues, the stripes and the node. This is the moment at which the counter is deleted. If it is
//!    refused because children have come or gone, or if the reply is lost, go to 1. If it arrives late, it deletes nothing, because
//!    its pin is gone.
//! 4. If there are too many children for one request, first delete the records and merge the stripes, in pages, and go to 1.
//!    Neither changes the sum.
//! 5. If the node has other children, keep it, because it is also a directory. Merge its stripes and
//!    set it to the default with an ordinary write (`ledger/writer.rs`), which is equivalent to deleting it.
//! 6. Keep it too if a client may need its record for the result of a posted change, or has written it since step 2. Clear the node with an
//!    ordinary write, and leave its removal to the last client (`ledger/cleared.rs`).

use std::collections::BTreeSet;
use std::sync::Arc;

use futures_util::future::join;

use super::change::{Change, CounterReply, Update};
use super::{Counter, CounterFormat, Encoding};
use crate::context::Context;
use crate::counters::stripes::{LIVE, is_stripe, live_marker_path, merge_stripes};
use crate::error::{Error, ErrorCode, Result};
use crate::ledger::{
    Ledger, Ledgers, NodePin, STRIPED_MARKER, UnusedChild, delete_each, is_queue, is_record, page_size,
    unused_children,
};
use crate::metrics::Instruments;
use crate::op::{Deadline, Op, Retry};
use crate::path::{ZnodePath, name_of};
use crate::session::containers::MARKER_CHILD;
use crate::session::{BatchedLink, Entry, Fault, Link, Refusal, Write};

/// How many times step 4 may make no progress before the delete fails.
const MAX_STALLS: usize = 10;

/// A counter that is being deleted.
struct Deletion {
    context: Arc<Context>,
    ledger: Arc<Ledger<CounterFormat>>,
    path: ZnodePath,
    encoding: Encoding,
    /// The change that sets the counter to its default in step 5 or 6.
    reset: Change,
    /// The transaction that created the node, once it has been read.
    czxid: Option<i64>,
    /// The stripes that the first listing found. They contain every add that was flushed before the call, so they must be deleted
    /// or merged.
    first_stripes: Option<BTreeSet<String>>,
    /// Whether the transaction that deletes the counter (step 3) was sent but not answered, and so may have been applied.
    is_in_doubt: bool,
    /// Whether other clients need their records (step 6).
    is_in_use: bool,
    stalls: usize,
}

/// The outcome of one attempt.
enum Attempt {
    Deleted,
    Stays,
    Again,
    Failed(Error),
}

impl Counter {
    /// Deletes the counter: its value is the [default](Counter::default) again, as if it had never been used, and its node is
    /// removed. The next change creates it again. Nothing happens if it does not exist.
    ///
    /// Like every change, a deletion is applied wholly and exactly once: changes that are made after it are never lost. The node
    /// stays, with the default, if it has children that do not belong to the counter. While other clients are busy with the counter,
    /// the node is only emptied, and the last of them removes it. If the path is that of a
    /// [`StripedCounter`](crate::StripedCounter), all that was flushed is deleted. To set the counter back without removing the
    /// node, use [`set`](Counter::set).
    ///
    /// If the server's reply to a change by another client is lost at the moment of the deletion, that change fails with
    /// `INDETERMINATE`.
    ///
    /// # Errors
    /// Those of [`add`](Counter::add). After `INDETERMINATE` the counter may or may not be deleted. After any other error it
    /// keeps its value.
    ///
    /// # Cancel safety
    /// Not safe: a cancelled deletion may or may not be applied.
    ///
    /// # Examples
    /// ```no_run
    /// # async fn example(client: zkcoord::Client) -> zkcoord::Result<()> {
    /// let attempts = client.counter("/attempts/ada");
    /// attempts.increment().await?;
    /// attempts.delete().await?; // Ada has logged in
    /// assert_eq!(attempts.get().await?, 0);
    /// # Ok(()) }
    /// ```
    pub fn delete(&self) -> Op<()> {
        Op::attempt(|| {
            let (context, ledger) = self.parts()?;
            let deletion = Deletion {
                context: context.clone(),
                ledger: ledger.clone(),
                path: self.checked()?.1.clone(),
                encoding: self.encoding,
                reset: Change {
                    is_explicit: self.encoding.is_explicit,
                    update: Update::Set(self.bounds.default),
                    bounds: self.bounds,
                },
                czxid: None,
                first_stripes: None,
                is_in_doubt: false,
                is_in_use: false,
                stalls: 0,
            };
            Ok(Op::new(&context.runtime().clone(), move |deadline| deletion.run(deadline))
                .counted(&self.instruments, Instruments::count_change))
        })
    }
}

impl Deletion {
    async fn run(mut self, deadline: Deadline) -> Result<()> {
        let bounded = self.context.bounded(deadline);
        let outcome = bounded.run(self.remove(deadline.retry())).await;
        match outcome.unwrap_or_else(|| Err(self.error(ErrorCode::Timeout, "timed out"))) {
            Ok(true) => Ok(()),
            Ok(false) => {
                if deadline.is_once() {
                    self.context.connected_now()?;
                }
                // Reuse the `bounded` deadline, so that with a timeout of 0 the delete and this reset together take at most one
                // session timeout.
                let reset = self.ledger.request(&self.context, bounded, self.reset, CounterReply::Done)?;
                reset.await.unwrap_or_else(|_| Err(Error::internal("a change was dropped unanswered")))
            }
            Err(error) if self.is_in_doubt => {
                let message = format!("{}; it may or may not have been deleted", error.message());
                Err(Error::new(ErrorCode::Indeterminate, message))
            }
            Err(error) => Err(error),
        }
    }

    /// Retries until the counter's node is deleted. Returns `false` if the node must stay, as when it has unrelated children
    /// (steps 5 and 6).
    async fn remove(&mut self, retry: Retry) -> Result<bool> {
        loop {
            let session = self.context.session(retry).await?;
            let Ok(link) = session.link().await else { continue };
            match self.attempt(&link).await {
                Ok(Attempt::Deleted) => return Ok(true),
                Ok(Attempt::Stays) => return Ok(false),
                Ok(Attempt::Failed(error)) => return Err(error),
                Ok(Attempt::Again)
                | Err(Fault::Refused(Refusal::NoNode | Refusal::BadVersion) | Fault::Gone) => {}
                Err(Fault::Unknown) if retry.is_never() => {
                    return Err(self.error(ErrorCode::ConnectionLost, "the connection was lost"));
                }
                Err(Fault::Unknown) => session.wait_reconnect(&link).await,
                Err(fault) => {
                    return Err(fault.into_error(&format!("deleting counter {}", self.path.as_str())));
                }
            }
        }
    }

    async fn attempt(&mut self, link: &Arc<BatchedLink>) -> Result<Attempt, Fault> {
        let path = self.path.clone();
        let path = path.as_str();
        let node = match link.get_quorum_synced(path).await {
            Err(Fault::Refused(Refusal::NoNode)) => return Ok(Attempt::Deleted),
            node => node?,
        };
        if *self.czxid.get_or_insert(node.czxid) != node.czxid {
            return Ok(Attempt::Deleted);
        }
        if let Err(error) = self.encoding.decode(path, &node) {
            return Ok(Attempt::Failed(error));
        }
        if is_only_directory(link, path, &node).await? {
            return Ok(Attempt::Deleted);
        }
        let (pin, names) = join(NodePin::create(&self.context, link, path), link.children(path)).await;
        let pin = match pin {
            Ok((_, pinned)) if pinned.czxid != node.czxid => return Ok(Attempt::Deleted),
            Ok((pin, _)) => Some(pin),
            Err(Fault::Refused(refusal)) if refusal != Refusal::NoNode => None,
            Err(fault) => return Err(fault),
        };
        let (stripes, mut names): (Vec<_>, Vec<_>) = names?.into_iter().partition(|name| is_stripe(name));
        let is_directory = !names.iter().all(|name| is_record(name) || is_queue(name));
        names.retain(|name| pin.as_ref().is_none_or(|pin| name_of(pin.path()) != name));
        let first_stripes = self.first_stripes.get_or_insert_with(|| stripes.iter().cloned().collect());
        let has_first_stripes = stripes.iter().any(|name| first_stripes.contains(name));
        // Keep a node without a pin at version -1. ZooKeeper takes -1 as "any version", so the delete could hit a node that was
        // recreated meanwhile.
        let stays = pin.is_none() && node.version == -1 || is_directory || self.is_in_use;
        if stays && !has_first_stripes {
            if self.is_in_use && !is_directory && !names.iter().any(|name| name == STRIPED_MARKER) {
                self.reset.update = Update::Clear;
            }
            if self.is_in_use && pin.is_some() {
                // Use a record even without `exactly_once`. It lets this client remove the node later, and makes an earlier
                // attempt fail if that arrives late.
                self.ledger =
                    self.context.shared::<Ledgers<CounterFormat>>().ledger(&self.path, &self.encoding.format);
            }
            return Ok(Attempt::Stays);
        }
        if stays || names.len() + stripes.len() >= page_size(path) {
            return self.reduce_children(link, if stays { &[] } else { &names }, pin.as_ref()).await;
        }
        let Some(records) = self.unused(link, &names, pin.as_ref()).await? else { return Ok(Attempt::Again) };
        if node.stat().is_directory() || names.iter().any(|name| name == MARKER_CHILD) {
            link.note_directory_delete(path);
        }
        self.delete_all(link, &records, &stripes, pin, &node).await
    }

    /// Returns the records and queues with these names. Returns `None`, and notes that, if one of them is in use (step 6).
    async fn unused(
        &mut self,
        link: &Link,
        names: &[String],
        pin: Option<&NodePin>,
    ) -> Result<Option<Vec<UnusedChild>>, Fault> {
        let (paths, own) = (names.iter().map(|name| self.path.child(name)), self.ledger.idle_record());
        let own = own.as_ref().map(|(path, version)| (&**path, *version));
        let unused = unused_children(link, paths.collect(), own, pin.map(NodePin::path)).await?;
        self.is_in_use |= unused.is_none();
        Ok(unused)
    }

    /// Deletes the pin, the records, the stripes and the node in one transaction (step 3).
    async fn delete_all(
        &mut self,
        link: &Link,
        records: &[UnusedChild],
        stripes: &[String],
        pin: Option<NodePin>,
        node: &Entry,
    ) -> Result<Attempt, Fault> {
        let stripes: Vec<_> = stripes.iter().map(|name| self.path.child(name)).collect();
        let mut paths = Vec::new();
        if !stripes.is_empty() {
            let stripes: Vec<_> = stripes.iter().map(String::as_str).collect();
            for (stripe, children) in stripes.iter().zip(link.children_of_all(&stripes).await) {
                paths.extend(children?.iter().any(|name| name == LIVE).then(|| live_marker_path(stripe)));
            }
        }
        paths.extend(stripes);
        let mut writes = Vec::from_iter(pin.as_ref().map(NodePin::delete));
        writes.extend(records.iter().map(UnusedChild::delete));
        writes.extend(paths.iter().map(|path| Write::Delete { path, version: None }));
        let version = pin.is_none().then_some(node.version);
        writes.push(Write::Delete { path: self.path.as_str(), version });
        let was_in_doubt = std::mem::replace(&mut self.is_in_doubt, true);
        let Err(fault) = link.multi(&writes).await else {
            pin.into_iter().for_each(NodePin::forget);
            return Ok(Attempt::Deleted);
        };
        self.is_in_doubt = was_in_doubt || matches!(fault.fault, Fault::Unknown);
        match fault.refusal() {
            // Another client has created a child since the listing, so start over.
            Some((Refusal::NotEmpty, member)) if member + 1 == writes.len() => Ok(Attempt::Again),
            // Another client has written its record since it was read.
            Some((Refusal::BadVersion, member)) if member + 1 < writes.len() => {
                self.is_in_use = true;
                Ok(Attempt::Again)
            }
            Some((Refusal::NotEmpty, member)) if matches!(writes.get(member), Some(Write::Delete { path, .. }) if is_queue(name_of(path))) => {
                Ok(Attempt::Again)
            }
            Some((Refusal::NotEmpty, _)) => {
                let problem = "another program has created nodes below the records or stripes of its clients";
                Ok(Attempt::Failed(self.error(ErrorCode::BadData, problem)))
            }
            _ => Err(fault.fault),
        }
    }

    /// Merges all stripes, and deletes the records among `names` (step 4). Keeps the marker children, which stop the server from
    /// deleting a container.
    async fn reduce_children(
        &mut self,
        link: &Link,
        names: &[String],
        pin: Option<&NodePin>,
    ) -> Result<Attempt, Fault> {
        let mut removed = merge_stripes(link, self.path.as_str(), i64::MAX, false).await?.len();
        let is_marker = |name: &String| [MARKER_CHILD, STRIPED_MARKER].contains(&name.as_str());
        let names: Vec<_> = names.iter().filter(|name| !is_marker(name)).cloned().collect();
        for names in names.chunks(page_size(self.path.as_str())) {
            let Some(records) = self.unused(link, names, pin).await? else { return Ok(Attempt::Again) };
            removed +=
                delete_each(link, &records.iter().map(UnusedChild::delete).collect::<Vec<_>>()).await?;
        }
        self.stalls += usize::from(removed == 0);
        Ok(match self.stalls > MAX_STALLS {
            true => Attempt::Failed(self.error(ErrorCode::BadData, "its stripes cannot be merged")),
            false => Attempt::Again,
        })
    }

    fn error(&self, code: ErrorCode, problem: &str) -> Error {
        Error::new(code, format!("deleting counter {}: {problem}", self.path.as_str()))
    }
}

/// Returns whether `node`, which was just read, holds no counter and must stay for its children.
async fn is_only_directory(link: &Link, path: &str, node: &Entry) -> Result<bool, Fault> {
    if !node.data.is_empty() || node.children.count == 0 {
        return Ok(false);
    }
    let names = link.children(path).await?;
    if names.iter().all(|name| is_record(name) || is_queue(name)) || names.iter().any(|name| is_stripe(name))
    {
        return Ok(false);
    }
    // Read the node again, because a stripe may have been merged into it before the listing.
    Ok(link.get(path).await?.data.is_empty())
}
