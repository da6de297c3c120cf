//! Decides whether a held node is lost when the lease *lapses*, that is, ends without a renewal.
//!
//! The session often survives a lapse, and then no other client has had the lock. So a lapse is a loss only if the program can
//! observe it. A *block* is the code that runs under a guard: a `with` block, or a function passed to `run`.
//!
//! 1. The node is lost if the program listens for its loss, or checks a guard before the lease is renewed. A loss is final.
//!    Otherwise the node stays held. A node that a recipe holds for its own use is lost at once.
//! 2. If the check came from outside the block, such as from a health check, the block does not know of the loss. The lost node
//!    is then *retained*: it is not deleted until its blocks end, check the guard or listen. `max_hold`, a resignation, and the
//!    end of the node or its session also end the retention. The grace period begins only then (`grace.rs`). A leader whose node is
//!    retained still leads, unless a check or a write of its guard has failed with the loss, on whichever thread.
//! 3. A function that ran during a lapse loses its lock if the program has seen the loss of any other lock of the client, because
//!    it may have returned early for that reason. The loss of a job's lock affects only the jobs nested in that job.
//! 4. A thread or task may acquire a mutex again that it has in fact kept through the lapse. It then waits for itself, with a
//!    warning (`warnings.rs`). The old node stays, because its guard may have been passed to a worker that still runs. It is
//!    given up only if it has a declared owner, or is lost and retained by the caller's own block. A reentrant lock is
//!    re-entered instead, with the same warning if the program has seen a loss and no block runs under the node.

use std::sync::Arc;

use super::hold::Hold;
use super::state::{Event, Holder, Phase};
use super::{HeldNode, HoldState};
use crate::session::{Loss, TrackedNode, Waiting};

/// Marks a block as running under a node, until this is dropped.
pub(crate) struct Block {
    node: Arc<HeldNode>,
    owner: u64,
}

impl Drop for Block {
    fn drop(&mut self) {
        self.node.end_blocks(|owner| owner == self.owner);
    }
}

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

    /// Records that the code identified by `owners` has seen the loss. Blocks with these owner ids no longer retain the node.
    pub(crate) fn note_loss_seen(&self, owners: &[u64]) {
        let mut state = self.state.lock();
        state.is_loss_seen = true;
        let may_stop_others =
            state.phase.visible() == HoldState::Lost(Loss::LeaseEnded) && !state.is_independent;
        drop(state);
        if may_stop_others {
            self.session.note_loss_seen();
        }
        self.end_blocks(|owner| owners.contains(&owner));
    }

    /// Records that a listener was told of the loss. No block retains the node then, because a listener can
    /// stop them all.
    pub(crate) fn note_listener_notified(&self) {
        self.note_loss_seen(&[]);
        self.end_blocks(|_| true);
    }

    /// Returns whether the program has seen the loss. Code that returns afterwards may have stopped early.
    pub(crate) fn is_loss_seen(&self) -> bool {
        self.state.lock().is_loss_seen
    }
}

/// Retaining a lost node (step 2).
impl HeldNode {
    /// Records that a block runs under the node. `runners` are the ids of the thread and task that run it.
    pub(crate) fn open_block(self: &Arc<HeldNode>, owner: u64, runners: &[u64]) -> Block {
        let mut state = self.state.lock();
        // Forget which thread or task acquired the guard if a different one runs the block. Otherwise a new acquire by the
        // original requester would give up a lock that another task is now using (step 4).
        state.requester.take_if(|requester| !runners.contains(requester));
        state.blocks.push(owner);
        Block { node: self.clone(), owner }
    }

    fn end_blocks(&self, is_ending: impl Fn(u64) -> bool) {
        self.apply(|state| {
            state.blocks.retain(|owner| !is_ending(*owner));
            state.blocks.is_empty().then_some(Event::BlocksEnd)
        });
    }

    /// Records that a check or a guarded write has failed with the loss.
    pub(crate) fn note_loss_raised(&self) {
        self.state.lock().is_loss_raised = true;
    }

    pub(crate) fn is_loss_raised(&self) -> bool {
        self.state.lock().is_loss_raised
    }

    /// Returns whether the node is retained under a renewed lease, so that no other client can have the lock. Returns `false` to
    /// the blocks that retain it, which are identified by `owners`: they must learn of the loss.
    pub(crate) fn is_certainly_retained(&self, owners: &[u64]) -> bool {
        let is_own_block = self.state.lock().blocks.iter().any(|owner| owners.contains(owner));
        !is_own_block && self.is_retained() && self.session.is_alive()
    }

    /// Waits until the node is neither held nor retained.
    pub(crate) async fn retention_ended(&self) {
        self.ended().await;
        if self.is_retained() {
            Box::pin(self.retain()).await;
        }
    }

    async fn retain(&self) {
        let mut renewal = Waiting::new(&self.session);
        renewal.set_next_in_line();
        tokio::select! {
            biased;
            () = self.until(|phase| phase != Phase::Retained) => {}
            () = self.session.gone() => {}
        }
    }

    /// Ends the retention of this node and its companions, although their block is still running.
    pub(crate) fn forfeit(self: &Arc<HeldNode>) {
        self.end_retention(Event::Forfeit);
    }

    pub(super) fn end_retention(self: &Arc<HeldNode>, event: Event) {
        if self.is_retained() {
            self.with_companions().for_each(|node| _ = node.apply(|_| Some(event)));
        }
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

    fn is_interrupted(&self) -> bool {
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

    /// Called when the node's owner acquires the same lock again (step 4). Gives the node up if it was held through a lapse, no
    /// block is running under it, and the program has seen a loss since. It does not matter which code saw the loss, because an
    /// owner never passes its guard on.
    pub(crate) fn give_up_for_reacquire(self: &Arc<HeldNode>) {
        let is_in_block = !self.state.lock().blocks.is_empty();
        if !is_in_block {
            self.lose_if_interrupted();
        }
    }

    /// Called when the node's owner re-enters the lock (step 4). Only warns, because a program that starts again after a loss
    /// looks the same as a nested call, whose caller still needs the lock.
    pub(crate) fn warn_if_abandoned(&self) {
        if self.is_interrupted() && self.state.lock().blocks.is_empty() {
            self.warn_of_kept_guard("re-enters");
        }
    }

    /// Called when another acquire of this client is about to wait for this node (step 4). Gives the node up if the caller's own
    /// block retains it, or warns if the wait may never end.
    ///
    /// `requester` identifies the caller when the acquire starts, and is `None` once the acquire has found that it must wait.
    pub(super) fn give_up_or_warn_waiter(self: &Arc<HeldNode>, requester: Option<u64>) {
        let state = self.state.lock();
        let (is_requester, is_in_block) =
            (requester.is_some() && requester == state.requester, !state.blocks.is_empty());
        drop(state);
        if is_requester && is_in_block {
            self.forfeit();
        }
        // Don't warn about waiting for another thread's block, which normally ends by itself.
        let may_wait_forever = is_requester || (requester.is_none() && !is_in_block);
        if self.is_retained() || (may_wait_forever && self.has_lapsed() && self.is_current()) {
            self.warn_of_kept_guard("waits for");
        }
    }
}
