//! Records an acquire for `zkcoord why`, from the start of its operation until it fails or its guard is released.

use std::any::Any;
use std::panic::Location;
use std::sync::Arc;

use super::guard::Guard;
use super::why::{Call, Origin, Site, Wanted};
use crate::context::SharedContext;
use crate::op::{Op, SuccessHook, Tracker};

impl SuccessHook for Call {
    fn succeed(self: Arc<Self>, guard: &dyn Any) {
        // In a child of fork(), a guard has no holds.
        let holds = guard.downcast_ref().map_or(&[][..], Guard::holds);
        if !holds.is_empty() {
            self.note_granted();
            holds.iter().for_each(|hold| hold.set_call(self.clone()));
        }
    }
}

impl<T> Op<T> {
    /// Records this acquire once it starts. `wanted` is `None` if the handle is invalid. `guard_of` finds the guard in the result.
    #[track_caller]
    pub(crate) fn recorded(
        self,
        context: &SharedContext,
        wanted: Option<Wanted>,
        guard_of: fn(&T) -> Option<&dyn Any>,
    ) -> Op<T> {
        let (location, context) = (Location::caller(), context.get().ok().map(Arc::downgrade));
        let start = move |deadline, is_blocking| {
            let origin = Origin::take(Site::Rust(location), is_blocking);
            Some(Call::start(origin, wanted?, context?, deadline) as Arc<dyn SuccessHook>)
        };
        self.tracked(Tracker::Ready(Box::new(start)), guard_of)
    }
}
