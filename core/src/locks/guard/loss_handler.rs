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
struct HandledNodes(Vec<Arc<HeldNode>>);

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
        let handler = self.keep_nodes()?;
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
        self.note_heeded();
        self.keep_nodes()
    }

    pub(super) fn note_heeded(&self) {
        self.holds().iter().for_each(|hold| hold.held_node().note_heeded());
    }

    fn keep_nodes(&self) -> Result<LossHandler> {
        let nodes: Vec<_> = self.state.get()?.holds.iter().map(|hold| hold.held_node().clone()).collect();
        nodes.iter().for_each(|node| node.loss_handlers().add());
        Ok(LossHandler { _nodes: ProcessBound::new(HandledNodes(nodes)) })
    }
}

impl Drop for HandledNodes {
    fn drop(&mut self) {
        self.0.iter().for_each(|node| node.loss_handlers().remove());
    }
}
