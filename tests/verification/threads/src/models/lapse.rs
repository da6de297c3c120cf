//! A lapse of the lease (`locks/held/lapse.rs`).

use std::convert::identity;
use std::schedule::any_of;
use std::sync::Arc;
use std::thread;

use super::{Seen, beside, grant, millis, session, settle};
use crate::locks::held::HoldState;
use crate::locks::held::hold::Hold;
use crate::session::{Loss, TrackedNode};
use crate::util::once_callback::OnceCallback;
use crate::util::time::BootInstant;

/// Does what `Guard::is_held` does.
fn look(hold: &Hold) -> bool {
    let is_held = hold.is_certain();
    if !is_held {
        hold.note_failed_check();
    }
    is_held
}

/// Starts `work` if it is chosen, at the moment at which the lease ends or a little later.
fn perhaps<T: Send + 'static>(
    hold: &Arc<Hold>,
    work: impl FnOnce(Arc<Hold>) -> T + Send + 'static,
) -> Option<thread::JoinHandle<T>> {
    let at = any_of(&[None, Some(500), Some(600)])?;
    Some(beside(hold, move |hold| {
        thread::sleep(millis(at));
        work(hold)
    }))
}

pub(super) fn a_look_a_listener_the_renewal_and_a_release_agree() {
    let (session, heard) = (session(), Seen::new());
    let hold = grant(&session);
    let node = hold.held_node().clone();
    node.set_in_use(true);
    if any_of(&[false, true]) {
        hold.attach(Box::new(node.open_block(&[])));
    }

    let callback = heard.callback(identity);
    let looking = perhaps(&hold, |hold| [look(&hold), look(&hold)]);
    let listening = perhaps(&hold, |hold| {
        let listener = hold.listen();
        hold.on_lost(OnceCallback::new(callback));
        listener
    });
    let releasing = perhaps(&hold, |hold| hold.end() && hold.held_node().close());
    thread::sleep(millis(any_of(&[500, 600, 700])));
    let is_renewed_last = session.lease().end().until(BootInstant::now()) > millis(100);
    session.lease().extend(BootInstant::now());
    let (looks, listener) = (looking.map(thread::JoinHandle::join), listening.map(thread::JoinHandle::join));
    let is_deleted = releasing.map(thread::JoinHandle::join);
    settle();

    let is_lost = hold.state() == HoldState::Lost(Loss::LeaseEnded);
    let has_seen_loss = looks.is_some_and(|looks| looks.contains(&false));
    assert_ne!(looks, Some([false, true]), "a loss is final");
    assert_eq!(heard.take(), Vec::from_iter(listener.as_ref().filter(|_| is_lost).map(|_| Loss::LeaseEnded)));
    assert!(!is_lost || has_seen_loss || listener.is_some(), "an unseen lapse has cost the lock");
    if let Some(is_deleted) = is_deleted {
        assert_eq!(is_deleted, node.state() == HoldState::Released);
        assert!(!node.is_current() && !node.is_retained(), "the node outlives its guard");
    } else {
        assert!(is_lost || !(has_seen_loss || listener.is_some() && is_renewed_last), "the loss is missed");
        assert_eq!(look(&hold), !is_lost);
        assert_eq!(node.is_retained(), is_lost, "the node does not stay for its guard");
    }
}

pub(super) fn a_listener_is_told_in_time_of_the_lapse_after_a_renewal() {
    let (session, heard, started) = (session(), Seen::new(), BootInstant::now());
    let hold = grant(&session);
    hold.held_node().set_in_use(true);
    let renewed = any_of(&[500, 510, 700]);
    thread::sleep(millis(renewed));
    // The response is so late that 20 ms of the new lease are left.
    session.lease().extend(started + millis(renewed - 480));
    let _listener = hold.listen();
    hold.on_lost(OnceCallback::new(heard.callback(move |_| started.until(BootInstant::now()))));
    thread::sleep(millis(1000));
    assert_eq!(heard.take(), [millis(renewed + 20)]);
}
