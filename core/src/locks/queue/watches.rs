//! The watches of an attempt that waits in a queue: on the nodes before it, and on its own.

use std::future::{Future, poll_fn};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use futures_util::future::{OptionFuture, join3};
use tokio::sync::oneshot;

use super::blocker::identity;
use super::gap::Gap;
use crate::locks::succession::{GrantReceiver, Notice};
use crate::runtime::spawn;
use crate::session::{Fault, Link, REVOCATIONS, Refusal, Watch, WatchEvent};

/// The contenders that a waiting attempt watches.
pub(super) struct Ahead {
    /// The path of the nearest predecessor.
    pub(super) predecessor: Box<str>,
    /// The path of the contender ahead of the predecessor, if it is to be watched too.
    pub(super) second: Option<Box<str>>,
    /// The contenders that must be gone for the predecessor to be the only one ahead, as far as they are known.
    pub(super) gap: Option<Box<Gap>>,
}

/// The watches of one waiting attempt.
#[derive(Default)]
pub(crate) struct Watches {
    own: Option<Watch>,
    /// Boxed, because waiters behind a node of their own client, which may be thousands, don't need it.
    ahead: Option<Box<WatchedAhead>>,
    /// Set if the predecessor is the only contender ahead.
    is_next_in_line: bool,
    /// Set once another client has asked for the lock.
    revoke_requested: bool,
    /// Set once the attempt has waited.
    has_waited: bool,
}

/// The watches of the contenders ahead.
struct WatchedAhead {
    /// The path of the predecessor.
    path: Box<str>,
    /// The watch on the predecessor. `None` if the node was gone before it could be watched, or the watch has fired.
    predecessor: Option<Watch>,
    second: Option<Second>,
}

/// The contender ahead of the predecessor.
struct Second {
    /// `None` if the node was gone before it could be watched.
    watch: Option<Watch>,
    gap: Option<Box<Gap>>,
}

/// The node that an event is about.
pub(super) enum WatchedNode {
    Own,
    Predecessor,
    /// The contender ahead of the predecessor, and the [gap](Ahead::gap) that it belongs to.
    Second(Option<Box<Gap>>),
}

impl Watches {
    /// Watches the nodes ahead, and the own node, unless they are watched already. Returns the predecessor's identity, if it is
    /// new.
    ///
    /// A missing predecessor is not an error. It has been deleted, or this server lags behind the one that listed it. In both
    /// cases [`event`](Self::event) returns `None`, and the attempt lists the queue again.
    pub(super) async fn watch(
        &mut self,
        link: &Link,
        own: &str,
        Ahead { predecessor, second, gap }: &mut Ahead,
    ) -> Result<Option<Arc<str>>, Fault> {
        // Discard the watches that were set on an earlier connection, because they would fire `LinkEnded` immediately.
        let own_watch = self.own.take().filter(|watch| !watch.has_ended());
        let (path, gap) = (predecessor.clone(), gap.take());
        let known = self.ahead.take().filter(|ahead| ahead.path == path);
        let known = known.and_then(|ahead| ahead.predecessor).filter(|watch| !watch.has_ended());
        let watch_own = async {
            match own_watch {
                Some(watch) => Ok((false, watch)),
                None => link.watch(own).await.map(|(data, watch)| (REVOCATIONS.contains(&&*data), watch)),
            }
        };
        let watch_predecessor = async {
            match known {
                Some(watch) => Ok((None, watch)),
                None => link.watch(&path).await.map(|(data, watch)| (identity(&data), watch)),
            }
        };
        let watch_second = OptionFuture::from(second.as_deref().map(|second| link.watch(second)));
        let (predecessor, own, second) = join3(watch_predecessor, watch_own, watch_second).await;
        let (revoke_requested, own) = own?;
        let (identity, predecessor) = match predecessor {
            Ok((identity, watch)) => (identity, Some(watch)),
            Err(Fault::Refused(Refusal::NoNode)) => (None, None),
            Err(fault) => return Err(fault),
        };
        self.is_next_in_line = gap.as_ref().is_some_and(|gap| gap.is_closed());
        let second = match second {
            Some(Ok((_, watch))) => Some(Second { watch: Some(watch), gap }),
            Some(Err(Fault::Refused(Refusal::NoNode))) => Some(Second { watch: None, gap }),
            // Do without this watch if an ACL forbids it. The attempt then lists the queue when the predecessor is gone.
            None | Some(Err(Fault::Refused(_))) => None,
            Some(Err(fault)) => return Err(fault),
        };
        self.own = Some(own);
        self.ahead = Some(Box::new(WatchedAhead { path, predecessor, second }));
        self.revoke_requested |= revoke_requested;
        self.has_waited = true;
        Ok(identity)
    }

    /// Watches only the attempt's own node. If this call is cancelled, a background task keeps the watch until it fires, because
    /// removing it would cost another request.
    pub(super) async fn watch_own(&mut self, link: &Arc<Link>, own: &str) -> Result<(), Fault> {
        let (link, own, (sender, answer)) = (link.clone(), own.to_owned(), oneshot::channel());
        spawn(async move {
            if let Err(Ok((_, mut unwanted))) = sender.send(link.watch(&own).await) {
                unwanted.wait().await;
            }
        });
        let (data, watch) = answer.await.unwrap_or(Err(Fault::Unknown))?;
        self.own = Some(watch);
        self.revoke_requested |= REVOCATIONS.contains(&&*data);
        self.has_waited = true;
        Ok(())
    }

    /// Waits for a notice from this client's contender ahead, such as its grant, or for a watch event of the attempt's own node.
    pub(super) fn notice_or_event(
        &mut self,
        receiver: &mut GrantReceiver,
    ) -> impl Future<Output = Result<Notice, WatchEvent>> {
        poll_fn(|cx| {
            // Poll the own node first, so that the lock is never granted on a node that is gone.
            if let Some(own) = &mut self.own
                && let Poll::Ready(event) = own.poll(cx)
            {
                self.own = None;
                return Poll::Ready(Err(event));
            }
            Pin::new(&mut *receiver).poll(cx).map(Ok)
        })
    }

    /// Waits for an event. Returns `None` if there is nothing to wait for. A watch that has fired is gone.
    pub(super) fn event(&mut self) -> impl Future<Output = Option<(WatchedNode, WatchEvent)>> {
        poll_fn(|cx| {
            let event = self.poll(cx);
            match (&event, &mut self.ahead) {
                (Poll::Ready(Some((WatchedNode::Own, _) | (_, WatchEvent::LinkEnded))), _) => self.own = None,
                (Poll::Ready(Some((WatchedNode::Predecessor, _))), Some(ahead)) => ahead.predecessor = None,
                _ => {}
            }
            event
        })
    }

    fn poll(&mut self, cx: &mut Context<'_>) -> Poll<Option<(WatchedNode, WatchEvent)>> {
        let (Some(own), Some(ahead)) = (&mut self.own, &mut self.ahead) else { return Poll::Ready(None) };
        let Some(predecessor) = &mut ahead.predecessor else { return Poll::Ready(None) };
        // Poll the own node first, so that the lock is never granted on a node that is gone.
        if let Poll::Ready(event) = own.poll(cx) {
            return Poll::Ready(Some((WatchedNode::Own, event)));
        }
        // Poll the contender ahead of the predecessor first. If both are gone, handling them in this order may grant the lock
        // without another listing.
        let second = ahead.second.as_mut().map_or(Poll::Pending, |second| match &mut second.watch {
            Some(watch) => watch.poll(cx),
            None => Poll::Ready(WatchEvent::Deleted),
        });
        if let Poll::Ready(event) = second {
            let gap = ahead.second.take().and_then(|second| second.gap);
            return Poll::Ready(Some((WatchedNode::Second(gap), event)));
        }
        predecessor.poll(cx).map(|event| Some((WatchedNode::Predecessor, event)))
    }

    /// Returns the path of the predecessor that was watched last.
    pub(crate) fn predecessor(&self) -> &str {
        self.ahead.as_ref().map_or("", |ahead| &ahead.path)
    }

    /// Returns whether the predecessor is known to be the only contender ahead.
    pub(super) fn is_next_in_line(&self) -> bool {
        self.is_next_in_line
    }

    /// Notes that the predecessor is the only contender ahead.
    pub(super) fn set_next_in_line(&mut self) {
        self.is_next_in_line = true;
    }

    /// Returns whether another client has asked for the lock meanwhile.
    pub(crate) fn is_revoke_requested(&self) -> bool {
        self.revoke_requested
    }

    /// Notes that the attempt has waited without watches.
    pub(super) fn note_wait(&mut self) {
        self.has_waited = true;
    }

    /// Returns whether the attempt has waited. If so, the guard must watch its node at once, because another client may have
    /// written a revoke request to it.
    pub(crate) fn has_waited(&self) -> bool {
        self.has_waited
    }

    /// Returns the watch on the attempt's own node, unless it has fired, so that the guard can reuse it.
    pub(crate) fn into_own(self) -> Option<Watch> {
        self.own
    }
}
