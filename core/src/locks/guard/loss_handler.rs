//! Keeps the nodes of a lost lock while the program reacts to the loss.

use std::sync::Arc;
use std::time::Duration;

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
    /// Returns the grace period, for which a [`LossHandler`] keeps the nodes at most. Zero in a child of fork().
    #[doc(hidden)]
    pub fn grace(&self) -> Duration {
        self.session().map_or(Duration::ZERO, |session| session.grace())
    }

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
