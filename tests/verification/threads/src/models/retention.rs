//! The end of a block, against a loss and a close (`locks/held/retention.rs`).

use std::schedule::any_of;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;

use super::{beside, grant, millis, session, settle};
use crate::locks::held::hold::Hold;
use crate::op::Op;
use crate::runtime::Runtime;
use crate::session::TrackedNode;

pub(super) fn a_closed_session_lasts_exactly_as_long_as_its_block() {
    let (session, has_ended) = (session(), Arc::new(AtomicBool::new(false)));
    let hold = grant(&session);
    let node = hold.held_node().clone();
    node.set_in_use(true);
    hold.attach(Box::new(node.open_block(&[])));

    // The lease ends after 500 ms, and the grace period lasts 300 ms.
    let [stop_at, close_at, end_at] = [[0, 500, 500], [0, 500, 800], [500, 800, 2000]].map(|it| any_of(&it));
    let stop: fn(&Hold) = |_| {};
    let stop = any_of(&[stop, |hold| hold.resign(), |hold| hold.held_node().lose_if_uncertain()]);
    let stopping = beside(&hold, move |hold| {
        thread::sleep(millis(stop_at));
        stop(&hold);
    });
    let ending = beside(&has_ended, move |has_ended| {
        thread::sleep(millis(end_at));
        has_ended.store(true, Ordering::Release);
        hold.end();
        hold.held_node().close();
    });
    thread::sleep(millis(close_at));
    let is_needed = node.is_current() || node.is_kept();
    assert!(is_needed || has_ended.load(Ordering::Acquire), "the node may be deleted under its block");
    let closing = Op::new(&Runtime::for_losses().unwrap(), |_| async move {
        session.close_when_unused().await;
        Ok(())
    });
    closing.wait().unwrap();
    assert!(has_ended.load(Ordering::Acquire), "the session ends under its block");
    stopping.join();
    ending.join();
    settle();
    assert!(!node.is_current() && !node.is_kept(), "the node outlives its block");
}
