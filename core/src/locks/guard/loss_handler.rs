//! Keeps the nodes of a lost lock while the program reacts to the loss.

use std::sync::Arc;

use super::Guard;
use crate::error::Result;
use crate::locks::held::HeldNode;
use crate::runtime::ProcessBound;
use crate::session::Tenant;

/// Stands for a callback of a guard's loss that has not returned. Until it is dropped, the nodes of the lost lock stay, for 3/8
/// of the session timeout at most. For bindings that run such callbacks in an event loop.
#[doc(hidden)]
#[derive(Debug)]
pub struct LossHandler {
    _nodes: ProcessBound<HandledNodes>,
}

#[derive(Debug)]
struct HandledNodes(Vec<Arc<HeldNode>>);

impl Guard {
    /// Registers a [`LossHandler`].
    ///
    /// # Errors
    /// `FORKED` in a child of fork().
    #[doc(hidden)]
    pub fn loss_handler(&self) -> Result<LossHandler> {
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
