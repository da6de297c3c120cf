//! A counter that is deleted and recreated while a client uses it, and whose version is the same as before.

use std::time::Duration;

use crate::support::{Sandbox, TIMEOUT};
use zkcoord::{Counter, ErrorCode};
use zkcoord_testkit::{Frame, Op, Proxy, eventually, shared};

/// Deletes the counter and recreates it with the value 100, at version 0.
fn recreate(sandbox: &Sandbox) {
    let path = sandbox.path("/c");
    for child in sandbox.children("/c") {
        sandbox.observer.delete(&format!("{path}/{child}")).unwrap();
    }
    sandbox.observer.delete(&path).unwrap();
    sandbox.observer.create(&path, &100i64.to_be_bytes()).unwrap();
}

fn version(sandbox: &Sandbox) -> i32 {
    sandbox.observer.exists(&sandbox.path("/c")).unwrap().unwrap().version
}

fn add(counter: &Counter) -> i64 {
    counter.add(1).timeout(TIMEOUT).wait().unwrap()
}

#[test]
fn an_add_after_an_add_uses_the_new_node() {
    for exactly_once in [true, false] {
        let sandbox = Sandbox::new();
        let counter = sandbox.client().counter("/c").exactly_once(exactly_once);
        assert_eq!(add(&counter), 1);
        assert_eq!(version(&sandbox), 0);
        recreate(&sandbox);
        assert_eq!(add(&counter), 101, "exactly once: {exactly_once}");
        assert_eq!((add(&counter), version(&sandbox)), (102, 2));
    }
}

#[test]
fn an_add_after_a_read_uses_the_new_node() {
    let sandbox = Sandbox::new();
    sandbox.observer.create(&sandbox.path("/c"), &7i64.to_be_bytes()).unwrap();
    let counter = sandbox.client().counter("/c");
    assert!(!counter.compare_and_set(1, 2).timeout(TIMEOUT).wait().unwrap());
    recreate(&sandbox);
    assert_eq!(add(&counter), 101);
}

#[test]
fn an_add_after_the_end_of_the_session_uses_the_new_node() {
    let sandbox = Sandbox::new();
    let client = sandbox.client();
    let counter = client.counter("/c");
    assert_eq!(add(&counter), 1);
    let session = client.session_id().unwrap();
    shared().expire(session).unwrap();
    assert!(eventually(TIMEOUT, || ![0, session].contains(&client.session_id().unwrap())));
    recreate(&sandbox);
    assert_eq!(add(&counter), 101);
}

/// Runs an operation up to its first `multi`, which `proxy` holds while the counter is recreated. Returns the operation's result.
fn recreate_before_write<T: Send + 'static>(sandbox: &Sandbox, proxy: &Proxy, mut op: zkcoord::Op<T>) -> T {
    let is_answered = |frames: &[Frame]| {
        let count = |op| {
            let requests = frames.iter().filter(|frame| frame.is_request(op)).count();
            requests as isize - frames.iter().filter(|frame| frame.is_reply(op)).count() as isize
        };
        count(Op::Any) == count(Op::Ping) + count(Op::Heartbeat)
    };
    proxy.hold_requests(true);
    proxy.clear_frames();
    assert!(op.wait_for(Duration::ZERO).is_none());
    // Requests and replies never pass at the same time, so each round trip is a step.
    loop {
        assert!(proxy.wait_for(TIMEOUT, |frames| !is_answered(frames)));
        if proxy.frames().iter().any(|frame| frame.is_request(Op::Multi)) {
            break;
        }
        proxy.hold_replies(true);
        proxy.hold_requests(false);
        assert!(proxy.wait_for(TIMEOUT, is_answered));
        proxy.hold_requests(true);
        proxy.hold_replies(false);
    }
    recreate(sandbox);
    proxy.hold_requests(false);
    op.wait_for(TIMEOUT).unwrap().unwrap()
}

/// A counter that holds 7 and has no children, and a client that has not used it.
fn unused() -> (Sandbox, Proxy, zkcoord::Client) {
    let sandbox = Sandbox::new();
    sandbox.observer.create(&sandbox.path("/c"), &7i64.to_be_bytes()).unwrap();
    let proxy = sandbox.proxy();
    let client = sandbox.client_through(&proxy);
    (sandbox, proxy, client)
}

#[test]
fn a_first_add_under_way_uses_the_new_node() {
    let (sandbox, proxy, client) = unused();
    assert_eq!(recreate_before_write(&sandbox, &proxy, client.counter("/c").add(1)), 101);
}

/// The servers delete an empty container by themselves, so this can happen although no program deletes the counter.
#[test]
fn an_add_that_has_read_an_empty_node_uses_the_new_node() {
    for exactly_once in [true, false] {
        let sandbox = Sandbox::new();
        let proxy = sandbox.proxy();
        let counter = sandbox.client_through(&proxy).counter("/c").exactly_once(exactly_once);
        sandbox.observer.create(&sandbox.path("/c"), b"").unwrap();
        proxy.clear_frames();
        proxy.hold_replies(true);
        let mut add = counter.add(1);
        assert!(add.wait_for(Duration::ZERO).is_none());
        assert!(proxy.wait_for(TIMEOUT, |frames| frames.iter().any(|frame| frame.is_reply(Op::GetData))));
        recreate(&sandbox);
        proxy.hold_replies(false);
        assert_eq!(add.wait_for(TIMEOUT).unwrap().unwrap(), 101, "exactly once: {exactly_once}");
    }
}

#[test]
fn a_lost_write_without_a_record_leaves_the_new_node() {
    let (sandbox, proxy, client) = unused();
    proxy.refuse_new();
    let rule = proxy.swallow_request(Op::Multi, 1);
    let mut add = client.counter("/c").exactly_once(false).add(1);
    assert!(add.wait_for(Duration::ZERO).is_none());
    assert!(rule.wait_fired(TIMEOUT));
    recreate(&sandbox);
    proxy.refuse(false);
    assert_eq!(add.wait_for(TIMEOUT).unwrap().unwrap_err().code(), ErrorCode::Indeterminate);
    assert_eq!(client.counter("/c").get().timeout(TIMEOUT).wait().unwrap(), 100);
}

#[test]
fn a_sum_that_is_being_taken_is_that_of_the_new_node() {
    let (sandbox, proxy, client) = unused();
    assert_eq!(recreate_before_write(&sandbox, &proxy, client.striped_counter("/c").sum_then_reset()), 100);
    assert_eq!(client.counter("/c").get().wait().unwrap(), 0);
}

#[test]
fn a_deletion_under_way_leaves_the_new_node() {
    let (sandbox, proxy, client) = unused();
    recreate_before_write(&sandbox, &proxy, client.counter("/c").delete());
    assert_eq!(client.counter("/c").get().wait().unwrap(), 100);
}
