//! Lets an upper layer follow an operation from its start, on the caller's thread, to its result.

use std::any::Any;
use std::sync::Arc;

use super::{Deadline, Op};

/// Receives the value of a running operation. It is dropped if the operation fails or is dropped.
pub(crate) trait SuccessHook: Send + Sync {
    fn succeed(self: Arc<Self>, value: &dyn Any);
}

/// Makes the hook when the operation starts. The second argument tells whether the calling thread waits for the operation.
type Start = Box<dyn FnOnce(Deadline, bool) -> Option<Arc<dyn SuccessHook>> + Send>;

/// Follows one operation.
pub(crate) enum Tracker {
    Ready(Start),
    Running(Arc<dyn SuccessHook>),
}

/// A tracker, and the function that finds its value in a result.
pub(super) type Tracked<T> = (Tracker, fn(&T) -> Option<&dyn Any>);

impl<T> Op<T> {
    pub(crate) fn tracked(mut self, tracker: Tracker, value_of: fn(&T) -> Option<&dyn Any>) -> Op<T> {
        self.tracked = Some((tracker, value_of));
        self
    }

    /// Removes the tracker, for an operation that wraps this one.
    pub(crate) fn take_tracker(&mut self) -> Option<Tracker> {
        self.tracked.take().map(|(tracker, _)| tracker)
    }

    pub(super) fn start_tracker(&mut self, deadline: Deadline, is_blocking: bool) {
        if let Some((Tracker::Ready(start), value_of)) = self.tracked.take() {
            self.tracked = start(deadline, is_blocking).map(|hook| (Tracker::Running(hook), value_of));
        }
    }
}
