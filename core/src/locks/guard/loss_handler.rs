//! Keeps the nodes of a lost lock while the program reacts to the loss.

use std::sync::Arc;

use super::Guard;
use crate::error::Result;
use crate::locks::held::acquirer::Acquirer;
use crate::locks::held::hold::{Hold, Listener};
use crate::locks::held::{HeldNode, HoldState};
use crate::locks::scope::thread_owner;
use crate::runtime::ProcessBound;
use crate::session::{Loss, TrackedNode};
use crate::util::debug::debug_fields;
use crate::util::few::Few;
use crate::util::once_callback::OnceCallback;

/// Represents a loss callback that has not returned. Until it is dropped, the nodes of the lost lock stay, for the grace period
/// at most. For bindings that run such callbacks in an event loop.
pub struct LossHandler {
    _nodes: ProcessBound<HandledNodes>,
}

debug_fields!(LossHandler);

impl LossHandler {
    /// Returns a function that keeps this handler until `callback` has returned.
    pub(super) fn around(self, callback: impl FnOnce(Loss) + Send) -> impl FnOnce(Loss) + Send {
        move |loss| {
            callback(loss);
            drop(self);
        }
    }
}

#[derive(Debug)]
struct HandledNodes {
    nodes: Vec<Arc<HeldNode>>,
    /// While these listeners exist, the lock is lost as soon as the lease ends. The program's loss handlers have one for each hold.
    /// Those that a binding registers for itself have none.
    _listeners: Few<Listener>,
}

impl Guard {
    /// Returns the reason if the lock is lost. Unlike a check by the program, this never turns a lapse into a loss.
    pub(crate) fn known_loss(&self) -> Result<Option<Loss>> {
        Ok(self.state.get()?.holds.iter().find_map(|hold| hold.peek_loss()))
    }

    /// Like [`is_held`](Guard::is_held), but never turns a lapse of the lease into a loss.
    pub(crate) fn is_certain(&self) -> bool {
        self.state.get().is_ok_and(|state| state.holds.iter().all(|hold| hold.is_certain()))
    }

    /// Sets whether the program works under this guard, rather than a recipe (`held/lapse.rs`).
    pub(crate) fn set_in_use(&self, is_in_use: bool) {
        self.holds().iter().for_each(|hold| hold.held_node().set_in_use(is_in_use));
    }

    /// Sets the code that gets this guard, which decides what a close does while the guard is bare (`held/acquirer.rs`).
    pub(crate) fn set_acquirer(&self, acquirer: Option<Acquirer>) {
        drop(self.holds().first().map(|hold| hold.replace_acquirer(acquirer)));
    }

    pub(crate) fn handle_loss(
        &self,
        handler: LossHandler,
        callback: impl FnOnce(Loss) + Send + 'static,
    ) -> Result<()> {
        self.register_once(&OnceCallback::new(handler.around(callback)), Hold::on_lost)
    }

    /// Records that a block, such as Python's `with`, runs under the lock until the guard is released. `entered_by`
    /// is the id of the thread or task that runs it.
    pub(crate) fn attach_block(&self, entered_by: u64) {
        self.set_acquirer(None);
        for hold in self.holds() {
            hold.attach(Box::new(hold.held_node().open_block(&[entered_by, thread_owner()])));
        }
    }

    /// Makes the loss final, because the calling code has found that the lock is not certainly held.
    pub(super) fn note_failed_check(&self) {
        note_failed_check(self.holds());
    }

    pub(crate) fn new_loss_handler(&self, is_listener: bool) -> Result<LossHandler> {
        let holds = &self.state.get()?.holds;
        let nodes: Vec<_> = holds.iter().map(|hold| hold.held_node().clone()).collect();
        nodes.iter().for_each(|node| node.loss_handlers().add());
        let listeners = holds.iter().filter(|_| is_listener).map(|hold| hold.listen()).collect();
        Ok(LossHandler { _nodes: ProcessBound::new(HandledNodes { nodes, _listeners: listeners }) })
    }
}

/// Makes the loss of these holds final, because the program has found that the lock is not certainly held.
pub(super) fn note_failed_check(holds: &[Arc<Hold>]) {
    // Declare nothing lost if any hold is released. Another thread may be releasing the guard, one hold after another.
    if holds.iter().all(|hold| hold.state() != HoldState::Released) {
        holds.iter().for_each(|hold| hold.note_failed_check());
    }
}

/// Records that a check or a write under these holds has failed with their loss (`held/lapse.rs`, step 2).
pub(super) fn note_loss_raised(holds: &[Arc<Hold>]) {
    let lost = holds.iter().filter(|hold| matches!(hold.state(), HoldState::Lost(_)));
    lost.for_each(|hold| hold.held_node().note_loss_raised());
}

impl Drop for HandledNodes {
    fn drop(&mut self) {
        self.nodes.iter().for_each(|node| node.loss_handlers().remove());
    }
}
