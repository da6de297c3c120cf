//! A write whose session ends while a message of it is lost: the next session of the client finds out whether it was applied.

use std::time::Duration;

use crate::support::{Sandbox, TIMEOUT, expire_while_cut_off};
use zkcoord::{Client, Op};
use zkcoord_testkit::{Op as Request, Proxy};

/// Longer than every run.
const LONG: Duration = Duration::from_secs(3600);

/// The message that is lost.
#[derive(Clone, Copy, Debug)]
enum Lost {
    /// The write is not applied.
    Request,
    /// The write is applied.
    Reply,
}

const BOTH: [Lost; 2] = [Lost::Request, Lost::Reply];

/// A client that is connected through a proxy.
struct Case {
    sandbox: Sandbox,
    proxy: Proxy,
    client: Client,
}

impl Case {
    fn new() -> Case {
        let sandbox = Sandbox::new();
        let proxy = sandbox.proxy();
        let client = sandbox.client_through(&proxy);
        Case { sandbox, proxy, client }
    }

    /// Runs an operation whose first `multi` loses a message. Then the session ends, and `meanwhile` runs before the client is
    /// connected again.
    fn run<T: Send + 'static>(&self, mut op: Op<T>, lost: Lost, meanwhile: impl FnOnce()) -> T {
        let rule = match lost {
            Lost::Request => self.proxy.swallow_request(Request::Multi, 1),
            Lost::Reply => self.proxy.swallow_reply(Request::Multi, 1),
        };
        self.proxy.refuse_new();
        assert!(op.wait_for(Duration::ZERO).is_none());
        assert!(rule.wait_fired(TIMEOUT));
        expire_while_cut_off(&self.client, &self.proxy, meanwhile);
        op.wait_for(TIMEOUT).unwrap().unwrap()
    }
}

#[test]
fn an_add_to_a_counter_counts_once() {
    for lost in BOTH {
        let case = Case::new();
        let counter = case.client.counter("/c");
        assert_eq!(case.run(counter.add(1), lost, || {}), 1, "the first add, {lost:?}");
        assert_eq!(case.run(counter.add(1), lost, || {}), 2, "{lost:?}");
        let other = case.sandbox.client();
        let add = |by: i64| {
            assert_eq!(other.counter("/c").add(1).timeout(TIMEOUT).wait().unwrap(), by);
        };
        // Writes of others meanwhile make the version useless as a proof.
        let expected = match lost {
            Lost::Request => {
                let value = case.run(counter.add(1), lost, || (3..=5).for_each(add));
                assert_eq!(value, 6);
                6
            }
            Lost::Reply => {
                let value = case.run(counter.add(1), lost, || (4..=6).for_each(add));
                assert_eq!(value, 3);
                6
            }
        };
        assert_eq!(other.counter("/c").get().timeout(TIMEOUT).wait().unwrap(), expected);
        assert_eq!(counter.add(1).timeout(TIMEOUT).wait().unwrap(), expected + 1);
    }
}

/// The next session looks for the write, and the answer to that is lost as well.
#[test]
fn a_first_add_counts_once_if_a_message_about_it_is_lost_too() {
    for lost in BOTH {
        for nth in 1..=3 {
            let case = Case::new();
            let counter = case.client.counter("/c");
            let lose_another = || drop(case.proxy.swallow_reply(Request::Multi, nth));
            assert_eq!(case.run(counter.add(1), lost, lose_another), 1, "{lost:?}, {nth}");
            assert_eq!(counter.add(1).timeout(TIMEOUT).wait().unwrap(), 2, "{lost:?}, {nth}");
        }
    }
}

/// The records of other clients come and go meanwhile, so the number of deleted children proves nothing.
#[test]
fn a_first_add_to_a_counter_that_others_leave_counts_once() {
    for lost in BOTH {
        let case = Case::new();
        let others = [case.sandbox.client(), case.sandbox.client()];
        for other in &others {
            other.counter("/c").add(1).timeout(TIMEOUT).wait().unwrap();
        }
        let counter = case.client.counter("/c");
        let value = case.run(counter.add(1), lost, || {
            for other in &others {
                other.counter("/c").add(1).timeout(TIMEOUT).wait().unwrap();
                other.close().timeout(TIMEOUT).wait().unwrap();
            }
        });
        assert_eq!(value, if matches!(lost, Lost::Request) { 5 } else { 3 });
        assert_eq!(counter.add(1).timeout(TIMEOUT).wait().unwrap(), 6);
    }
}

#[test]
fn an_event_in_a_window_counts_once() {
    for lost in BOTH {
        let case = Case::new();
        let window = case.client.window_counter("/w", LONG, 60);
        assert_eq!(window.add(1).timeout(TIMEOUT).wait().unwrap(), 1);
        assert_eq!(case.run(window.add(1), lost, || {}), 2, "{lost:?}");
        assert_eq!(case.sandbox.client().window_counter("/w", LONG, 60).count().wait().unwrap(), 2);
    }
}

#[test]
fn a_permit_is_used_once() {
    for lost in BOTH {
        let case = Case::new();
        let limiter = case.client.rate_limiter("/l", 10, LONG);
        limiter.acquire(1).timeout(TIMEOUT).wait().unwrap();
        case.run(limiter.acquire(1), lost, || {});
        let others = case.sandbox.client();
        let others = others.rate_limiter("/l", 10, LONG);
        assert!(!others.try_acquire(9).timeout(TIMEOUT).wait().unwrap(), "{lost:?}");
        assert!(others.try_acquire(8).timeout(TIMEOUT).wait().unwrap(), "{lost:?}");
    }
}

/// Without a record only the node can tell. Its version proves that the write was not applied, and keeps it from being applied.
#[test]
fn an_add_without_a_record_that_was_not_applied_counts_once() {
    let case = Case::new();
    let counter = case.client.counter("/c").exactly_once(false);
    assert_eq!(case.run(counter.add(1), Lost::Request, || {}), 1);
    assert_eq!(case.run(counter.add(1), Lost::Request, || {}), 2);
    assert_eq!(counter.get().timeout(TIMEOUT).wait().unwrap(), 2);
    let node = case.sandbox.observer.exists(&case.sandbox.path("/c")).unwrap().unwrap();
    assert_eq!(node.version, 3, "created empty, written, written as it was, written");
}
