//! The lease keeper and its thread for losses (`session/lease_keeper.rs`).

use std::schedule::any_of;
use std::sync::Arc;
use std::thread;

use super::{Seen, beside, grant, millis, session, settle};
use crate::locks::held::HoldState;
use crate::runtime::Runtime;
use crate::session::{Loss, Session};
use crate::util::once_callback::OnceCallback;
use crate::util::time::{BootInstant, Instant};

/// The times at which the keeper checks, and at which a lease may end.
const TIMES: [u64; 8] = [0, 0, 200, 250, 400, 500, 700, 900];

pub(super) fn a_loss_is_reported_when_the_lease_ends_although_the_worker_is_busy() {
    let (session, started, seen) = (session(), Instant::now(), Seen::new());
    Runtime::get().unwrap().spawn(async { thread::sleep(millis(10_000)) });
    let change: fn(&Session) = |_| {};
    let (change, end) = any_of(&[
        (change, 500),
        (|session| session.lease().extend(BootInstant::now()), 700),
        (|session| session.lease().grant(millis(80), BootInstant::now()), 250),
    ]);
    let callers = [(); 2].map(|()| {
        let (at, callback) = (any_of(&TIMES), seen.callback(move |loss| (started.elapsed(), loss)));
        beside(&session, move |session| {
            let provisional = any_of(&[false, true]).then(|| grant(&session));
            let keeper = session.lease_keeper();
            provisional.iter().for_each(|hold| keeper.set_provisional(&**hold.held_node(), true));
            thread::sleep(millis(at));
            provisional.iter().for_each(|hold| keeper.set_provisional(&**hold.held_node(), false));
            let hold = provisional.unwrap_or_else(|| grant(&session));
            if any_of(&[false, false, true]) {
                hold.end();
                hold.held_node().close();
                return None;
            }
            hold.on_lost(OnceCallback::new(callback));
            Some((millis(at.max(end)), hold))
        })
    });
    thread::sleep(millis(200));
    change(&session);
    let kept: Vec<_> = callers.into_iter().filter_map(thread::JoinHandle::join).collect();
    thread::sleep(millis(1000));
    let mut expected: Vec<_> = kept.iter().map(|(time, _)| (*time, Loss::LeaseEnded)).collect();
    expected.sort_by_key(|(time, _)| *time);
    assert_eq!(seen.take(), expected);
}

pub(super) fn the_end_of_a_session_reaches_nodes_that_are_granted_meanwhile() {
    let session = session();
    let caller = |session: Arc<Session>| {
        let hold = grant(&session);
        for is_provisional in [true, any_of(&[true, false])] {
            session.lease_keeper().set_provisional(&**hold.held_node(), is_provisional);
        }
        hold
    };
    let callers = [beside(&session, caller), beside(&session, caller)];
    beside(&session, |session| session.expire());
    let holds = callers.map(thread::JoinHandle::join);
    settle();
    assert_eq!(holds.map(|hold| hold.state()), [HoldState::Lost(Loss::SessionGone); 2]);
}
