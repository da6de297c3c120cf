//! A mutex that stays with its client between two acquires, against a real server: what that saves, and what ends it.

use std::time::{Duration, Instant};

use super::handoff::{own_reads, requests};
use crate::support::{SESSION, SHORT_SESSION, Sandbox, TIMEOUT, granted, is_waiting, settle};
use zkcoord::{Client, ErrorCode, Guard, Loss, Mutex};
use zkcoord_testkit::{Frame, Op as Request, Proxy, eventually, shared};

/// Longer than any test.
const LONG: Duration = Duration::from_secs(3600);

/// An idle lock of a client that connects through a proxy.
struct Idle {
    sandbox: Sandbox,
    proxy: Proxy,
    client: Client,
    mutex: Mutex,
    token: u64,
    /// The full path of its node.
    node: String,
}

impl Idle {
    /// Acquires a mutex, releases it, and waits until the client looks out for others.
    fn new(linger: Duration) -> Idle {
        Idle::with_session(linger, SESSION)
    }

    fn with_session(linger: Duration, session_timeout: Duration) -> Idle {
        let sandbox = Sandbox::new();
        let proxy = sandbox.proxy();
        let client = sandbox.client_with(&proxy.address(), session_timeout);
        let mutex = client.mutex("/lock").linger(linger);
        let guard = mutex.acquire().timeout(TIMEOUT).wait().unwrap();
        let (token, node) = (guard.token(), sandbox.path(guard.node()));
        guard.release().wait().unwrap();
        let is_watching = |frames: &[Frame]| {
            let is_own =
                |frame: &&Frame| frame.is_request(Request::GetData) && frame.path.as_ref() == Some(&node);
            let since = frames.iter().skip_while(|frame| !is_own(frame));
            since.filter(|frame| frame.is_reply(Request::GetChildren)).count() == 1
        };
        assert!(proxy.wait_for(TIMEOUT, is_watching), "{:?}", proxy.frames());
        Idle { sandbox, proxy, client, mutex, token, node }
    }

    fn assert_released(&self, why: &str) {
        let is_gone = || self.sandbox.observer.exists(&self.node).unwrap().is_none();
        assert!(eventually(TIMEOUT, is_gone), "{why}");
    }
}

#[test]
fn a_lock_that_nobody_else_wants_is_acquired_again_without_a_request() {
    let start = Instant::now();
    let idle = Idle::new(LONG);
    idle.proxy.clear_frames();
    for number in 0..1000 {
        let guard = idle.mutex.acquire().timeout(TIMEOUT).wait().unwrap();
        assert!(guard.is_held() && guard.token() == idle.token);
        // Released and dropped alternately. Another release changes nothing.
        if number % 2 == 0 {
            guard.release().wait().unwrap();
            guard.release().wait().unwrap();
            assert_eq!(guard.check().unwrap_err().code(), ErrorCode::LockLost);
        }
    }
    // Calls that try once get it too.
    let guard = idle.mutex.try_acquire().wait().unwrap().expect("the idle lock");
    assert!(idle.mutex.try_acquire().wait().unwrap().is_none(), "in use");
    drop(guard);
    let guard = idle.mutex.acquire().timeout(Duration::ZERO).wait().unwrap();
    assert_eq!(guard.token(), idle.token);
    drop(guard);
    assert!(requests(&idle.proxy) <= own_reads(start), "{:?}", idle.proxy.frames());
    assert_eq!(idle.mutex.stats().count, 1002);
}

#[test]
fn whoever_else_wants_the_lock_gets_it_at_once_or_after_the_guard() {
    let idle = Idle::new(LONG);
    let other = idle.sandbox.client().mutex("/lock");
    let theirs = other.acquire().timeout(TIMEOUT).wait().unwrap();
    assert!(theirs.token() > idle.token);
    let mut ours = idle.mutex.acquire();
    assert!(is_waiting(&mut ours));
    idle.sandbox.await_children("/lock", 2);
    settle(&idle.client);
    drop(theirs);
    drop(granted(&mut ours));
    // It does not stay if others were ahead.
    idle.sandbox.await_children("/lock", 0);
    // The lock is in use when the other client comes.
    let ours = idle.mutex.acquire().timeout(TIMEOUT).wait().unwrap();
    let mut theirs = other.acquire();
    assert!(is_waiting(&mut theirs) && ours.is_held());
    ours.release().wait().unwrap();
    drop(granted(&mut theirs));
    // Another handle of the same client, which queues at the server.
    drop(idle.mutex.acquire().timeout(TIMEOUT).wait().unwrap());
    drop(idle.client.mutex("/lock").acquire().timeout(TIMEOUT).wait().unwrap());
    idle.sandbox.await_children("/lock", 0);
}

#[test]
fn an_idle_lock_is_released_for_every_reason_to() {
    type End = fn(&Idle);
    let ends: [(&str, End); 5] = [
        ("another contender", |idle| {
            idle.sandbox.observer.create(&idle.sandbox.path("/lock/x-0000000099"), b"").unwrap();
        }),
        ("a request", |idle| idle.sandbox.observer.set(&idle.node, b"__REVOKE__").unwrap()),
        ("a deletion", |idle| idle.sandbox.observer.delete(&idle.node).unwrap()),
        ("a lost connection", |idle| idle.proxy.cut()),
        ("a close", |idle| idle.client.close().timeout(TIMEOUT).wait().unwrap()),
    ];
    for (why, end) in ends {
        let idle = Idle::new(LONG);
        end(&idle);
        idle.assert_released(why);
        if why != "a close" {
            drop(idle.sandbox.observer.delete(&idle.sandbox.path("/lock/x-0000000099")));
            let mut guard = idle.mutex.acquire().timeout(TIMEOUT).wait().unwrap();
            // The client learns of a deletion by somebody else a moment later than the observer, and may grant the lock until then.
            if why == "a deletion" && guard.token() == idle.token {
                assert_eq!(guard.lost().timeout(TIMEOUT).wait().unwrap(), Loss::NodeDeleted);
                guard = idle.mutex.acquire().timeout(TIMEOUT).wait().unwrap();
            }
            assert!(guard.is_held() && guard.token() > idle.token, "{why}");
        }
    }
    // Its time may be up before the client looks out for others, for which `Idle` would wait.
    let (sandbox, linger) = (Sandbox::new(), Duration::from_millis(50));
    let mutex = sandbox.client().mutex("/lock").linger(linger);
    let guard = mutex.acquire().timeout(TIMEOUT).wait().unwrap();
    let start = Instant::now();
    guard.release().wait().unwrap();
    sandbox.await_children("/lock", 0);
    assert!(start.elapsed() >= linger, "released before its time was up");
}

#[test]
fn a_client_that_is_dropped_without_a_close_keeps_no_lock() {
    let Idle { sandbox, client, mutex, node, proxy, .. } = Idle::new(LONG);
    // An acquire that nobody waits for any more does not keep the client either.
    let guard = mutex.acquire().timeout(TIMEOUT).wait().unwrap();
    let mut given_up = mutex.acquire();
    assert!(is_waiting(&mut given_up));
    drop(given_up);
    drop(guard);
    let session = client.session_id().unwrap();
    drop(client);
    // The mutex keeps the client.
    drop(mutex.acquire().timeout(TIMEOUT).wait().unwrap());
    drop(mutex);
    let is_gone = || sandbox.observer.exists(&node).unwrap().is_none();
    assert!(eventually(TIMEOUT, is_gone), "the session {session:x} keeps {node}");
    drop(proxy);
}

#[test]
fn a_time_that_makes_no_sense_is_refused() {
    let client = Sandbox::new().client();
    let message = |mutex: Mutex| mutex.acquire().wait().unwrap_err().message().to_owned();
    let day = Duration::from_secs(24 * 3600);
    assert!(client.mutex("/lock").linger(day).path().is_ok());
    let longer = day + Duration::from_millis(1);
    assert_eq!(
        message(client.mutex("/lock").linger(longer)),
        "linger \"86400.001s\": must be from 0 to 24 h"
    );
    let problem = message(client.rw_lock("/lock").read().clone().linger(LONG));
    assert!(problem.ends_with("must be 0 for a side of a read/write lock"), "{problem}");
}

#[test]
fn a_guard_learns_that_the_node_it_took_over_is_gone() {
    let idle = Idle::new(LONG);
    let guard = idle.mutex.acquire().timeout(TIMEOUT).wait().unwrap();
    idle.sandbox.observer.delete(&idle.node).unwrap();
    assert_eq!(guard.lost().timeout(TIMEOUT).wait().unwrap(), Loss::NodeDeleted);
    assert!(idle.mutex.acquire().timeout(TIMEOUT).wait().unwrap().token() > idle.token);
}

#[test]
fn an_idle_lock_is_not_granted_without_a_lease_or_a_session() {
    let idle = Idle::with_session(LONG, SHORT_SESSION);
    let held = idle.mutex.acquire().timeout(TIMEOUT).wait().unwrap();
    idle.proxy.stall(true);
    drop(held);
    // The guard that shows the end of the lease belongs to another lock of the same session.
    let mut ours = idle.mutex.acquire();
    let early = ours.wait_for(Duration::ZERO);
    if let Some(early) = early {
        let early = early.unwrap();
        assert!(eventually(TIMEOUT, || !early.is_held()));
        drop(early);
        ours = idle.mutex.acquire();
    }
    assert!(is_waiting(&mut ours));
    shared().expire(idle.client.session_id().unwrap()).unwrap();
    let theirs = idle.sandbox.client().mutex("/lock").acquire().timeout(TIMEOUT).wait().unwrap();
    idle.proxy.stall(false);
    assert!(is_waiting(&mut ours) && theirs.is_held());
    drop(theirs);
    assert!(granted(&mut ours).token() > idle.token);
}

#[test]
fn a_deadline_passes_behind_a_holder_that_took_the_idle_lock_with_an_earlier_one() {
    const SHORT: Duration = Duration::from_millis(200);
    for handoff in [0, 8] {
        let mutex = Sandbox::new().client().mutex("/lock").linger(LONG).handoff(handoff);
        // Without a deadline, so that the holder's is the first.
        let token = granted(&mut mutex.acquire()).token();
        let holder = mutex.acquire().timeout(SHORT).wait().unwrap();
        let outcome = mutex.acquire().timeout(SHORT).wait_for(TIMEOUT).expect("the deadline passes");
        assert_eq!(outcome.unwrap_err().code(), ErrorCode::Timeout);
        assert_eq!(holder.token(), token);
    }
}

#[test]
fn the_lock_lingers_as_the_handle_says_that_held_it_last() {
    let takes: [fn(&Mutex) -> Guard; 2] =
        [|mutex| mutex.acquire().wait().unwrap(), |mutex| mutex.try_acquire().wait().unwrap().unwrap()];
    for take in takes {
        for (linger, handoff) in [(Duration::from_millis(1), 0), (Duration::ZERO, 1)] {
            let idle = Idle::new(LONG);
            let guard = take(&idle.client.mutex("/lock").linger(linger).handoff(handoff));
            assert_eq!(guard.token(), idle.token);
            drop(guard);
            idle.assert_released("it lingers as another handle says");
        }
    }
}

#[test]
fn a_try_that_takes_the_idle_lock_hands_it_over_as_its_handle_says() {
    let idle = Idle::new(LONG);
    let mutex = idle.mutex.clone().handoff(1);
    let holder = mutex.try_acquire().wait().unwrap().unwrap();
    let mut next = mutex.acquire();
    assert!(is_waiting(&mut next));
    drop(holder);
    assert_eq!(granted(&mut next).token(), idle.token);
}
