//! The grace period: how long the node of a lost lock stays for its loss handlers, or for a bare guard after a planned stop, and
//! how long a close waits for running code.
//!
//! 1. After an unplanned loss, it lasts 3/8 of the session timeout (`Session::lease_margin`). It cannot last longer, because the
//!    servers could have expired the session by then.
//! 2. After a resignation, it lasts for the client's `grace_period`, and the lease is renewed meanwhile.
//! 3. A `grace_period` longer than 3/8 of the session timeout is cut short when the lease ends or `max_hold` passes, so that a
//!    holder cannot extend either limit by resigning.
//! 4. The node may stay longer for its code (`retention.rs`). The grace period of a retained node begins when its retention ends.

use std::future::pending;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join;
use tokio::time::{sleep, timeout};

use super::state::{Event, Phase};
use super::{HeldNode, HoldState};
use crate::session::{Loss, Waiting, watch_kept_node};
use crate::util::time::Instant;

impl HeldNode {
    /// Tells the holders of this node and its companions to stop. The nodes stay until all their holds have ended.
    pub(crate) fn resign(self: &Arc<HeldNode>) {
        for node in self.with_companions() {
            node.holds().iter().for_each(|hold| hold.keep_after_loss());
        }
        self.lose_if_uncertain();
        self.give_up(Loss::Resigned);
        self.resign_if_retained();
    }

    /// Begins the grace period of a retained node and its companions.
    pub(super) fn resign_if_retained(self: &Arc<HeldNode>) {
        self.end_retention(Event::Resign);
    }

    /// Returns whether the holder has resigned while its lock is still safe: the lease is valid, and `max_hold` has not passed.
    pub(crate) fn is_resigning(&self) -> bool {
        self.phase() == (Phase::Resigning { loss: Loss::Resigned, is_overdue: false })
            && self.session.is_alive()
    }

    /// Returns when the holder resigned, if it [is resigning](HeldNode::is_resigning).
    pub(crate) fn resigning_since(&self) -> Option<Instant> {
        self.is_resigning().then(|| self.state.lock().lost_at).flatten()
    }

    /// Returns the rest of the grace period if the holder is resigning and knows it. Code that has not looked is not stopping.
    pub(crate) fn grace_left(&self) -> Duration {
        let since = self.resigning_since().filter(|_| self.is_loss_seen());
        since.map_or(Duration::ZERO, |since| self.session.grace().saturating_sub(since.elapsed()))
    }

    /// Returns whether the holder is resigning, or the node was lost only because its own client was closed.
    pub(crate) fn is_loss_planned(&self) -> bool {
        let is_requested = matches!(self.state(), HoldState::Lost(loss) if self.reason_of(loss).is_none());
        self.is_resigning() || (is_requested && self.session.is_closed())
    }

    /// Returns the length of the grace period that applies now.
    pub(crate) fn grace(&self) -> Duration {
        if self.is_resigning() { self.session.grace() } else { self.session.lease_margin() }
    }

    /// Waits until the lost node may be deleted.
    pub(super) async fn until_deletable(self: Arc<HeldNode>) {
        tokio::select! {
            biased;
            () = self.clone().stays_for_code() => {}
            () = watch_kept_node(self) => {}
        }
    }

    async fn stays_for_code(self: Arc<HeldNode>) {
        if timeout(self.session.lease_margin(), self.retention_ended()).await.is_err() {
            self.warn_of_retention();
            self.retention_ended().await;
        }
        tokio::select! {
            biased;
            () = self.loss_handlers.done() => {}
            () = self.clone().grace_ended() => self.warn_of_retention(),
        }
        self.code_ended().await;
    }

    /// Waits until the node is lost, and then for the length of its grace period. Never finishes if it is released.
    pub(crate) async fn grace_ended(self: Arc<HeldNode>) {
        self.ended().await;
        match self.phase() {
            Phase::Resigning { .. } => Box::pin(self.resignation_ended()).await,
            Phase::Retained | Phase::Lost(_) => sleep(self.session.lease_margin()).await,
            Phase::Held | Phase::Released => pending().await,
        }
    }

    /// Waits out the grace period of a holder that has resigned, and renews the lease meanwhile (steps 2 and 3).
    async fn resignation_ended(&self) {
        let mut renewal = Waiting::new(&self.session);
        renewal.set_next_in_line();
        let cut_short = async {
            tokio::select! {
                biased;
                () = self.until(|state| matches!(state.phase, Phase::Resigning { is_overdue: true, .. })) => {}
                () = self.session.lease_ended() => {}
            }
        };
        let _elapsed =
            timeout(self.session.grace(), join(sleep(self.session.lease_margin()), cut_short)).await;
    }
}
