//! Follows the members of a group.
//!
//! 1. Over a new connection, send a quorum sync, and forget what was read before.
//! 2. List the children and watch the directory, unless its watch is still set. Forget the children that are gone.
//! 3. Read and watch each child that is new, or whose watch has fired.
//! 4. Return the members unless they are those delivered last. Otherwise wait until a watch fires, and go to 1.
//!
//! So a join costs two requests, an update one, and a leave at most two, however large the group is. The reads of a cancelled call are
//! kept, and the next call goes on with the rest.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::future::poll_fn;
use std::sync::Arc;
use std::task::Poll;

use futures_util::future::BoxFuture;
use futures_util::stream::{self, FuturesUnordered};
use futures_util::{FutureExt, Stream, StreamExt};

use super::member::{Member, in_order, is_reserved};
use crate::context::{Context, SharedContext};
use crate::error::{Error, ErrorCode, Result};
use crate::op::deadline::ZERO_TIMEOUT_WAIT;
use crate::op::{Deadline, Op, Retry};
use crate::path::ZnodePath;
use crate::runtime::ProcessBound;
use crate::session::{Fault, Link, Refusal, Session, Watch};

/// The maximum number of children that are read at once. It is half of a session's watch permits, so that locks can set watches
/// too.
const MAX_READS: usize = 64;

/// Follows the members of a group. Returned by [`Group::watch`](crate::Group::watch).
///
/// It has one watch on the server for the group and one for each member. They are removed when the `GroupWatch` is dropped. A change
/// costs at most two requests; after a lost connection every member is read again.
///
/// # Examples
/// ```no_run
/// # async fn example(client: zkcoord::Client) -> zkcoord::Result<()> {
/// let workers = client.group("/workers").watch();
/// while workers.next().await?.len() < 3 {}
/// println!("three workers are alive");
/// # Ok(()) }
/// ```
pub struct GroupWatch {
    context: SharedContext,
    path: Result<ZnodePath>,
    followed: ProcessBound<Arc<Followed>>,
}

#[derive(Default)]
struct Followed {
    cache: tokio::sync::Mutex<Cache>,
    delivered: parking_lot::Mutex<Option<Vec<Member>>>,
}

/// The children of a group, as they were read over one connection.
#[derive(Default)]
struct Cache {
    /// The number of the link on which the cache was filled. The cache is discarded when the link changes.
    link: Option<u64>,
    /// The watch of the directory, until it has fired.
    directory: Option<Watch>,
    /// `true` if the last listing got no response.
    is_unanswered: bool,
    /// The children whose watches are set, by name. `None` stands for a child that is not a member.
    read: BTreeMap<String, Option<Member>>,
    /// The names of the children that still have to be read and watched.
    unread: BTreeSet<String>,
    /// Yields the name of each child whose watch fires.
    watches: FuturesUnordered<BoxFuture<'static, String>>,
}

impl GroupWatch {
    pub(super) fn new(context: SharedContext, path: Result<ZnodePath>) -> GroupWatch {
        GroupWatch { context, path, followed: ProcessBound::new(Arc::default()) }
    }

    /// Waits until the members or their data differ from those returned before, and returns the members in the order in which they
    /// joined. The first call returns them at once. Changes that follow each other faster than the calls are merged; the latest one is
    /// never missed.
    ///
    /// # Errors
    /// `TIMEOUT` if nothing changes before the deadline; `INVALID_ARGUMENT`, `NOT_AUTHORIZED`, `CLOSED`, `FORKED`.
    ///
    /// # Cancel safety
    /// Safe: the next call returns a change that a cancelled call did not deliver.
    ///
    /// # Examples
    /// ```no_run
    /// # async fn example(client: zkcoord::Client) -> zkcoord::Result<()> {
    /// let workers = client.group("/workers").watch();
    /// println!("{:?}", workers.next().await?);
    /// # Ok(()) }
    /// ```
    pub fn next(&self) -> Op<Vec<Member>> {
        Op::attempt(|| {
            let (context, path) = (self.context.get()?.clone(), self.path.clone()?);
            let followed = self.followed.get()?.clone();
            let (runtime, recipient) = (context.runtime().clone(), followed.clone());
            let follow = move |deadline: Deadline| async move {
                let next = followed.next(&context, &path, deadline.retry());
                let outcome = deadline.with_timeout_if_once(ZERO_TIMEOUT_WAIT).run(next).await;
                outcome.transpose()?.flatten().ok_or_else(|| {
                    let message = format!("timed out waiting for the group {} to change", path.as_str());
                    Error::new(ErrorCode::Timeout, message)
                })
            };
            Ok(Op::new(&runtime, follow).observed(move |outcome, _| {
                if let Ok(members) = outcome {
                    *recipient.delivered.lock() = Some(members.clone());
                }
            }))
        })
    }

    /// Returns a stream of the lists of members, which ends after the first error.
    pub(super) fn into_lists(self) -> impl Stream<Item = Result<Vec<Member>>> + Send + 'static {
        stream::unfold(Some(self), |watch| async {
            let watch = watch?;
            let outcome = watch.next().await;
            let continues = outcome.is_ok();
            Some((outcome, continues.then_some(watch)))
        })
    }
}

impl Followed {
    /// Waits until the members differ from those delivered last. Returns `None` instead of waiting with [`Retry::Never`].
    async fn next(&self, context: &Context, path: &ZnodePath, retry: Retry) -> Result<Option<Vec<Member>>> {
        let mut cache = self.cache.lock().await;
        loop {
            let session = context.session(Retry::UntilDone).await?;
            let Ok(link) = session.link().await else { continue };
            match cache.refresh(&session, &link, path).await {
                Ok(()) => {
                    let members = in_order(cache.read.values().flatten().cloned().collect());
                    if self.delivered.lock().as_ref() != Some(&members) {
                        return Ok(Some(members));
                    }
                    if retry.is_never() {
                        return Ok(None);
                    }
                    cache.changed().await;
                }
                Err(Fault::Unknown) => session.wait_reconnect(&link).await,
                Err(Fault::Gone) => {}
                Err(fault) => return Err(fault.into_error(&format!("watching the group {}", path.as_str()))),
            }
        }
    }
}

impl Cache {
    /// Brings the cache up to date, and sets the missing watches (steps 1 to 3).
    async fn refresh(&mut self, session: &Session, link: &Arc<Link>, path: &ZnodePath) -> Result<(), Fault> {
        if self.link != Some(link.number()) {
            link.send_quorum_sync().await.answer().await?;
            *self =
                Cache { link: Some(link.number()), is_unanswered: self.is_unanswered, ..Cache::default() };
        }
        let _has_changed = self.changed().now_or_never();
        if self.directory.is_none() {
            // If the last listing went unanswered, first list without a watch. The directory may be too large to list, and only
            // `Link::children` detects that and reports it as an error.
            if std::mem::replace(&mut self.is_unanswered, true) {
                match link.children(path.as_str()).await {
                    Ok(_) | Err(Fault::Refused(Refusal::NoNode)) => {}
                    Err(fault) => return Err(fault),
                }
            }
            let (names, watch) = watch_directory(link, path.as_str()).await?;
            self.is_unanswered = false;
            let mut names: BTreeSet<_> = names.into_iter().filter(|name| !is_reserved(name)).collect();
            self.read.retain(|name, _| names.remove(name));
            (self.unread, self.directory) = (names, Some(watch));
        }
        let read = |name: String| async move {
            let _turn = session.watch_permit().await;
            (link.watch_entry(&path.child(&name)).await, name)
        };
        let mut reads = stream::iter(self.unread.clone()).map(read).buffer_unordered(MAX_READS);
        while let Some((outcome, name)) = reads.next().await {
            // Skip a child that is gone. If it is created again, the watch of the directory fires.
            if !matches!(outcome, Err(Fault::Refused(Refusal::NoNode))) {
                let (entry, mut watch) = outcome?;
                self.read.insert(name.clone(), Member::of(&name, entry));
                let name = name.clone();
                self.watches.push(Box::pin(async move { watch.wait().map(|_| name).await }));
            }
            self.unread.remove(&name);
        }
        Ok(())
    }

    /// Waits until a watch fires, and takes note of all that have fired.
    fn changed(&mut self) -> impl Future<Output = ()> {
        poll_fn(|cx| {
            self.directory.take_if(|watch| watch.poll(cx).is_ready());
            while let Poll::Ready(Some(name)) = self.watches.poll_next_unpin(cx) {
                // Read the child again even after a deletion, because a new one of that name may already exist.
                self.unread.extend(self.read.remove(&name).map(|_| name));
            }
            if self.directory.is_some() && self.unread.is_empty() { Poll::Pending } else { Poll::Ready(()) }
        })
    }
}

/// Lists the children of a directory and watches them. If the directory is missing, watches for its creation.
async fn watch_directory(link: &Link, path: &str) -> Result<(Vec<String>, Watch), Fault> {
    loop {
        match link.watch_children(path).await {
            Err(Fault::Refused(Refusal::NoNode)) => {}
            listed => return listed,
        }
        if let (false, watch) = link.watch_existence(path).await? {
            return Ok((Vec::new(), watch));
        }
    }
}

impl fmt::Debug for GroupWatch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("GroupWatch").field("path", &self.path).finish_non_exhaustive()
    }
}
