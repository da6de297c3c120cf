//! The grace period of a lost lock: how long its node stays while the holder winds down.
//!
//! 1. After an unplanned loss it is the reserve of the lease. By then the servers could have given the lock away themselves.
//! 2. A holder that resigns gets the client's `grace_period`, and the lease is renewed meanwhile.
//! 3. Any time beyond the reserve ends with the lease or with `max_hold`, so that the option extends neither.

use std::future::pending;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;

use futures_util::future::join;
use tokio::sync::Notify;
use tokio::time::{sleep, timeout};

use super::hold::Hold;
use super::{HeldNode, HoldState};
use crate::session::{Loss, Waiting};

/// What can still happen to a node after its loss.
#[derive(Default)]
pub(super) struct Grace {
    is_overdue: AtomicBool,
    overdue: Notify,
    is_heeded: AtomicBool,
}

impl HeldNode {
    /// Tells the holders of this node and its companions to stop. The nodes stay until all their holds have ended.
    pub(crate) fn resign(self: &Arc<HeldNode>) {
        let companions = self.companions.get().map(|all| all.lock().clone()).unwrap_or_default();
        for node in companions.iter().filter_map(Weak::upgrade).chain([self.clone()]) {
            node.holds().iter().for_each(|hold| hold.keep_after_loss());
        }
        self.lose_if_uncertain();
        self.give_up(Loss::Resigned);
    }

    /// Returns whether the holder has resigned, and could otherwise still count on its lock.
    pub(crate) fn is_handing_over(&self) -> bool {
        self.state() == HoldState::Lost(Loss::Resigned)
            && !self.grace.is_overdue.load(Ordering::Acquire)
            && self.session.is_alive()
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

    /// Waits until the node is lost, and then for its grace period. Never finishes if it is released.
    pub(crate) async fn grace_ended(self: Arc<HeldNode>) {
        match self.ended().await {
            HoldState::Lost(Loss::Resigned) => Box::pin(self.hand_over_ended()).await,
            HoldState::Lost(_) => sleep(self.session.reserve()).await,
            HoldState::Held | HoldState::Released => pending().await,
        }
    }

    /// Does steps 2 and 3.
    async fn hand_over_ended(&self) {
        let mut renewal = Waiting::new(&self.session);
        renewal.set_next();
        let cut_short = async {
            let overdue = self.grace.overdue.notified();
            if self.is_handing_over() {
                tokio::select! {
                    biased;
                    () = overdue => {}
                    () = self.session.lease_ended() => {}
                }
            }
        };
        let _elapsed = timeout(self.session.grace(), join(sleep(self.session.reserve()), cut_short)).await;
    }

    /// Notes that `max_hold` has passed.
    pub(super) fn note_overdue(&self) {
        self.grace.is_overdue.store(true, Ordering::Release);
        self.grace.overdue.notify_waiters();
    }

    /// Notes that the program has seen the loss, or listens for it. If its code returns after the loss, it may have stopped early.
    pub(crate) fn note_heeded(&self) {
        self.grace.is_heeded.store(true, Ordering::Release);
    }

    pub(crate) fn is_heeded(&self) -> bool {
        self.grace.is_heeded.load(Ordering::Acquire)
    }

    /// Returns a new hold on a node that is being handed over, unless its holder may have noticed that.
    pub(crate) fn join_unheeded(self: &Arc<HeldNode>) -> Option<Arc<Hold>> {
        let is_unheeded = self.is_handing_over() && !self.is_heeded();
        is_unheeded.then(|| self.add_hold(&mut self.holds.lock())).inspect(|hold| hold.keep_after_loss())
    }
}
