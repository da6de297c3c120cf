//! Decides which bare guards a close takes to be in use (`locks/held/acquirer.rs`), and gives them its grace period.
//!
//! 1. Such a guard keeps its nodes until its release, as a block does (`locks/held/kept_guards.rs`).
//! 2. The close counts it as running code, and tells it to stop (`running.rs`), unless its code cannot run during the close. Its
//!    grace period then begins when the close has finished.

use std::sync::Arc;

use tokio::sync::oneshot;
use tokio::time::sleep;

use super::running::{Function, Kind, Running};
use crate::context::Context;
use crate::locks::guard::Admission;
use crate::locks::held::HeldNode;
use crate::locks::held::acquirer::{AtClose, Closer};
use crate::locks::held::hold::Hold;
use crate::locks::held::kept_guards::KeptGuard;
use crate::locks::{Guard, unique_owner};
use crate::session::TrackedNode;

/// Begins the grace period of the client's bare guards. Does nothing if a close or the exit of the process has already begun.
pub(crate) fn keep_in_use(context: &Context, closer: &Closer) {
    if context.shared::<Running>().check_open().is_err() {
        return;
    }
    // Do this first, so that a guard which is being granted is either found below or registers itself.
    context.shared::<Admission>().require(Guard::start_bare);
    for hold in holds(context) {
        let Some(acquirer) = hold.replace_acquirer(None) else { continue };
        match closer.decide(&acquirer) {
            AtClose::Free => {}
            at_close => keep(context, &hold, at_close, acquirer.thread()),
        }
    }
}

/// Returns the holds on the nodes that the client still has.
pub(crate) fn holds(context: &Context) -> Vec<Arc<Hold>> {
    let nodes = context.supervisor().session_now().map(|session| session.tracked_nodes());
    nodes.into_iter().flatten().filter_map(HeldNode::of).flat_map(|node| node.holds()).collect()
}

/// Keeps the nodes of a guard until its release. `thread` is that of its acquirer.
pub(super) fn keep(context: &Context, hold: &Arc<Hold>, at_close: AtClose, thread: Option<u64>) {
    let (kept, supervisor) = (KeptGuard::new(context, hold, unique_owner()), context.supervisor().clone());
    let mut registration = (at_close == AtClose::Wait).then(|| {
        let mut code = Function::new(Kind::Bare, hold, unique_owner(), true);
        code.thread = thread;
        code.register(context)
    });
    let (until_release, released) = oneshot::channel::<()>();
    hold.attach(Box::new(until_release));
    let node = hold.held_node().clone();
    context.spawn(async move {
        let unreleased = async {
            if at_close == AtClose::Keep {
                supervisor.closed().await;
                kept.restart_grace();
            }
            sleep(node.session().grace()).await;
            // The close may have told it late (`running.rs`, step 3).
            sleep(node.grace_left()).await;
            kept.end_grace().await;
            registration = None;
            kept.free_when_dropped().await;
        };
        tokio::select! {
            biased;
            _ = released => {}
            () = unreleased => {}
        }
        // In this order, because the close goes on as soon as the registration ends.
        drop(kept);
        drop(registration);
    });
}
