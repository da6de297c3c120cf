//! Lets an upper layer follow an operation from its start, on the caller's thread, to its result.

use std::any::Any;

use super::{Deadline, Op};

/// Follows one operation. It is dropped if the operation fails or is dropped.
pub(crate) trait Tracker: Send {
    /// `is_blocking` tells whether the calling thread waits for the operation.
    fn start(&mut self, deadline: Deadline, is_blocking: bool);

    fn succeed(self: Box<Self>, value: &dyn Any);
}

/// A tracker, and the function that finds its value in a result.
pub(super) type Tracked<T> = (Box<dyn Tracker>, fn(&T) -> Option<&dyn Any>);

impl<T> Op<T> {
    pub(crate) fn tracked(
        mut self,
        tracker: Box<dyn Tracker>,
        value_of: fn(&T) -> Option<&dyn Any>,
    ) -> Op<T> {
        self.tracked = Some((tracker, value_of));
        self
    }

    /// Removes the tracker, for an operation that wraps this one.
    pub(crate) fn take_tracker(&mut self) -> Option<Box<dyn Tracker>> {
        self.tracked.take().map(|(tracker, _)| tracker)
    }
}
