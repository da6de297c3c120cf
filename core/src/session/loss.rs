//! The reasons for which a lock is lost, and the count of the handlers that a loss waits for.

use std::fmt;
use std::sync::atomic::{AtomicUsize, Ordering};

use tokio::sync::Notify;

use crate::metrics::labels::Reason;

/// The reason why a lock is no longer held although it was not released.
///
/// # Examples
/// ```no_run
/// use zkcoord::Loss;
///
/// # async fn example(client: zkcoord::Client) -> zkcoord::Result<()> {
/// let guard = client.mutex("/locks/report").acquire().await?;
/// match guard.lost().await? {
///     Loss::NodeDeleted => println!("another client deleted the lock's node"),
///     loss => println!("the lock is lost: {loss}"),
/// }
/// # Ok(()) }
/// ```
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Loss {
    /// No server confirmed the session for so long that the servers may have ended it.
    LeaseEnded,
    /// The session has ended.
    SessionGone,
    /// Another client deleted the lock's node.
    NodeDeleted,
    /// The lock was held for longer than its holder had [allowed](crate::Guard::max_hold).
    HeldTooLong,
    /// The holder [resigned](crate::Election::resign) from leading, gave up a [shard](crate::Shards) for another worker, or is
    /// [closing](crate::Client::close) its client. [Guarded writes](crate::Guard::set_data) still succeed, for a last checkpoint.
    Resigned,
}

impl Loss {
    /// Returns whether the lock's node may exist after the loss, so that it must be deleted.
    pub(crate) fn leaves_node(self) -> bool {
        !matches!(self, Loss::SessionGone | Loss::NodeDeleted)
    }

    /// Returns the label under which the metrics count this loss. A resignation has none, because it is intentional and should
    /// not trigger alerts.
    pub(crate) fn reason(self) -> Option<Reason> {
        match self {
            Loss::LeaseEnded => Some(Reason::LeaseEnded),
            Loss::SessionGone => Some(Reason::SessionGone),
            Loss::NodeDeleted => Some(Reason::NodeDeleted),
            Loss::HeldTooLong => Some(Reason::MaxHold),
            Loss::Resigned => None,
        }
    }
}

impl fmt::Display for Loss {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Loss::LeaseEnded => "no server confirmed the session within its lease",
            Loss::SessionGone => "the session is over",
            Loss::NodeDeleted => "its node was deleted by somebody else",
            Loss::HeldTooLong => "it was held for longer than max_hold",
            Loss::Resigned => "its holder resigned",
        })
    }
}

/// Counts the unfinished loss handlers of one node. The deletion of a lost node waits for them. A handler is counted from its
/// registration rather than from its call, so that the node is not deleted before the handler starts. It stops counting when it
/// returns or is dropped.
#[derive(Debug, Default)]
pub(crate) struct LossHandlers {
    count: AtomicUsize,
    none_left: Notify,
}

impl LossHandlers {
    pub(crate) fn add(&self) {
        self.count.fetch_add(1, Ordering::AcqRel);
    }

    pub(crate) fn remove(&self) {
        if self.count.fetch_sub(1, Ordering::AcqRel) == 1 {
            self.none_left.notify_one();
        }
    }

    pub(crate) fn are_done(&self) -> bool {
        self.count.load(Ordering::Acquire) == 0
    }

    pub(crate) async fn done(&self) {
        while !self.are_done() {
            self.none_left.notified().await;
        }
    }
}
