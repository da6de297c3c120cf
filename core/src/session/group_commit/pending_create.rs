//! A create that was handed to the [group commit](super), seen from its caller.

use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

use tokio::sync::{Notify, oneshot};

use crate::session::link::Link;
use crate::session::protocol::{Created, Fault};

/// The state of a create that its caller and the group commit share.
#[derive(Debug, Default)]
pub(super) struct CreateProgress {
    given_up: AtomicBool,
    sent: AtomicBool,
    on_sent: Notify,
    created_directories: AtomicUsize,
}

impl CreateProgress {
    /// Returns whether the caller has cancelled the create, so that it must not be sent or retried.
    pub(super) fn is_given_up(&self) -> bool {
        self.given_up.load(Ordering::Relaxed)
    }

    /// Records that the create is being sent. Call it before sending.
    pub(super) fn note_sent(&self) {
        self.sent.store(true, Ordering::Release);
        self.on_sent.notify_one();
    }

    /// Records how many directories were created in the same transaction as the node. Call it before replying to the caller.
    pub(super) fn note_made_levels(&self, levels: usize) {
        self.created_directories.store(levels, Ordering::Release);
    }

    fn was_sent(&self) -> bool {
        self.sent.load(Ordering::Acquire)
    }
}

/// A create that waits to be sent, or for its answer.
pub(crate) struct PendingCreate {
    link: Arc<Link>,
    progress: Arc<CreateProgress>,
    answer: oneshot::Receiver<Result<Created, Fault>>,
    expects_new_directory: bool,
}

impl PendingCreate {
    pub(super) fn new(
        link: Arc<Link>,
        progress: Arc<CreateProgress>,
        answer: oneshot::Receiver<Result<Created, Fault>>,
        expects_new_directory: bool,
    ) -> PendingCreate {
        PendingCreate { link, progress, answer, expects_new_directory }
    }

    /// Returns whether the directory is probably missing, so that there is no queue to list.
    pub(crate) fn expects_new_directory(&self) -> bool {
        self.expects_new_directory
    }

    /// Returns how many directories were created in the same transaction as the node. If this is not zero, the node is the
    /// first child of its directory.
    pub(crate) fn created_directories(&self) -> usize {
        self.progress.created_directories.load(Ordering::Acquire)
    }

    /// Waits until the create has gone out for the first time, or the link has ended.
    pub(crate) fn sent(&self) -> impl Future<Output = ()> + use<> {
        let (link, progress) = (self.link.clone(), self.progress.clone());
        async move {
            tokio::select! {
                biased;
                () = progress.on_sent.notified() => {}
                _ = link.ended() => {}
            }
        }
    }

    /// Waits for the answer. The wait can be dropped and started again until then.
    pub(crate) async fn answer(&mut self) -> Result<Created, Fault> {
        (&mut self.answer).await.unwrap_or_else(|_| Err(self.link.unsent_fault()))
    }

    /// Returns whether a server may have received the create.
    pub(crate) fn was_sent(&self) -> bool {
        self.progress.was_sent()
    }

    /// Cancels the create, and waits until its outcome is known. Returns the node if it was created all the same. Fails if the
    /// connection was lost after the create was sent. The wait can be dropped and started again.
    ///
    /// A read on the same connection cannot replace this wait, because a throttled create may be sent again after the read.
    pub(crate) async fn give_up(&mut self) -> Result<Option<Created>, Fault> {
        self.progress.given_up.store(true, Ordering::Relaxed);
        match (&mut self.answer).await {
            Ok(Ok(created)) => Ok(Some(created)),
            Ok(Err(Fault::Refused(_))) => Ok(None),
            Ok(Err(fault)) => Err(fault),
            // The create was never applied: it was dropped from its group, or the link ended before it was sent.
            Err(_) if !self.was_sent() || !self.link.has_ended() => Ok(None),
            Err(_) => Err(self.link.unsent_fault()),
        }
    }
}

impl fmt::Debug for PendingCreate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("PendingCreate").finish_non_exhaustive()
    }
}
