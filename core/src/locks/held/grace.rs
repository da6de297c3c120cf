//! The grace period of a lost lock: how long its node stays while the holder winds down.
//!
//! 1. After an unplanned loss it is the reserve of the lease. By then the servers could have given the lock away themselves.
//! 2. A holder that resigns gets the client's `grace_period`, and the lease is renewed meanwhile.
//! 3. Any time beyond the reserve ends with the lease or with `max_hold`, so that the option extends neither.
//! 4. The grace period of a retained node begins when its retention ends (`lapse.rs`).

use std::future::pending;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use futures_util::future::join;
use tokio::time::{sleep, timeout};

use super::{HeldNode, HoldState};
use crate::session::{Loss, Waiting};

/// What can still happen to a node after its loss.
#[derive(Default)]
pub(super) struct Grace {
    is_overdue: AtomicBool,
    /// Its holder has resigned while it was retained.
    has_resigned_late: AtomicBool,
}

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
        if self.retains() {
            self.with_companions().for_each(|node| node.set(&node.grace.has_resigned_late));
        }
    }

    pub(super) fn has_resigned_late(&self) -> bool {
        self.grace.has_resigned_late.load(Ordering::SeqCst)
    }

    /// Returns whether the holder has resigned, and could otherwise still count on its lock.
    pub(crate) fn is_handing_over(&self) -> bool {
        self.state() == HoldState::Lost(Loss::Resigned) && !self.is_overdue() && self.session.is_alive()
    }

    /// Returns whether the node is being handed over, or was lost only because its own client was closed.
    pub(crate) fn is_loss_planned(&self) -> bool {
        let is_requested = matches!(self.state(), HoldState::Lost(loss) if self.reason_of(loss).is_none());
        self.is_handing_over() || (is_requested && self.session.is_closed())
    }

    /// Returns the length of the grace period, as far as it is known now.
    pub(crate) fn grace(&self) -> Duration {
        if self.is_handing_over() { self.session.grace() } else { self.session.reserve() }
    }

    /// Waits until the lost node may be deleted.
    pub(super) async fn deletable(self: Arc<HeldNode>) {
        self.retention_ended().await;
        tokio::select! {
            biased;
            () = self.loss_handlers.done() => {}
            () = self.clone().grace_ended() => {}
        }
    }

    /// Waits until the node is lost, and then for the length of its grace period. Never finishes if it is released.
    pub(crate) async fn grace_ended(self: Arc<HeldNode>) {
        match self.ended().await {
            HoldState::Lost(loss) if loss == Loss::Resigned || self.has_resigned_late() => {
                Box::pin(self.hand_over_ended()).await;
            }
            HoldState::Lost(_) => sleep(self.session.reserve()).await,
            HoldState::Held | HoldState::Released => pending().await,
        }
    }

    /// Does steps 2 and 3.
    async fn hand_over_ended(&self) {
        let mut renewal = Waiting::new(&self.session);
        renewal.set_next();
        let cut_short = async {
            tokio::select! {
                biased;
                () = self.until(|| self.is_overdue()) => {}
                () = self.session.lease_ended() => {}
            }
        };
        let _elapsed = timeout(self.session.grace(), join(sleep(self.session.reserve()), cut_short)).await;
    }

    /// Notes that `max_hold` has passed.
    pub(super) fn note_overdue(&self) {
        self.set(&self.grace.is_overdue);
    }

    pub(super) fn is_overdue(&self) -> bool {
        self.grace.is_overdue.load(Ordering::SeqCst)
    }
}
