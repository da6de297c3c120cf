//! The log messages, metric labels and warnings on stderr for a lost node.

use std::sync::atomic::Ordering;

use super::HeldNode;
use super::state::Phase;
use crate::metrics::labels::Reason;
use crate::runtime::callback;
use crate::session::Loss;
use crate::util::stderr::{self, OnceEachProcess};

impl HeldNode {
    /// Returns the reason of a loss in metrics, or `None` if the program asked for it or it is harmless.
    pub(super) fn reason_of(&self, loss: Loss) -> Option<Reason> {
        // Don't count a deleted node as a loss if the client is closed. Closing the session deletes the node, and the node's
        // watch may fire before the lease keeper reports the close.
        let is_close = !loss.leaves_node() && self.session.is_closed();
        loss.reason().filter(|_| !is_close && !self.is_loss_harmless.load(Ordering::Acquire))
    }

    /// Sets whether the holder only waits, so that a loss interrupts no work and is neither counted nor logged.
    pub(crate) fn set_loss_harmless(&self, is_harmless: bool) {
        self.is_loss_harmless.store(is_harmless, Ordering::Release);
    }

    /// Logs the loss, once for each node.
    ///
    /// The holds call this, even if they are released before the report arrives. A lock that lingers in the client
    /// (`handoff/linger.rs`) has no hold, so its loss is logged only if it may have hit the last guard (`late_loss.rs`).
    pub(super) fn log_loss(&self, loss: Loss) {
        match loss {
            // Log a planned stop at debug level only, because thousands of shards may move at once.
            _ if self.reason_of(loss).is_none() => tracing::debug!(node = &*self.node, "lock given up"),
            _ if self.is_loss_logged.swap(true, Ordering::AcqRel) => {}
            _ => tracing::warn!(node = &*self.node, %loss, "lock lost"),
        }
    }

    /// Warns once that the node blocks other clients, if it stays for its code (`retention.rs`).
    pub(crate) fn warn_of_retention(&self) {
        let state = self.state.lock();
        let message = match state.phase {
            _ if state.cut_short.is_some() || self.session.is_gone() && !self.session.is_closed() => return,
            Phase::Retained if state.blocks == 0 => {
                "lost in an outage, but its guard was not released; other clients wait until you release it, or max_hold passes"
            }
            Phase::Retained => {
                "lost in an outage, but the code under it is still running; other clients wait until it ends, so make it check \
                 its guard and return, or set max_hold"
            }
            Phase::Lost(Loss::SessionGone) | Phase::Held | Phase::Resigning { .. } if state.blocks > 0 => {
                "a function is still running after its grace period; other clients wait until it ends, so make it check its \
                 guard and return, or set max_hold; if its steps just take longer, raise the grace period"
            }
            _ => return,
        };
        drop(state);
        if !self.is_retention_warned.swap(true, Ordering::AcqRel) {
            let node = self.node.clone();
            tracing::warn!(node = &*node, "{message}");
            callback::dispatch(move || stderr::print(&node, message));
        }
    }

    /// Warns that a bare guard keeps this node beyond the grace period of a close.
    pub(super) fn warn_of_kept_lock(&self) {
        const MESSAGE: &str = "its client is closed, but its guard was not released within the grace period; other clients wait \
                               until you release it, or the process ends";
        let node = self.node.clone();
        tracing::warn!(node = &*node, "{MESSAGE}");
        callback::dispatch(move || stderr::print(&node, MESSAGE));
    }

    /// Warns that this node is freed although its bare guard may still be in use.
    pub(super) fn warn_of_freed_guard(&self) {
        const MESSAGE: &str = "freed by a close after the grace period, because its guard was dropped, or this process has asked for \
                               the lock again; release the guard before the close";
        let node = self.node.clone();
        tracing::warn!(node = &*node, "{MESSAGE}");
        callback::dispatch(move || stderr::print(&node, MESSAGE));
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
}
