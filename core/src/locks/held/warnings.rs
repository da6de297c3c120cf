//! The log messages, metric labels and warnings on stderr for a lost node.

use std::sync::atomic::Ordering;

use super::HeldNode;
use super::state::{Holder, Phase};
use crate::metrics::labels::Reason;
use crate::runtime::{Runtime, callback, compute};
use crate::session::Loss;
use crate::util::stderr::{self, OnceEachProcess};

impl HeldNode {
    /// Returns the reason of a loss in metrics, or `None` if the program asked for it.
    pub(super) fn reason_of(&self, loss: Loss) -> Option<Reason> {
        // Don't count a deleted node as a loss if the client is closed. Closing the session deletes the node, and the node's
        // watch may fire before the lease keeper reports the close.
        let is_close = !loss.leaves_node() && self.session.is_closed();
        loss.reason().filter(|_| !is_close)
    }

    /// Logs the loss, once for each node.
    ///
    /// The holds call this, even if they are released before the report arrives. So nothing is logged for a lock that merely
    /// lingers in the client (`handoff/linger.rs`), which has no hold.
    pub(super) fn log_loss(&self, loss: Loss) {
        match loss {
            _ if self.is_loss_logged.swap(true, Ordering::AcqRel) => {}
            // Log a planned stop at debug level only, because thousands of shards may move at once.
            _ if self.reason_of(loss).is_none() => tracing::debug!(node = &*self.node, "lock given up"),
            _ => tracing::warn!(node = &*self.node, %loss, "lock lost"),
        }
    }

    /// Warns that the lost node blocks other clients, because the code under it has not noticed the loss.
    pub(super) fn warn_of_retention(&self) {
        let message = "lost in an outage, but the code under it has not noticed; while the session lasts, other clients wait until \
                       that code ends, checks its guard or listens for the loss";
        let node = self.node.clone();
        tracing::warn!(node = &*node, "{message}");
        callback::dispatch(move || stderr::print(&node, message));
    }

    /// Warns that the program may have abandoned this node's guard. `action` is what a call of the same client does with the node.
    pub(super) fn warn_of_kept_guard(&self, action: &str) {
        static WARNING: OnceEachProcess = OnceEachProcess::new();
        if !self.is_kept_guard_warned.swap(true, Ordering::AcqRel) {
            let message = format!(
                "a call {action} a guard that its own client has kept through an outage; if that guard is no longer in use, \
                 release it before acquiring the lock again"
            );
            let node = self.node.clone();
            tracing::warn!(node = &*node, "{message}");
            callback::dispatch(move || WARNING.print(&node, &message));
        }
    }

    /// Warns if the node was gone while the program used it, and the program never saw the loss. Called when the last hold has
    /// ended.
    pub(super) fn warn_if_loss_unseen(&self) {
        let mut state = self.state.lock();
        let was_unaware = std::mem::take(&mut state.holder) != Holder::Recipe && !state.is_loss_seen;
        let phase = state.phase;
        drop(state);
        let is_gone = match phase {
            _ if !was_unaware || self.session.is_closed() => return,
            Phase::Resigning { loss: Loss::Resigned, .. } | Phase::Lost(Loss::HeldTooLong) => return,
            Phase::Lost(Loss::SessionGone | Loss::NodeDeleted) | Phase::Forfeited => true,
            _ => self.session.is_gone(),
        };
        if is_gone && callback::check_may_wait().is_ok() {
            // Print on this thread, because the process may be about to exit.
            warn_of_unseen_loss(self.lost_node());
        } else if (is_gone || self.session.may_have_expired())
            && let Ok(runtime) = Runtime::get()
        {
            let (session, node) = (self.session.clone(), self.lost_node().to_owned());
            // Ask the servers first, because a process that was paused or cut off does not know yet whether its session has
            // expired.
            runtime.spawn(async move {
                if is_gone || session.confirm().await.is_err() {
                    compute(move || warn_of_unseen_loss(&node)).await;
                }
            });
        }
    }
}

fn warn_of_unseen_loss(node: &str) {
    static WARNING: OnceEachProcess = OnceEachProcess::new();
    WARNING.print(
        node,
        "lost while in use, so another client may have held it too; check the guard during long work",
    );
}
