//! A watch of a node, which ends with its link at the latest.

use std::future::{Future, poll_fn};
use std::pin::Pin;
use std::task::{Context, Poll};

use tokio::sync::watch;

use super::fault::LinkEnd;

/// The event that ended a [`Watch`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum WatchEvent {
    Deleted,
    Changed,
    /// The link ended, so nothing is known of the node any more.
    LinkEnded,
}

/// The event that a server sends for a watch. It must not be polled once its link has ended.
pub(crate) type Notification = Pin<Box<dyn Future<Output = WatchEvent> + Send>>;

/// A one-shot watch of a node. Dropping it removes it from the server.
pub(crate) struct Watch {
    notification: Notification,
    link_end: watch::Receiver<Option<LinkEnd>>,
}

impl Watch {
    pub(crate) fn new(notification: Notification, link_end: watch::Receiver<Option<LinkEnd>>) -> Watch {
        Watch { notification, link_end }
    }

    /// Returns whether the watch belongs to a connection that has ended, so that it tells nothing about the node any more.
    pub(crate) fn has_ended(&self) -> bool {
        self.link_end.borrow().is_some()
    }

    /// Waits for the watch to fire. The wait can be dropped and started again until then.
    pub(crate) fn wait(&mut self) -> impl Future<Output = WatchEvent> {
        poll_fn(|cx| self.poll(cx))
    }

    /// Polls for the event that [`wait`](Watch::wait) waits for, for callers that wait for several things.
    pub(crate) fn poll(&mut self, cx: &mut Context<'_>) -> Poll<WatchEvent> {
        // Check the link first, because zookeeper-client panics when a watch is polled after its task was aborted. The link
        // publishes its end before the abort, and the abort wakes this task.
        if self.link_end.borrow().is_some() {
            return Poll::Ready(WatchEvent::LinkEnded);
        }
        self.notification.as_mut().poll(cx)
    }
}
