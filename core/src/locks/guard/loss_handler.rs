//! Keeps the nodes of a lost lock while the program reacts to the loss.

use std::sync::Arc;
use std::time::Duration;

use super::Guard;
use crate::error::Result;
use crate::locks::held::HeldNode;
use crate::locks::held::hold::Hold;
use crate::runtime::ProcessBound;
use crate::session::{Loss, Tenant};
use crate::util::debug::debug_fields;

/// Stands for a callback of a guard's loss that has not returned. Until it is dropped, the nodes of the lost lock stay, for the
/// grace period at most. For bindings that run such callbacks in an event loop.
#[doc(hidden)]
pub struct LossHandler {
    _nodes: ProcessBound<HandledNodes>,
}

debug_fields!(LossHandler);

#[derive(Debug)]
struct HandledNodes {
    nodes: Vec<Arc<HeldNode>>,
    /// The handler is the program's, rather than a binding's.
    is_listener: bool,
}

impl Guard {
    /// Returns the grace period, for which a [`LossHandler`] keeps the nodes at most. Zero in a child of fork().
    #[doc(hidden)]
    pub fn grace(&self) -> Duration {
        self.hold().map_or(Duration::ZERO, |hold| hold.held_node().grace())
    }

    /// Returns whether the guard is lost only because of a planned stop, so that a cleanup may finish.
    #[doc(hidden)]
    pub fn is_handing_over(&self) -> bool {
        self.hold().is_ok_and(|hold| hold.held_node().is_loss_planned())
    }

    /// Like [`on_lost`](Guard::on_lost), for a binding that listens whether or not the program does.
    ///
    /// # Errors
    /// `FORKED` in a child of fork().
    #[doc(hidden)]
    pub fn relay_loss(&self, callback: impl FnOnce(Loss) + Send + 'static) -> Result<()> {
        self.handle_loss(self.keep_nodes(false)?, callback)
    }

    /// Returns what [`loss`](Guard::loss) would, for a binding's bookkeeping: the program has not seen the loss by that.
    ///
    /// # Errors
    /// `FORKED`.
    #[doc(hidden)]
    pub fn peek_loss(&self) -> Result<Option<Loss>> {
        Ok(self.state.get()?.holds.iter().find_map(|hold| hold.loss()))
    }

    /// Returns what [`is_held`](Guard::is_held) would, in the manner of [`peek_loss`](Guard::peek_loss).
    #[doc(hidden)]
    pub fn peek_held(&self) -> bool {
        self.state.get().is_ok_and(|state| state.holds.iter().all(|hold| hold.check().is_ok()))
    }

    /// Sets whether the program works under this guard, so that a loss that it overlooks deserves a warning.
    pub(crate) fn set_in_use(&self, is_in_use: bool) {
        self.holds().iter().for_each(|hold| hold.held_node().set_in_use(is_in_use));
    }

    pub(super) fn handle_loss(
        &self,
        handler: LossHandler,
        callback: impl FnOnce(Loss) + Send + 'static,
    ) -> Result<()> {
        let handle = move |loss| {
            callback(loss);
            drop(handler);
        };
        self.on_first(handle, Hold::on_lost)
    }

    /// Registers a [`LossHandler`].
    ///
    /// # Errors
    /// `FORKED` in a child of fork().
    #[doc(hidden)]
    pub fn loss_handler(&self) -> Result<LossHandler> {
        self.keep_nodes(true)
    }

    pub(super) fn note_heeded(&self) {
        self.holds().iter().for_each(|hold| hold.note_heeded());
    }

    fn keep_nodes(&self, is_listener: bool) -> Result<LossHandler> {
        let nodes: Vec<_> = self.state.get()?.holds.iter().map(|hold| hold.held_node().clone()).collect();
        nodes.iter().for_each(|node| node.loss_handlers().add());
        if is_listener {
            nodes.iter().for_each(|node| node.begin_listening());
        }
        Ok(LossHandler { _nodes: ProcessBound::new(HandledNodes { nodes, is_listener }) })
    }
}

impl Drop for HandledNodes {
    fn drop(&mut self) {
        if self.is_listener {
            self.nodes.iter().for_each(|node| node.end_listening());
        }
        self.nodes.iter().for_each(|node| node.loss_handlers().remove());
    }
}
