//! Requests to release a lock.

use std::sync::mpsc;
use std::time::{Duration, Instant};

use crate::support::{Sandbox, TIMEOUT, all_at_once, granted, is_waiting};
use zkcoord::{Client, Guard, Op, Scheme};
use zkcoord_testkit::eventually;

/// The directory of a kind of lock, and how it is acquired.
type Lock = (&'static str, fn(&Client) -> Op<Guard>);

const LOCKS: [Lock; 7] = [
    ("/mutex", |client| client.mutex("/mutex").acquire()),
    ("/kazoo", |client| client.mutex("/kazoo").scheme(Scheme::Kazoo).acquire()),
    ("/handoff", |client| client.mutex("/handoff").handoff(8).acquire()),
    ("/reentrant", |client| client.reentrant_mutex("/reentrant").owned_by(1).acquire()),
    ("/write", |client| client.rw_lock("/write").write().acquire()),
    ("/read", |client| client.rw_lock("/read").read().acquire()),
    ("/several/a", |client| client.multi_mutex(["/several/a", "/several/b"]).acquire()),
];

/// Returns the node of the last contender.
fn last_in_queue(client: &Client, directory: &str) -> String {
    client.mutex(directory).inspect().timeout(TIMEOUT).wait().unwrap().last().unwrap().node.clone()
}

#[test]
fn a_waiter_that_was_asked_for_the_lock_learns_it_with_the_grant() {
    let sandbox = Sandbox::new();
    let (holder, waiter, other) = (sandbox.client(), sandbox.client(), sandbox.client());
    for (directory, acquire) in LOCKS {
        let held = holder.rw_lock(directory).write().acquire().timeout(TIMEOUT).wait().unwrap();
        let mut waiting = acquire(&waiter);
        assert!(is_waiting(&mut waiting), "{directory}");
        sandbox.await_children(directory, 2);
        let node = last_in_queue(&other, directory);
        assert!(other.request_revoke(&node).timeout(TIMEOUT).wait().unwrap(), "{directory}");
        held.release().timeout(TIMEOUT).wait().unwrap();
        let guard = granted(&mut waiting);
        let (sender, asked) = mpsc::channel();
        guard.on_revoke(move || sender.send(()).unwrap()).unwrap();
        assert!(asked.recv_timeout(TIMEOUT).is_ok(), "{directory}");
        assert!(guard.is_revoke_requested().unwrap() && guard.is_held(), "{directory}");
    }
}

#[test]
fn a_holder_that_keeps_its_lock_keeps_its_identity() {
    let sandbox = Sandbox::new();
    let (holder, other) = (sandbox.client(), sandbox.client());
    let others = [
        holder.semaphore("/permits", 2).acquire(1),
        holder.election("/leader").identity("web-1:80").campaign(),
    ];
    let guards = all_at_once(LOCKS.iter().map(|(_, acquire)| acquire(&holder)).chain(others).collect());
    for guard in guards {
        let data = || sandbox.observer.data(&sandbox.path(guard.node())).unwrap().unwrap().0;
        let identity = data();
        for _ in 0..2 {
            assert!(other.request_revoke(guard.node()).timeout(TIMEOUT).wait().unwrap());
            assert!(eventually(TIMEOUT, || data() == identity), "{}", guard.node());
            assert!(guard.is_revoke_requested().unwrap() && guard.is_held());
        }
    }
}

/// The request uses up the watch of the waiter's node, and the lock is granted before the waiter has set another. Without a look
/// at once, the node would be read when it has been held for a second.
#[test]
#[ignore = "needs a quiet machine"]
fn timed_a_request_just_before_the_grant_is_seen_at_once() {
    const WATCHED_AFTER: Duration = Duration::from_secs(1);
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    let (holder, waiter) = (sandbox.client(), sandbox.client_through(&proxy));

    let held = holder.mutex("/lock").acquire().timeout(TIMEOUT).wait().unwrap();
    let mut waiting = waiter.mutex("/lock").acquire();
    assert!(is_waiting(&mut waiting));
    sandbox.await_children("/lock", 2);
    let node = last_in_queue(&holder, "/lock");
    proxy.hold_requests(true);
    sandbox.observer.set(&sandbox.path(&node), b"__REVOKE__").unwrap();
    held.release().timeout(TIMEOUT).wait().unwrap();
    proxy.hold_requests(false);
    let guard = granted(&mut waiting);
    let granted = Instant::now();
    let (sender, asked) = mpsc::channel();
    guard.on_revoke(move || sender.send(()).unwrap()).unwrap();
    asked.recv_timeout(TIMEOUT).unwrap();
    assert!(granted.elapsed() < WATCHED_AFTER, "{:?}", granted.elapsed());
}
