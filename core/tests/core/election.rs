//! Elections: one leader at a time, as its guard, the other candidates and observers see it.

use std::time::Duration;

use crate::support::{SHORT_SESSION, Sandbox, TIMEOUT, granted, is_waiting};
use zkcoord::{ErrorCode, Loss};
use zkcoord_testkit::{Frame, Op as Request};

#[test]
fn candidates_lead_one_after_the_other_and_everybody_knows_who() {
    let sandbox = Sandbox::new();
    let clients = [sandbox.client(), sandbox.client()];
    let [first, second] = clients.each_ref().map(|client| client.election("/leader"));
    assert!(first.leader().wait().unwrap().is_none() && !first.is_leader());
    let guard = first.campaign().timeout(TIMEOUT).wait().unwrap();
    let mut waiting = second.campaign();
    assert!(is_waiting(&mut waiting));
    assert!(first.clone().is_leader() && !second.is_leader());
    assert_eq!(second.leader().wait().unwrap().unwrap().node, guard.node());

    assert!(first.resign() && !first.resign() && !second.resign());
    assert!(!first.is_leader() && !guard.is_held());
    assert_eq!(guard.loss().unwrap(), Some(Loss::Resigned));
    // The former leader may still be at work.
    assert!(waiting.wait_for(Duration::from_millis(500)).is_none());
    guard.release().wait().unwrap();
    let next = granted(&mut waiting);
    assert!(second.is_leader() && next.token() > guard.token());
    sandbox.await_children("/leader", 1);
    next.release().wait().unwrap();
    assert!(!second.is_leader());
    assert_eq!(sandbox.children("/leader").len(), 0);
}

#[test]
fn a_leader_that_has_resigned_and_keeps_its_guard_does_not_hold_up_the_next_one_for_ever() {
    let sandbox = Sandbox::new();
    let client = sandbox.client_with(&zkcoord_testkit::shared().hosts(), SHORT_SESSION);
    let first = client.election("/leader");
    let guard = first.campaign().timeout(TIMEOUT).wait().unwrap();
    first.resign();
    let next = sandbox.client().election("/leader").campaign().timeout(TIMEOUT).wait().unwrap();
    assert!(next.token() > guard.token());
}

#[test]
fn a_known_leader_does_not_wait_for_itself() {
    let sandbox = Sandbox::new();
    let client = sandbox.client();
    let election = client.election("/leader");
    let guard = election.clone().owned_by(1).campaign().timeout(TIMEOUT).wait().unwrap();
    for again in [&election, &client.election("/leader")] {
        let error = again.clone().owned_by(1).campaign().timeout(TIMEOUT).wait().unwrap_err();
        assert_eq!(error.code(), ErrorCode::WouldDeadlock);
    }
    let mut other = election.clone().owned_by(2).campaign();
    assert!(is_waiting(&mut other), "another owner may wait");
    guard.release().wait().unwrap();
    assert!(granted(&mut other).is_held());
}

#[test]
fn a_watch_reports_each_leader_and_the_lack_of_one() {
    let sandbox = Sandbox::new();
    let client = sandbox.client();
    let election = client.election("/services/leader");
    let watch = sandbox.client().election("/services/leader").watch();
    let next = || watch.next().timeout(TIMEOUT).wait().unwrap().map(|leader| leader.node);
    assert_eq!(next(), None);
    assert_eq!(watch.next().timeout(Duration::ZERO).wait().unwrap_err().code(), ErrorCode::Timeout);
    for _ in 0..3 {
        let guard = election.campaign().timeout(TIMEOUT).wait().unwrap();
        assert_eq!(next().as_deref(), Some(guard.node()));
        guard.release().wait().unwrap();
        assert_eq!(next(), None);
    }
    // A foreign node is no candidate.
    sandbox.observer.create(&sandbox.path("/services/leader/notes"), b"").unwrap();
    assert_eq!(
        watch.next().timeout(Duration::from_millis(100)).wait().unwrap_err().code(),
        ErrorCode::Timeout
    );
}

#[test]
fn a_lock_is_given_up_when_it_was_held_for_too_long() {
    let sandbox = Sandbox::new();
    let (client, rival) = (sandbox.client(), sandbox.client());
    let limit = Duration::from_millis(300);
    let locks = [
        client.mutex("/a").acquire().wait().unwrap(),
        client.multi_mutex(["/b", "/c"]).acquire().wait().unwrap(),
        client.semaphore("/d", 2).acquire(2).wait().unwrap(),
    ];
    for guard in &locks {
        guard.max_hold(10 * TIMEOUT).unwrap();
    }
    let mut waiting = [
        rival.mutex("/a").acquire(),
        rival.multi_mutex(["/b", "/c"]).acquire(),
        rival.semaphore("/d", 2).acquire(2),
    ];
    assert!(waiting.iter_mut().all(is_waiting));
    locks.iter().for_each(|guard| guard.max_hold(limit).unwrap());
    for (guard, waiting) in locks.iter().zip(&mut waiting) {
        assert_eq!(guard.lost().timeout(TIMEOUT).wait().unwrap(), Loss::HeldTooLong);
        assert!(granted(waiting).token() > guard.token());
    }
    // A lock that is released in time is not lost, nor is the next one.
    let guard = client.mutex("/a").acquire().timeout(TIMEOUT).wait().unwrap();
    guard.max_hold(Duration::from_millis(1)).unwrap();
    guard.release().wait().unwrap();
    let next = client.mutex("/a").acquire().wait().unwrap();
    assert!(next.lost().timeout(Duration::from_millis(50)).wait().is_err() && next.is_held());
}

/// Asks for the leader, and calls `change` between the answer that lists the candidates and the request that reads the leader.
fn leader_during(sandbox: &Sandbox, change: impl FnOnce()) -> Option<String> {
    let proxy = sandbox.proxy();
    let mut asking = sandbox.client_through(&proxy).election("/leader").leader();
    proxy.clear_frames();
    proxy.hold_replies(true);
    assert!(asking.wait_for(Duration::ZERO).is_none());
    let is_listed = |frames: &[Frame]| frames.iter().any(|frame| frame.is_reply(Request::GetChildren));
    assert!(proxy.wait_for(TIMEOUT, is_listed));
    change();
    proxy.hold_replies(false);
    asking.wait_for(TIMEOUT).unwrap().unwrap().map(|leader| leader.node)
}

#[test]
fn a_leader_is_named_also_while_it_changes() {
    let sandbox = Sandbox::new();
    let [first, second] = [sandbox.client(), sandbox.client()].map(|client| client.election("/leader"));
    let mut leading = first.campaign().timeout(TIMEOUT).wait().unwrap();
    // The next leader was a candidate when the candidates were listed, and then it was none.
    for waits in [true, false] {
        let mut next = second.campaign();
        assert!(!waits || is_waiting(&mut next));
        let mut new_leader = None;
        let named = leader_during(&sandbox, || {
            leading.release().wait().unwrap();
            new_leader = Some(granted(&mut next));
        });
        leading = new_leader.unwrap();
        assert_eq!(named.as_deref(), Some(leading.node()), "{waits}");
    }
    assert_eq!(leader_during(&sandbox, || leading.release().wait().unwrap()), None);
}
