//! Decides whether a held node is lost when the lease *lapses*, that is, ends without a renewal.
//!
//! The session often survives a lapse, and then no other client has had the lock. So a lapse is a loss only if the program can
//! observe it. A *block* is the code that runs under a guard: a `with` block, or a function passed to `run`.
//!
//! 1. The node is lost if the program listens for its loss, or checks a guard before the lease is renewed. A loss is final.
//!    Otherwise the node stays held. A node that a recipe holds for its own use is lost at once.
//! 2. The lost node is *retained* until its guards are released, whoever has checked or listened (`retention.rs`). A leader whose
//!    node is retained still leads, unless a listener was told, or a check or a write of its guard has failed with the loss.
//! 3. A function that ran during a lapse loses its lock if the program has seen the loss of any other lock of the client, because
//!    it may have returned early for that reason. The loss of a job's lock affects only the jobs nested in that job.
//! 4. A thread or task may acquire a mutex again that it has in fact kept through the lapse. It then waits for itself, with a
//!    warning (`warnings.rs`). The old node stays, because its guard may have been passed to a worker that still runs. It is
//!    given up only if it has a declared owner. A reentrant lock is re-entered instead, with the same warning if the program has
//!    seen a loss and no block runs under the node.

use std::sync::Arc;

use super::hold::Hold;
use super::state::Holder;
use super::{HeldNode, HoldState};
use crate::context::Context;
use crate::path::ZnodePath;
use crate::session::{Loss, TrackedNode};

/// Turning a lapse into a loss (step 1).
impl HeldNode {
    /// Resets the node for a new guard. `requester` is the id of the thread or task that acquires it, if that is known.
    pub(crate) fn grant_to(&self, requester: Option<u64>) {
        let mut state = self.state.lock();
        (state.requester, state.has_lapsed) = (requester, false);
    }

    /// Sets whether the guard has been handed to the user's program. If not, a recipe holds the node for its own use.
    pub(crate) fn set_in_use(&self, is_in_use: bool) {
        self.state.lock().holder = if is_in_use { Holder::Program } else { Holder::Recipe };
    }

    /// Records that the function running under the node has dropped its guard. It cannot check the lock, so a lapse cancels it.
    pub(crate) fn set_cancellable(self: &Arc<HeldNode>) {
        let mut state = self.state.lock();
        if state.holder == Holder::Program {
            state.holder = Holder::Cancellable;
        }
        drop(state);
        self.lose_if_listened_to();
    }

    /// Declares the node lost if its session or its lease has ended. The exception is a lapse while the program has the guard and
    /// is not listening for a loss: the node then stays held, and is lost only if the program checks it before the lease is
    /// renewed.
    pub(crate) fn lose_if_listened_to(self: &Arc<HeldNode>) {
        if self.session.is_alive() {
            return;
        }
        let is_program = self.state.lock().holder == Holder::Program;
        if !is_program || self.session.is_gone() || self.holds().iter().any(|hold| hold.is_listened_to()) {
            self.lose_if_uncertain();
        }
    }

    /// Returns whether the lease has lapsed since the node went to its current guard.
    pub(crate) fn has_lapsed(&self) -> bool {
        self.state.lock().has_lapsed
    }

    /// Records that the program has seen the loss.
    pub(crate) fn note_loss_seen(&self) {
        self.state.lock().is_loss_checked = true;
        self.note_loss_may_be_seen();
    }

    pub(super) fn is_loss_checked(&self) -> bool {
        self.state.lock().is_loss_checked
    }

    fn note_loss_may_be_seen(&self) {
        let mut state = self.state.lock();
        state.is_loss_seen = true;
        let may_stop_others =
            state.phase.visible() == HoldState::Lost(Loss::LeaseEnded) && !state.is_independent;
        drop(state);
        if may_stop_others {
            self.session.note_loss_seen();
        }
    }

    /// Records that a listener was told of the loss.
    pub(crate) fn note_listener_notified(&self) {
        self.note_loss_may_be_seen();
        self.note_loss_raised();
    }

    /// Records that a check or a guarded write has failed with the loss.
    pub(crate) fn note_loss_raised(&self) {
        self.state.lock().is_loss_raised = true;
    }

    pub(crate) fn is_loss_raised(&self) -> bool {
        self.state.lock().is_loss_raised
    }

    /// Returns whether the program has seen the loss. Code that returns afterwards may have stopped early.
    pub(crate) fn is_loss_seen(&self) -> bool {
        self.state.lock().is_loss_seen
    }
}

/// Nodes that stayed held through a lapse (steps 3 and 4).
impl HeldNode {
    /// Sets whether the node belongs to a job without nested jobs. Its loss then does not affect other locks (step 3).
    pub(crate) fn set_independent(&self, is_independent: bool) {
        self.state.lock().is_independent = is_independent;
    }

    /// Declares the node lost if it was held during a lapse, and the program has seen the loss of another lock since (step 3).
    pub(crate) fn lose_if_interrupted(self: &Arc<HeldNode>) {
        if self.is_interrupted() {
            self.give_up(self.likely_loss());
        }
    }

    pub(crate) fn is_interrupted(&self) -> bool {
        self.has_lapsed() && self.session.is_loss_seen_since(self.since)
    }

    /// Returns a new hold under which a job's completion can be recorded. Returns `None` if the lock is lost, unless the holder
    /// is resigning and the job has not seen that. A job that has seen a loss may have returned early.
    pub(crate) fn join_to_record(self: &Arc<HeldNode>) -> Option<Arc<Hold>> {
        // Treat the lock as the recipe's own from here on, so that a lapse fails the recording at once.
        self.set_in_use(false);
        self.lose_if_uncertain();
        self.lose_if_interrupted();
        self.join().or_else(|| {
            let may_count = self.is_resigning() && !self.is_loss_seen();
            may_count.then(|| self.add_hold(&mut self.holds.lock())).inspect(|hold| hold.keep_after_loss())
        })
    }

    /// Returns the nodes at `path` that `requester` has acquired, and held during a lapse (step 4).
    pub(crate) fn lapsed_of(context: &Context, path: &ZnodePath, requester: u64) -> Vec<Arc<HeldNode>> {
        let lapsed = context.supervisor().session_now().map(|session| session.lapsed_in(path));
        let nodes = lapsed.into_iter().flatten().filter_map(HeldNode::of);
        nodes.filter(|node| node.state.lock().requester == Some(requester)).collect()
    }

    /// Called when the node's owner re-enters the lock (step 4). Only warns, because a program that starts again after a loss
    /// looks the same as a nested call, whose caller still needs the lock.
    pub(crate) fn warn_if_abandoned(&self) {
        if self.is_interrupted() && !self.has_block() {
            self.warn_of_kept_guard("re-enters");
        }
    }

    /// Warns that a call of this client waits for this node, if the program may have abandoned its guard (step 4).
    pub(crate) fn warn_waiter(&self) {
        if self.is_retained() || self.has_lapsed() && self.is_current() {
            self.warn_of_kept_guard("waits for");
        }
    }
}
