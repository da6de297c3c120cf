//! A waiter finds out that it is next without another list of the directory, as `core/src/locks/queue/gap.rs` describes it.
//!
//! The other contenders are nodes that the test creates and deletes itself.

use std::sync::mpsc;
use std::time::Duration;

use crate::support::{Sandbox, TIMEOUT, granted, is_waiting, start_waiting};
use zkcoord::{Client, ErrorCode, Guard, Op};
use zkcoord_testkit::{Frame, Op as Request, Proxy, eventually};

/// The queue of `/lock`, and a client that takes part in it.
struct Queue {
    sandbox: Sandbox,
    proxy: Proxy,
    client: Client,
}

impl Queue {
    fn new() -> Queue {
        let sandbox = Sandbox::new();
        let proxy = sandbox.proxy();
        let client = sandbox.client_through(&proxy);
        sandbox.observer.create_all(&sandbox.path("/lock")).unwrap();
        Queue { sandbox, proxy, client }
    }

    fn path(name: &str, number: usize) -> String {
        format!("/lock/{name}{number:010}")
    }

    /// Adds contenders of another program, with the numbers that the server would give them now.
    fn join(&self, numbers: std::ops::Range<usize>) {
        let nodes: Vec<_> =
            numbers.map(|number| self.sandbox.path(&Queue::path("x-lock-", number))).collect();
        self.sandbox.observer.create_many(&nodes, b"").unwrap();
    }

    /// Ends the part of one of them.
    fn leave(&self, number: usize) {
        self.sandbox.observer.delete(&self.sandbox.path(&Queue::path("x-lock-", number))).unwrap();
    }

    fn acquire(&self) -> Guard {
        self.client.mutex("/lock").acquire().timeout(TIMEOUT).wait().unwrap()
    }

    /// Starts an attempt of the client behind `ahead` contenders, and returns it once it has set its watches.
    fn wait_behind(&self, ahead: usize) -> Op<Guard> {
        let before = self.sent(Request::GetData);
        let waiter = start_waiting(&self.client.mutex("/lock"), 1).remove(0);
        self.sandbox.await_children("/lock", ahead + 1);
        let watches = 2 + usize::from(ahead > 1);
        // A holder of the client reads its own node too, once it has held the lock for a second.
        let own = self
            .sandbox
            .children("/lock")
            .into_iter()
            .max_by_key(|name| name[name.len() - 10..].to_owned())
            .unwrap();
        let is_own = |frame: &Frame| {
            frame.is_reply(Request::GetData) && frame.path.as_ref().is_some_and(|path| path.ends_with(&own))
        };
        assert!(self.proxy.wait_for(TIMEOUT, |frames| frames.iter().any(is_own)));
        assert!(eventually(TIMEOUT, || self.sent(Request::GetData) >= before + watches));
        let own_ahead =
            self.sandbox.children("/lock").iter().filter(|name| name.starts_with("_c_")).count() - 1;
        assert!(self.sent(Request::GetData) <= before + watches + own_ahead);
        waiter
    }

    /// Returns how many requests of this kind the client has sent.
    fn sent(&self, kind: Request) -> usize {
        self.proxy.frames().iter().filter(|frame| frame.is_request(kind)).count()
    }

    /// Checks that the waiter does not hold the lock before `last` has left, and holds it then.
    fn assert_waits_for(&self, waiter: &mut Op<Guard>, last: usize) {
        assert!(is_waiting(waiter), "{last} is ahead");
        self.leave(last);
        self.assert_only_holder(&granted(waiter));
    }

    fn assert_only_holder(&self, guard: &Guard) {
        let nodes: Vec<_> =
            self.sandbox.children("/lock").iter().map(|name| format!("/lock/{name}")).collect();
        assert_eq!(nodes, [guard.node()]);
    }
}

#[test]
fn a_hand_over_in_a_long_queue_lists_nothing() {
    // One request finds all that are neither watched nor the client's own.
    for (others, reads) in [(1, 0), (2, 0), (3, 1), (8, 1)] {
        let queue = Queue::new();
        // From now on the client knows that the server has multi-reads.
        queue.client.striped_counter("/sum").sum().timeout(TIMEOUT).wait().unwrap();
        let holder = queue.acquire();
        queue.join(1..others + 1);
        let mut waiter = queue.wait_behind(others + 1);
        queue.join(others + 2..500);
        holder.release().wait().unwrap();
        let lists = queue.sent(Request::GetChildren);
        let requests =
            || queue.sent(Request::Any) - queue.sent(Request::Ping) - queue.sent(Request::Heartbeat);
        let before = requests();
        (1..=others).for_each(|number| queue.leave(number));
        let _guard = granted(&mut waiter);
        assert_eq!(requests() - before, reads, "behind {others} others");
        assert_eq!(queue.sent(Request::GetChildren), lists, "behind {others} others");
    }
}

#[test]
fn contenders_ahead_of_an_attempt_that_gave_up_still_count() {
    let queue = Queue::new();
    queue.join(0..1);
    let own = queue.wait_behind(1);
    queue.join(2..4);
    let mut waiter = queue.wait_behind(4);
    drop(own);
    queue.sandbox.await_children("/lock", 4);
    queue.leave(2);
    queue.leave(3);
    queue.assert_waits_for(&mut waiter, 0);
}

#[test]
fn a_holder_still_counts_when_those_behind_it_give_up() {
    for is_hidden in [false, true] {
        let queue = Queue::new();
        let own = queue.acquire();
        queue.join(1..4);
        let mut waiter = queue.wait_behind(4);
        own.release().wait().unwrap();
        let holder = queue.sandbox.path(&Queue::path("x-lock-", 1));
        let allow = |permissions| queue.sandbox.observer.set_permissions(&holder, permissions).unwrap();
        if is_hidden {
            allow(0b11110);
        }
        let lists = queue.sent(Request::GetChildren);
        queue.leave(2);
        assert!(eventually(TIMEOUT, || queue.sent(Request::GetChildren) > lists), "the gap is not empty");
        allow(0b11111);
        queue.leave(3);
        queue.assert_waits_for(&mut waiter, 1);
    }
}

#[test]
fn a_holder_of_the_same_client_still_counts_when_those_behind_it_give_up() {
    let queue = Queue::new();
    let own = queue.acquire();
    queue.join(1..3);
    let mut waiter = queue.wait_behind(3);
    queue.leave(1);
    queue.leave(2);
    assert!(is_waiting(&mut waiter), "{} is held", own.node());
    own.release().wait().unwrap();
    queue.assert_only_holder(&granted(&mut waiter));
}

/// The node of a lost lock stays until the loss was reported.
#[test]
fn a_lost_lock_counts_as_long_as_its_node_exists() {
    let queue = Queue::new();
    let own = queue.acquire();
    let (reported, report) = mpsc::channel();
    own.on_lost(move |_| {
        reported.send(()).unwrap();
        std::thread::sleep(Duration::from_millis(500));
    })
    .unwrap();
    queue.join(1..3);
    let mut waiter = queue.wait_behind(3);
    own.max_hold(Duration::ZERO).unwrap();
    report.recv_timeout(TIMEOUT).unwrap();
    queue.leave(1);
    queue.leave(2);
    let guard = granted(&mut waiter);
    queue.assert_only_holder(&guard);
}

#[test]
fn a_waiter_whose_node_is_deleted_with_those_ahead_queues_again() {
    let queue = Queue::new();
    let own = queue.acquire();
    queue.join(1..4);
    let mut waiter = queue.wait_behind(4);
    own.release().wait().unwrap();
    queue.proxy.hold_replies(true);
    let names = queue.sandbox.children("/lock");
    let node = names.iter().find(|name| name.starts_with("_c_")).unwrap();
    queue.sandbox.observer.delete(&queue.sandbox.path(&format!("/lock/{node}"))).unwrap();
    (1..4).for_each(|number| queue.leave(number));
    queue.proxy.hold_replies(false);
    let guard = granted(&mut waiter);
    assert!(!guard.node().ends_with(node));
    queue.assert_only_holder(&guard);
}

/// The numbers of the new directory start again, and so the client has two nodes with the same number.
#[test]
fn a_lock_held_in_a_deleted_directory_proves_nothing_in_its_successor() {
    let queue = Queue::new();
    let (observer, path) = (&queue.sandbox.observer, |path: &str| queue.sandbox.path(path));
    observer.create(&path("/lock/other"), b"").unwrap();
    let former = queue.acquire();
    for node in ["/lock/other", former.node(), "/lock"] {
        observer.delete(&path(node)).unwrap();
    }
    observer.create_all(&path("/lock")).unwrap();
    queue.join(0..1);
    let own = queue.wait_behind(1);
    assert!(former.node().ends_with("-0000000001"));
    assert_eq!(former.release().wait().unwrap_err().code(), ErrorCode::LockLost);
    queue.join(2..4);
    let mut waiter = queue.wait_behind(4);
    drop(own);
    queue.sandbox.await_children("/lock", 4);
    queue.leave(2);
    queue.leave(3);
    queue.assert_waits_for(&mut waiter, 0);
}

/// A write lock keeps its place when its owner turns it into a read lock.
#[test]
fn the_successor_of_a_write_lock_ahead_counts() {
    let queue = Queue::new();
    let node = |name| queue.sandbox.path(&Queue::path(name, 0));
    queue.sandbox.observer.create(&node("x-__WRIT__"), b"").unwrap();
    queue.join(1..3);
    let mut waiter = queue.wait_behind(3);
    queue.sandbox.observer.create(&node("x-__READ__"), b"").unwrap();
    queue.sandbox.observer.delete(&node("x-__WRIT__")).unwrap();
    queue.leave(1);
    queue.leave(2);
    assert!(is_waiting(&mut waiter), "a reader is ahead");
    queue.sandbox.observer.delete(&node("x-__READ__")).unwrap();
    queue.assert_only_holder(&granted(&mut waiter));
}
