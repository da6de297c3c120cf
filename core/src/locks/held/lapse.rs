//! What a lapse of the lease means for a held node. The session often survives a lapse, and then nobody else has had the lock.
//!
//! 1. The node is lost if the program *listens* for its loss, or *looks* at a guard before the lease is renewed. A loss is final.
//!    Otherwise the node stays held. A node that a recipe holds for itself is lost at once.
//! 2. If other code has looked, such as a health check, the lost node is *retained* for the blocks that run under it, until they end,
//!    look or listen. `max_hold`, a resignation, and the end of the node or its session end that too. The grace period of the node
//!    begins only then (`grace.rs`).
//! 3. A function that has run during a lapse may have returned early if the program has seen the client lose another lock. Its own lock
//!    is then lost too. The loss of a job counts only for the jobs that are nested in it.
//! 4. A thread or task that has seen a loss gives up a mutex that it kept through the lapse by asking for it again, unless a block runs
//!    under it. Any other call that may wait for its own client forever is warned (`warnings.rs`).

use std::sync::Arc;

use super::hold::Hold;
use super::state::{Event, Holder, Phase};
use super::{HeldNode, HoldState};
use crate::session::{Loss, TrackedNode, Waiting};

/// A block or function that runs under a node until this is dropped.
pub(crate) struct Block {
    node: Arc<HeldNode>,
    owner: u64,
}

impl Drop for Block {
    fn drop(&mut self) {
        self.node.end_blocks(|owner| owner == self.owner);
    }
}

/// Step 1.
impl HeldNode {
    /// Notes that the node goes to a new guard, for which this thread or task has asked.
    pub(crate) fn grant_to(&self, asker: Option<u64>) {
        let mut state = self.state.lock();
        (state.asker, state.has_lapsed) = (asker, false);
    }

    /// Sets whether the program has the node's guard, rather than a recipe.
    pub(crate) fn set_in_use(&self, is_in_use: bool) {
        self.state.lock().holder = if is_in_use { Holder::Program } else { Holder::Recipe };
    }

    /// Notes that the function under the node has dropped its guard, so that it must be cancelled when the lease ends.
    pub(crate) fn set_cancellable(self: &Arc<HeldNode>) {
        let mut state = self.state.lock();
        if state.holder == Holder::Program {
            state.holder = Holder::Cancellable;
        }
        drop(state);
        self.lose_if_listened_to();
    }

    /// Declares the node lost if its session has ended, or if its lease has ended and the loss cannot wait for a look.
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

    /// Notes that code with these owners has seen the loss.
    pub(crate) fn note_seen(&self, owners: &[u64]) {
        let mut state = self.state.lock();
        state.is_loss_seen = true;
        let may_stop_others =
            state.phase.visible() == HoldState::Lost(Loss::LeaseEnded) && !state.is_independent;
        drop(state);
        if may_stop_others {
            self.session.note_loss_seen(owners);
        }
        self.end_blocks(|owner| owners.contains(&owner));
    }

    /// Notes that the loss has reached a listener, which code with these owners has registered. A listener stops every block.
    pub(crate) fn note_heard(&self, owners: &[u64]) {
        self.note_seen(owners);
        self.end_blocks(|_| true);
    }

    /// Returns whether the program has seen the loss. Code that returns afterwards may have stopped early.
    pub(crate) fn is_loss_seen(&self) -> bool {
        self.state.lock().is_loss_seen
    }
}

/// Step 2.
impl HeldNode {
    /// Notes that a block runs under the node. `runners` are the numbers of its thread or task.
    pub(crate) fn open_block(self: &Arc<HeldNode>, owner: u64, runners: &[u64]) -> Block {
        let mut state = self.state.lock();
        // A guard that was passed on is no longer the asker's to give up.
        state.asker.take_if(|asker| !runners.contains(asker));
        state.blocks.push(owner);
        Block { node: self.clone(), owner }
    }

    fn end_blocks(&self, is_ending: impl Fn(u64) -> bool) {
        self.apply(|state| {
            state.blocks.retain(|owner| !is_ending(*owner));
            state.blocks.is_empty().then_some(Event::BlocksEnd)
        });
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
        renewal.set_next();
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

/// Steps 3 and 4.
impl HeldNode {
    /// Sets whether the node belongs to a job in which no other job is nested.
    pub(crate) fn set_independent(&self, is_independent: bool) {
        self.state.lock().is_independent = is_independent;
    }

    /// Declares the node lost if it has been through a lapse, and the program has seen the loss of another.
    pub(crate) fn lose_if_interrupted(self: &Arc<HeldNode>) {
        self.lose_if_loss_seen(None);
    }

    /// Does the same if `asker` has seen the loss. `None` stands for any code.
    fn lose_if_loss_seen(self: &Arc<HeldNode>, asker: Option<u64>) {
        if self.has_lapsed() && self.session.is_loss_seen_since(asker, self.since) {
            self.give_up(self.likely_loss());
        }
    }

    /// Returns a hold for the record of a job, unless the job may have returned early because it was told to stop.
    pub(crate) fn join_to_record(self: &Arc<HeldNode>) -> Option<Arc<Hold>> {
        // The recipe holds the lock for itself from now on, so a lapse fails the job at once.
        self.set_in_use(false);
        self.lose_if_uncertain();
        self.lose_if_interrupted();
        self.join().or_else(|| {
            let may_count = self.is_resigning() && !self.is_loss_seen();
            may_count.then(|| self.add_hold(&mut self.holds.lock())).inspect(|hold| hold.keep_after_loss())
        })
    }

    /// Does step 4 for an owner that has promised to keep the guard to itself. So it does not matter which code has seen the loss.
    pub(crate) fn yield_to_owner(self: &Arc<HeldNode>) {
        let is_in_block = !self.state.lock().blocks.is_empty();
        if !is_in_block {
            self.lose_if_interrupted();
        }
    }

    /// Does step 4 for a call that `asker` has just made, or with `None` for one that has found that it must wait.
    pub(super) fn yield_or_warn(self: &Arc<HeldNode>, asker: Option<u64>) {
        let state = self.state.lock();
        let (is_asker, is_in_block) = (asker.is_some() && asker == state.asker, !state.blocks.is_empty());
        drop(state);
        if is_asker && is_in_block {
            self.forfeit();
        } else if is_asker {
            self.lose_if_loss_seen(asker);
        }
        // Another thread's block ends by itself, unless it has reacted to a loss by waiting for this call.
        let may_wait_forever = is_asker || (asker.is_none() && !is_in_block);
        if self.is_retained() || (may_wait_forever && self.has_lapsed() && self.is_current()) {
            self.warn_of_own_waiter();
        }
    }
}
