//! Follows the data of one node.
//!
//! `session/followed.rs` has the loop. Each read sets a watch on the node, in the same request. If the node is missing, it watches for its
//! creation. The first read on a connection follows a quorum sync, because another server may lag behind the previous one, or may be a leader
//! that has been replaced. A session refuses servers that lag, but the connection may belong to a new session.

use std::sync::{Arc, Weak};

use futures_util::future::{OptionFuture, join};
use futures_util::{Stream, stream};
use parking_lot::Mutex;

use crate::context::Context;
use crate::error::{Error, ErrorCode, Result};
use crate::op::deadline::ZERO_TIMEOUT_WAIT;
use crate::op::{Deadline, Op, Retry};
use crate::path::ZnodePath;
use crate::session::{BatchedLink, Entry, Fault, Followed, Refusal, Watch};

/// Watches a node whose data decodes to a `T`.
pub(crate) struct Watcher<T> {
    /// The kind of object in the node, for messages.
    kind: &'static str,
    followed: Followed<Seen<T>>,
    /// The connection of the latest read. Later reads over the same connection never return older data.
    link: Mutex<Weak<BatchedLink>>,
}

/// The content of the node, or `BAD_DATA`.
#[derive(Clone)]
struct Seen<T>(Result<T>);

impl<T: PartialEq> PartialEq for Seen<T> {
    fn eq(&self, other: &Seen<T>) -> bool {
        // Compare errors by their messages. These quote the node's data, so different invalid data counts as a change.
        self.0.as_ref().map_err(Error::message) == other.0.as_ref().map_err(Error::message)
    }
}

/// Returns whether `outcome` describes the node's content, as a value or as `BAD_DATA`, rather than a failure to read it.
fn is_content<T>(outcome: &Result<T>) -> bool {
    outcome.as_ref().err().is_none_or(|error| error.code() == ErrorCode::BadData)
}

/// Returns a stream of what `next` returns for a watch. It ends after the first error other than `BAD_DATA`.
pub(crate) fn stream_of<W: Send + 'static, T: Send + 'static>(
    watch: W,
    next: fn(&W) -> Op<T>,
) -> impl Stream<Item = Result<T>> + Send + 'static {
    stream::unfold(Some(watch), move |watch| async move {
        let watch = watch?;
        let next = next(&watch);
        let outcome = next.await;
        let continues = is_content(&outcome);
        Some((outcome, continues.then_some(watch)))
    })
}

impl<T: Clone + PartialEq + Send + Sync + 'static> Watcher<T> {
    pub(crate) fn new(kind: &'static str) -> Arc<Watcher<T>> {
        Arc::new(Watcher { kind, followed: Followed::default(), link: Mutex::default() })
    }

    /// Waits until the content differs from the one returned before. `decode` gets the path, and the node unless it is missing.
    pub(crate) fn next(
        self: &Arc<Self>,
        context: &Arc<Context>,
        path: &ZnodePath,
        decode: impl Fn(&str, Option<Entry>) -> Result<T> + Send + Sync + 'static,
    ) -> Op<T> {
        let (watcher, recipient, shared, path) = (self.clone(), self.clone(), context.clone(), path.clone());
        let follow = move |deadline: Deadline| async move {
            let path = path.as_str();
            let read = || async {
                let (entry, watch) = watcher.read(&shared, path).await?;
                Ok((Seen(decode(path, entry)), watch))
            };
            let next = watcher.followed.next(read, deadline.retry());
            let outcome = deadline.with_timeout_if_once(ZERO_TIMEOUT_WAIT).run(next).await;
            outcome.transpose()?.flatten().ok_or_else(|| watcher.unchanged(path))?.0
        };
        Op::new(context.runtime(), follow).observed(move |outcome, _| {
            if is_content(outcome) {
                recipient.followed.mark_delivered(&Seen(outcome.clone()));
            }
        })
    }

    fn unchanged(&self, path: &str) -> Error {
        Error::new(ErrorCode::Timeout, format!("timed out waiting for {} {path} to change", self.kind))
    }

    /// Reads the node and sets a watch on it. Returns `None` if the node is missing.
    async fn read(&self, context: &Context, path: &str) -> Result<(Option<Entry>, Watch)> {
        let action = || format!("watching {} {path}", self.kind);
        context.request(Retry::UntilDone, action, |attempt| self.read_and_watch(attempt.link, path)).await
    }

    /// Reads the node and sets a watch on it, over one link.
    async fn read_and_watch(
        &self,
        link: Arc<BatchedLink>,
        path: &str,
    ) -> Result<(Option<Entry>, Watch), Fault> {
        let same_link = Weak::ptr_eq(&self.link.lock(), &Arc::downgrade(&link));
        let quorum_sync = if same_link { None } else { Some(link.send_quorum_sync().await.answer()) };
        let (quorum_synced, mut read) = join(OptionFuture::from(quorum_sync), link.watch_entry(path)).await;
        quorum_synced.unwrap_or(Ok(()))?;
        *self.link.lock() = Arc::downgrade(&link);
        while let Err(Fault::Refused(Refusal::NoNode)) = read {
            if let (false, watch) = link.watch_existence(path).await? {
                return Ok((None, watch));
            }
            // The node was created between the two requests.
            read = link.watch_entry(path).await;
        }
        read.map(|(entry, watch)| (Some(entry), watch))
    }
}
