//! Records an acquire for `zkcoord why`, from the start of its operation until it fails or its guard is released.

use std::any::Any;
use std::panic::Location;
use std::sync::{Arc, Weak};

use super::guard::Guard;
use super::why::{Call, Origin, Site, Wanted};
use crate::context::{Context, SharedContext};
use crate::op::{Deadline, Op, Tracker};

struct Recording {
    location: &'static Location<'static>,
    unstarted: Option<(Wanted, Weak<Context>)>,
    call: Option<Arc<Call>>,
}

impl Tracker for Recording {
    fn start(&mut self, deadline: Deadline, is_blocking: bool) {
        let origin = Origin::take(Site::Rust(self.location), is_blocking);
        self.call =
            self.unstarted.take().map(|(wanted, context)| Call::start(origin, wanted, context, deadline));
    }

    fn succeed(self: Box<Self>, guard: &dyn Any) {
        // In a child of fork(), a guard has no holds.
        let holds = guard.downcast_ref().map_or(&[][..], Guard::holds);
        if let Some(call) = self.call.filter(|_| !holds.is_empty()) {
            call.note_granted();
            holds.iter().for_each(|hold| hold.set_call(call.clone()));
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
        let unstarted = wanted.zip(context.get().ok().map(Arc::downgrade));
        self.tracked(Box::new(Recording { location: Location::caller(), unstarted, call: None }), guard_of)
    }
}
