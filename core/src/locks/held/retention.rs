//! Keeps the node of a holder that has not been told of its loss.
//!
//! A session often survives the end of its lease, and many programs never look at their guard. Deleting the node would let a rival in.
//!
//! 1. A loss is *heeded* if the program has seen it, or is listening for it.
//! 2. After `LeaseEnded`, the node is *retained* until the loss is heeded or the last hold ends. Its grace period begins only then
//!    (`grace.rs`). The guard is lost all the same.
//! 3. Whatever would have ended the hold without an outage ends the retention too: `max_hold`, a resignation, or the end of the node or
//!    its session. So does an owner that asks for its lock again, because it would wait for itself.
//! 4. A job that has finished undisturbed retains its node until it is recorded. It may have returned early if the program has heeded
//!    the loss of any other lock of the client, except that of a job in which it is not nested.
//! 5. If the last hold ends unheeded and the node really was gone, a warning is printed, once for each process.

use std::sync::Arc;
use std::sync::atomic::Ordering::SeqCst;
use std::sync::atomic::{AtomicBool, AtomicU32};

use super::hold::Hold;
use super::{HeldNode, HoldState};
use crate::runtime::{Runtime, callback, compute};
use crate::session::{Loss, Tenant, Waiting};
use crate::util::stderr;

/// What the program knows about the loss of a node.
#[derive(Default)]
pub(super) struct Retention {
    is_seen: AtomicBool,
    listeners: AtomicU32,
    /// The program has the guard, rather than a recipe that will acquire the lock again.
    is_in_use: AtomicBool,
    /// The retained node has been or is being deleted under its holder.
    is_forfeited: AtomicBool,
    /// It belongs to a job in which no other job is nested.
    is_independent: AtomicBool,
    is_recording: AtomicBool,
}

impl HeldNode {
    /// Notes that the program has seen the loss. Code that returns afterwards may have stopped early.
    pub(crate) fn note_heeded(&self) {
        if !self.retention.is_seen.load(SeqCst) {
            if self.has_lease_ended() && !self.retention.is_independent.load(SeqCst) {
                self.session.note_interruption();
            }
            self.set(&self.retention.is_seen);
        }
    }

    pub(crate) fn begin_listening(&self) {
        self.retention.listeners.fetch_add(1, SeqCst);
        self.changed.notify_waiters();
    }

    pub(crate) fn end_listening(&self) {
        if matches!(self.state(), HoldState::Lost(_)) {
            self.note_heeded();
        }
        self.retention.listeners.fetch_sub(1, SeqCst);
    }

    /// See step 1.
    pub(crate) fn is_heeded(&self) -> bool {
        self.retention.listeners.load(SeqCst) > 0 || self.retention.is_seen.load(SeqCst)
    }

    pub(crate) fn has_lease_ended(&self) -> bool {
        self.state() == HoldState::Lost(Loss::LeaseEnded)
    }

    /// See steps 2 to 4.
    pub(super) fn retains(&self) -> bool {
        self.has_lease_ended()
            && (!self.is_heeded() || self.is_recording())
            && self.has_guards()
            && !(self.is_overdue() || self.has_resigned_late() || self.retention.is_forfeited.load(SeqCst))
            && !self.session.is_gone()
    }

    /// Waits until the node is neither held nor retained. Returns its final state.
    pub(crate) async fn retention_ended(&self) -> HoldState {
        let state = self.ended().await;
        if self.retains() {
            Box::pin(self.retain()).await;
        }
        state
    }

    async fn retain(&self) {
        let mut renewal = Waiting::new(&self.session);
        renewal.set_next();
        tokio::select! {
            biased;
            () = self.until(|| !self.retains()) => {}
            () = self.session.gone() => {}
        }
    }

    /// Ends the retention of this node and its companions, although their holder is still working.
    pub(crate) fn forfeit(self: &Arc<HeldNode>) {
        if self.retains() {
            self.with_companions().for_each(|node| node.set(&node.retention.is_forfeited));
        }
    }

    pub(crate) fn set_independent(&self, is_independent: bool) {
        self.retention.is_independent.store(is_independent, SeqCst);
    }

    /// Returns a hold for step 4, unless the job may have returned early because it was told to stop.
    pub(crate) fn join_to_record(self: &Arc<HeldNode>) -> Option<Arc<Hold>> {
        self.lose_if_uncertain();
        let hold = self.join().or_else(|| {
            let may_exist = self.has_lease_ended() && !self.is_overdue();
            let may_count =
                self.is_handing_over() || may_exist && !self.session.is_interrupted_since(self.since);
            let hold = (may_count && !self.is_heeded()).then(|| self.add_hold(&mut self.holds.lock()));
            hold.inspect(|hold| hold.keep_after_loss())
        })?;
        self.retention.is_recording.store(true, SeqCst);
        // If the node is gone, the job's caller gets an error.
        self.set_in_use(false);
        Some(hold)
    }

    pub(crate) fn is_recording(&self) -> bool {
        self.retention.is_recording.load(SeqCst)
    }

    pub(crate) fn set_in_use(&self, is_in_use: bool) {
        self.retention.is_in_use.store(is_in_use, SeqCst);
    }

    /// Does step 5.
    pub(super) fn warn_if_unheeded(&self) {
        if !self.retention.is_in_use.swap(false, SeqCst) || self.is_heeded() || self.session.is_closed() {
            return;
        }
        let is_gone = match self.state() {
            HoldState::Lost(Loss::Resigned | Loss::HeldTooLong) => return,
            HoldState::Lost(Loss::SessionGone | Loss::NodeDeleted) => true,
            _ => self.retention.is_forfeited.load(SeqCst) || self.session.is_gone(),
        };
        if is_gone && callback::check_may_wait().is_ok() {
            // At once, because the process may be about to exit.
            warn(self.lost_node());
        } else if (is_gone || self.session.may_have_expired())
            && let Ok(runtime) = Runtime::get()
        {
            let (session, node) = (self.session.clone(), self.lost_node().to_owned());
            // A process that was paused or cut off learns only later what has become of its session.
            runtime.spawn(async move {
                if is_gone || session.confirm().await.is_err() {
                    compute(move || warn(&node)).await;
                }
            });
        }
    }
}

fn warn(node: &str) {
    stderr::print_once(
        node,
        "lost while in use, so another client may have held it too; check the guard during long work",
    );
}
