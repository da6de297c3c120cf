//! Waiting behind another node of the same client: see [succession](crate::locks::succession).

use tokio::time::timeout;

use super::queued::Queued;
use super::{Interruption, State};
use crate::locks::succession::{
    GrantReceiver, MAX_AHEAD_TO_WATCH, Notice, POSITION_POLL_INTERVAL, WATCH_AFTER,
};
use crate::session::{Fault, Refusal, WatchEvent};

impl Queued<'_> {
    /// Waits behind a node of the same client until that one sends a notice (step 5).
    pub(super) async fn wait_behind_own(
        &mut self,
        receiver: &mut GrantReceiver,
    ) -> Result<State, Interruption> {
        let notice = match self.wait_unwatched(receiver).await {
            Some(notice) => notice,
            None => self.wait_watched(receiver).await?,
        };
        Ok(match notice {
            Notice::Granted if self.session.is_confirmed() => State::Granted,
            Notice::Granted | Notice::Unclear => State::Listing,
        })
    }

    /// Waits without a watch. Returns `None` when it is time to watch the own node.
    async fn wait_unwatched(&mut self, receiver: &mut GrantReceiver) -> Option<Notice> {
        let mut limit = WATCH_AFTER;
        loop {
            if let Ok(notice) = Box::pin(timeout(limit, &mut *receiver)).await {
                // Record the wait, which makes the guard watch its node at once, only if the notice is unclear. A grant needs no
                // such watch, because the release has checked that no revoke request was written to this node.
                if notice == Notice::Unclear {
                    self.watches.note_wait();
                }
                return Some(notice);
            }
            // Update the position, because contenders ahead may have left.
            self.attempt.blocker.set_ahead(receiver.max_ahead());
            if receiver.max_ahead() <= MAX_AHEAD_TO_WATCH {
                return None;
            }
            limit = POSITION_POLL_INTERVAL;
        }
    }

    /// Waits with a watch on the own node.
    async fn wait_watched(&mut self, receiver: &mut GrantReceiver) -> Result<Notice, Interruption> {
        loop {
            let watched = tokio::select! {
                // Poll `watch_own` first, so that a watch that the server has already set is stored and later passed to the
                // guard.
                biased;
                watched = Box::pin(self.watch_own()) => Ok(watched),
                // Don't make the notice wait until the watch is set, which can take long after a lost connection or behind
                // thousands of other watches.
                notice = &mut *receiver => Err(notice),
            };
            match watched {
                Err(notice) => {
                    self.watches.note_wait();
                    return Ok(notice);
                }
                Ok(Ok(())) => match self.watches.notice_or_event(receiver).await {
                    Ok(notice) => return Ok(notice),
                    Err(WatchEvent::Deleted) => return Err(Interruption::Requeue),
                    // Watch again. Either another client has asked for the lock, or the connection was lost.
                    Err(WatchEvent::Changed | WatchEvent::LinkEnded) => {}
                },
                Ok(Err(ended)) => return Err(ended),
            }
        }
    }

    /// Sets a watch on the attempt's own node, and retries after each lost connection.
    async fn watch_own(&mut self) -> Result<(), Interruption> {
        let permit = self.session.watch_permit().await;
        loop {
            let link = self.session.caught_up_link().await.map_err(|_| Interruption::Requeue)?;
            match self.watches.watch_own(&link, &self.own.path).await {
                Ok(()) => return Ok(()),
                Err(Fault::Unknown) => self.session.wait_reconnect(&link).await,
                // Do without the watch if an ACL forbids it. The release ahead still notifies the attempt.
                Err(Fault::Refused(Refusal::NotAuthorized)) => {
                    drop(permit);
                    return std::future::pending().await;
                }
                Err(fault) => return Err(self.attempt.interruption(fault)),
            }
        }
    }
}
