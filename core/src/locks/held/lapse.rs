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
//!    under it. Any other call that may wait for its own client forever is warned.
//! 5. If the last hold ends after a loss that nobody has seen, and the node really was gone, a warning is printed.

use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::SeqCst;

use parking_lot::Mutex;

use super::hold::Hold;
use super::{HeldNode, HoldState};
use crate::runtime::{Runtime, callback, compute};
use crate::session::{Loss, Tenant, Waiting};
use crate::util::few::Few;
use crate::util::stderr::OnceEachProcess;

/// What the program knows about the loss of a node.
#[derive(Default)]
pub(super) struct Retention {
    is_seen: AtomicBool,
    /// The program has the guard, rather than a recipe that will acquire the lock again.
    is_in_use: AtomicBool,
    is_cancellable: AtomicBool,
    /// The retained node has been or is being deleted under its holder.
    is_forfeited: AtomicBool,
    /// It belongs to a job in which no other job is nested.
    is_independent: AtomicBool,
    has_lapsed: AtomicBool,
    has_warned_waiter: AtomicBool,
    asker: Mutex<Option<u64>>,
    /// The owners of the blocks that run under the node and know of no loss.
    blocks: Mutex<Few<u64>>,
}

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

impl HeldNode {
    /// Notes that the node goes to a new guard, for which this thread or task has asked.
    pub(crate) fn grant_to(&self, asker: Option<u64>) {
        *self.retention.asker.lock() = asker;
        self.retention.has_lapsed.store(false, SeqCst);
    }

    /// Sets whether the program has the node's guard, rather than a recipe.
    pub(crate) fn set_in_use(&self, is_in_use: bool) {
        self.retention.is_in_use.store(is_in_use, SeqCst);
    }

    /// Notes that the function under the node has dropped its guard, so that it must be cancelled when the lease ends.
    pub(crate) fn set_cancellable(self: &Arc<HeldNode>) {
        self.retention.is_cancellable.store(true, SeqCst);
        self.lose_if_listened_to();
    }

    pub(crate) fn set_independent(&self, is_independent: bool) {
        self.retention.is_independent.store(is_independent, SeqCst);
    }

    /// Notes that a block runs under the node. `runners` are the numbers of its thread or task.
    pub(crate) fn open_block(self: &Arc<HeldNode>, owner: u64, runners: &[u64]) -> Block {
        // A guard that was passed on is no longer the asker's to give up.
        self.retention.asker.lock().take_if(|asker| !runners.contains(asker));
        self.retention.blocks.lock().push(owner);
        Block { node: self.clone(), owner }
    }

    fn end_blocks(&self, is_ending: impl Fn(u64) -> bool) {
        self.retention.blocks.lock().retain(|owner| !is_ending(*owner));
        if self.has_lease_ended() && !self.is_in_block() {
            self.changed.notify_waiters();
        }
    }

    fn is_in_block(&self) -> bool {
        !self.retention.blocks.lock().is_empty()
    }

    /// Declares the node lost if its session has ended, or if its lease has ended and step 1 does not wait for a look.
    pub(crate) fn lose_if_listened_to(self: &Arc<HeldNode>) {
        let is_listened_to = || {
            !self.retention.is_in_use.load(SeqCst)
                || self.retention.is_cancellable.load(SeqCst)
                || self.holds().iter().any(|hold| hold.is_listened_to())
        };
        if !self.session.is_alive() && (self.session.is_gone() || is_listened_to()) {
            self.lose_if_uncertain();
        }
    }

    pub(super) fn set_lapsed(&self) -> Option<u64> {
        self.retention.has_lapsed.store(true, SeqCst);
        *self.retention.asker.lock()
    }

    /// Returns whether the lease has lapsed since the node went to its current guard.
    pub(crate) fn has_lapsed(&self) -> bool {
        self.retention.has_lapsed.load(SeqCst)
    }

    /// Notes that code with these owners has seen the loss.
    pub(crate) fn note_seen(&self, owners: &[u64]) {
        if self.has_lease_ended() && !self.retention.is_independent.load(SeqCst) {
            self.session.note_loss_seen(owners);
        }
        self.retention.is_seen.store(true, SeqCst);
        self.end_blocks(|owner| owners.contains(&owner));
    }

    /// Notes that the loss has reached a listener, which code with these owners has registered. A listener stops every block.
    pub(crate) fn note_heard(&self, owners: &[u64]) {
        self.note_seen(owners);
        self.end_blocks(|_| true);
    }

    /// Returns whether the program has seen the loss. Code that returns afterwards may have stopped early.
    pub(crate) fn is_loss_seen(&self) -> bool {
        self.retention.is_seen.load(SeqCst)
    }

    fn has_lease_ended(&self) -> bool {
        self.state() == HoldState::Lost(Loss::LeaseEnded)
    }

    /// See step 2.
    pub(super) fn retains(&self) -> bool {
        self.has_lease_ended()
            && self.is_in_block()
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

    /// Does step 3.
    pub(crate) fn lose_if_interrupted(self: &Arc<HeldNode>) {
        self.lose_if_loss_seen(None);
    }

    /// Declares the node lost if it has been through a lapse, and `asker` has seen a loss. `None` stands for any code.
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
            let may_count = self.is_handing_over() && !self.is_loss_seen();
            may_count.then(|| self.add_hold(&mut self.holds.lock())).inspect(|hold| hold.keep_after_loss())
        })
    }

    /// Does step 4 for an owner that has promised to keep the guard to itself. So it does not matter which code has seen the loss.
    pub(crate) fn yield_to_owner(self: &Arc<HeldNode>) {
        if !self.is_in_block() {
            self.lose_if_interrupted();
        }
    }

    /// Does step 4 for a call that `asker` has just made, or with `None` for one that has found that it must wait.
    pub(super) fn yield_or_warn(self: &Arc<HeldNode>, asker: Option<u64>) {
        let is_asker = asker.is_some() && asker == *self.retention.asker.lock();
        let is_in_block = self.is_in_block();
        if is_asker && is_in_block {
            self.forfeit();
        } else if is_asker {
            self.lose_if_loss_seen(asker);
        }
        // Another thread's block ends by itself.
        let may_wait_forever = if is_in_block { is_asker } else { is_asker || asker.is_none() };
        if may_wait_forever
            && self.has_lapsed()
            && self.is_current()
            && !self.retention.has_warned_waiter.swap(true, SeqCst)
        {
            warn_of_own_waiter(self.node.clone());
        }
    }

    /// Does step 5.
    pub(super) fn warn_if_unseen(&self) {
        if !self.retention.is_in_use.swap(false, SeqCst) || self.is_loss_seen() || self.session.is_closed() {
            return;
        }
        let is_gone = match self.state() {
            HoldState::Lost(Loss::Resigned | Loss::HeldTooLong) => return,
            HoldState::Lost(Loss::SessionGone | Loss::NodeDeleted) => true,
            _ => self.retention.is_forfeited.load(SeqCst) || self.session.is_gone(),
        };
        if is_gone && callback::check_may_wait().is_ok() {
            // At once, because the process may be about to exit.
            warn_of_unseen_loss(self.lost_node());
        } else if (is_gone || self.session.may_have_expired())
            && let Ok(runtime) = Runtime::get()
        {
            let (session, node) = (self.session.clone(), self.lost_node().to_owned());
            // A process that was paused or cut off learns only later what has become of its session.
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

fn warn_of_own_waiter(node: Arc<str>) {
    static WARNING: OnceEachProcess = OnceEachProcess::new();
    let message = "a call waits for a guard that its own client has kept through an outage; if that guard is no longer in use, \
                   release it before acquiring the lock again";
    tracing::warn!(node = &*node, "{message}");
    callback::dispatch(move || WARNING.print(&node, message));
}
