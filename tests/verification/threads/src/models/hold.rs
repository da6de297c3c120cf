//! The end of a hold (`locks/held/`).

use std::convert::identity;
use std::schedule::any_of;
use std::sync::Arc;
use std::thread;

use super::{Seen, beside, grant, millis, session, settle};
use crate::locks::held::hold::Hold;
use crate::locks::held::{HeldNode, HoldState};
use crate::op::Op;
use crate::runtime::Runtime;
use crate::session::{Loss, TrackedNode};
use crate::util::once_callback::OnceCallback;

/// Listens for a loss and releases, on two threads. Returns whether the guard must delete the node.
fn listen_and_release(hold: Arc<Hold>) -> bool {
    let seen = Seen::new();
    let callback = seen.callback(identity);
    let listening = beside(&hold, |hold| hold.on_lost(OnceCallback::new(callback)));
    if any_of(&[false, true]) {
        settle();
    }
    assert_ne!(hold.held_node().state(), HoldState::Released, "released under a guard");
    assert!(hold.end());
    let deletes = hold.held_node().close();
    listening.join();
    settle();
    match hold.state() {
        HoldState::Lost(loss) => assert_eq!(seen.take(), [loss]),
        state => assert_eq!((state, seen.take()), (HoldState::Released, vec![])),
    }
    deletes
}

pub(super) fn a_node_is_released_or_lost_and_each_guard_hears_which() {
    let first = grant(&session());
    let node = first.held_node().clone();
    let joining = beside(&node, |node| node.join().is_some_and(listen_and_release));
    let losing = any_of(&[true, false]).then(|| beside(&node, |node| node.give_up(Loss::NodeDeleted)));
    let is_deleted = listen_and_release(first) | joining.join();
    losing.into_iter().for_each(thread::JoinHandle::join);
    assert_eq!(
        node.state(),
        if is_deleted { HoldState::Released } else { HoldState::Lost(Loss::NodeDeleted) }
    );
    assert_eq!(Arc::strong_count(&node), 1, "the node is not forgotten");
}

pub(super) fn a_loss_reaches_all_that_begin_to_listen() {
    let (hold, seen) = (grant(&session()), Seen::new());
    let callback = seen.callback(identity);
    beside(&hold, |hold| hold.on_lost(OnceCallback::new(callback)));
    beside(hold.held_node(), |node| {
        // Starts the thread, so that the listener is not always late.
        Op::new(&Runtime::for_losses().unwrap(), |_| async { Ok(()) }).wait().unwrap();
        node.give_up(Loss::NodeDeleted);
    });
    let kept = hold.clone();
    let lost = Op::new(&Runtime::for_losses().unwrap(), |_| async move { Ok(kept.lost().await) });
    assert_eq!(lost.wait().unwrap(), Loss::NodeDeleted);
    settle();
    assert_eq!(seen.take(), [Loss::NodeDeleted]);
}

pub(super) fn the_nodes_of_one_guard_are_lost_together() {
    let (session, seen) = (session(), Seen::new());
    let holds = [grant(&session), grant(&session)];
    let nodes = holds.each_ref().map(|hold| hold.held_node().clone());
    HeldNode::bind(&nodes.each_ref());
    for hold in &holds {
        let nodes = nodes.clone();
        hold.on_lost(OnceCallback::new(
            seen.callback(move |loss| (loss, nodes.iter().any(|node| node.is_current()))),
        ));
    }
    beside(&nodes[0], |node| node.give_up(Loss::NodeDeleted));
    beside(&nodes[1], |node| node.give_up(Loss::Resigned));
    settle();
    let HoldState::Lost(loss) = nodes[0].state() else { panic!("the loss is missed") };
    assert_eq!(seen.take(), [(loss, false); 2]);
}

pub(super) fn max_hold_spares_the_next_holder() {
    let hold = grant(&session());
    hold.limit(&Runtime::for_losses().unwrap(), millis(10));
    thread::sleep(millis(10));
    hold.end();
    let next = hold.held_node().join();
    settle();
    match hold.state() {
        HoldState::Released => assert_eq!(next.map(|next| next.state()), Some(HoldState::Held)),
        state => assert_eq!((state, next.is_some()), (HoldState::Lost(Loss::HeldTooLong), false)),
    }
}
