//! The outcome of a counter's write whose message was lost, while somebody deletes or locks the nodes that tell it: each add
//! counts once, or fails with `INDETERMINATE`.

use std::time::Duration;

use crate::support::{Sandbox, TIMEOUT, size};
use zkcoord::{Client, Counter, ErrorCode, State};
use zkcoord_testkit::{Frame, Observer, Op, Proxy, ZooKeeper, eventually, shared};

/// A session timeout longer than every fault here.
const LONG_SESSION: Duration = Duration::from_secs(30);

/// The permission ADMIN, which allows neither to read nor to write the node.
const ADMIN_ONLY: i32 = 0x10;

/// The message that is lost.
#[derive(Clone, Copy, Debug)]
enum Lost {
    /// The write is not applied.
    Request,
    /// The write is applied.
    Reply,
}

/// A counter whose client is connected through a proxy.
struct Case {
    sandbox: Sandbox,
    proxy: Proxy,
    client: Client,
    counter: Counter,
}

impl Case {
    fn new() -> Case {
        let sandbox = Sandbox::new();
        let proxy = sandbox.proxy();
        let hosts = format!("{}{}", proxy.address(), sandbox.root);
        let client = Client::builder(hosts).session_timeout(LONG_SESSION).connect().wait().unwrap();
        Case { sandbox, proxy, counter: client.counter("/c"), client }
    }

    /// A counter with the value 1, and with a dedupe record of the client.
    fn counted() -> Case {
        let case = Case::new();
        assert_eq!(case.counter.add(1).timeout(TIMEOUT).wait().unwrap(), 1);
        assert_eq!(case.sandbox.children("/c").len(), 1);
        case
    }

    /// A counter with the value 1 that another client made, whose dedupe record is gone or not.
    fn foreign(other: &Client) -> Case {
        let case = Case::new();
        let counter = other.counter(case.sandbox.path("/c"));
        assert_eq!(counter.add(1).timeout(TIMEOUT).wait().unwrap(), 1);
        case
    }

    /// Adds 1, and loses a message of it. The client is connected again when `meanwhile` has returned.
    fn add(&self, lost: Lost, meanwhile: impl FnOnce(&Case)) -> Result<i64, ErrorCode> {
        self.add_losing(1, lost, meanwhile)
    }

    /// Does the same with the `nth` transaction.
    fn add_losing(&self, nth: usize, lost: Lost, meanwhile: impl FnOnce(&Case)) -> Result<i64, ErrorCode> {
        let rule = match lost {
            Lost::Request => self.proxy.swallow_request(Op::Multi, nth),
            Lost::Reply => self.proxy.swallow_reply(Op::Multi, nth),
        };
        self.proxy.refuse_new();
        let mut adding = self.counter.add(1);
        assert!(adding.wait_for(Duration::ZERO).is_none());
        assert!(rule.wait_fired(TIMEOUT));
        self.proxy.refuse(true);
        meanwhile(self);
        self.proxy.refuse(false);
        adding.wait_for(TIMEOUT).unwrap().map_err(|error| error.code())
    }

    fn delete_children(&self) {
        for child in self.sandbox.children("/c") {
            self.sandbox.observer.delete(&self.sandbox.path(&format!("/c/{child}"))).unwrap();
        }
    }

    /// The value of the node.
    fn value(&self) -> i64 {
        let (data, _) = self.sandbox.observer.data(&self.sandbox.path("/c")).unwrap().unwrap();
        i64::from_be_bytes(data.try_into().unwrap())
    }
}

fn add_twice(other: &Client, case: &Case) {
    for _ in 0..2 {
        other.counter(case.sandbox.path("/c")).add(1).timeout(TIMEOUT).wait().unwrap();
    }
}

/// A client of the whole tree.
fn other() -> Client {
    Client::connect(shared().hosts()).wait().unwrap()
}

const UNKNOWN: Result<i64, ErrorCode> = Err(ErrorCode::Indeterminate);

#[test]
fn an_add_whose_dedupe_node_is_deleted_counts_once() {
    let case = Case::counted();
    assert_eq!(case.add(Lost::Reply, Case::delete_children), UNKNOWN);
    assert_eq!(case.value(), 2, "counted once");
    assert_eq!(case.counter.add(1).timeout(TIMEOUT).wait().unwrap(), 3, "with a new dedupe record");
    assert_eq!(case.add(Lost::Request, Case::delete_children), Ok(4), "the version has not changed");
    assert_eq!(case.value(), 4);
    let other = other();
    let outcome = case.add(Lost::Request, |case| {
        case.delete_children();
        add_twice(&other, case);
    });
    assert_eq!(outcome, UNKNOWN, "the first of the two writes might be ours");
    assert_eq!(case.value(), 6);
}

#[test]
fn a_first_add_whose_dedupe_node_is_deleted_counts_once() {
    let other = other();
    let case = Case::foreign(&other);
    assert_eq!(case.add(Lost::Reply, Case::delete_children), UNKNOWN);
    assert_eq!(case.value(), 2, "counted once");
    let case = Case::foreign(&other);
    let outcome = case.add(Lost::Reply, |case| {
        case.delete_children();
        add_twice(&other, case);
    });
    assert_eq!(outcome, UNKNOWN);
    assert_eq!(case.value(), 4);
    // The client creates the node too.
    let case = Case::new();
    assert_eq!(case.add(Lost::Reply, Case::delete_children), UNKNOWN);
    assert_eq!(case.value(), 1);
}

#[test]
fn a_first_add_that_was_not_applied_is_proven_so_by_its_record() {
    let other = other();
    let case = Case::foreign(&other);
    assert_eq!(case.add(Lost::Request, |case| add_twice(&other, case)), Ok(4));
    assert_eq!(case.value(), 4);
    // The node was missing.
    let case = Case::new();
    assert_eq!(case.add(Lost::Request, |case| add_twice(&other, case)), Ok(3));
    let case = Case::new();
    assert_eq!(case.add(Lost::Request, |_| {}), Ok(1));
    // A deleted child might have been ours.
    let case = Case::foreign(&other);
    let outcome = case.add(Lost::Request, |case| {
        add_twice(&other, case);
        case.delete_children();
    });
    assert_eq!(outcome, UNKNOWN);
    assert_eq!(case.value(), 3);
}

#[test]
fn a_first_add_counts_once_while_short_clients_come_and_go() {
    let add_and_close = |case: &Case| {
        let client = case.sandbox.client();
        client.counter("/c").add(1).timeout(TIMEOUT).wait().unwrap();
        client.close().timeout(TIMEOUT).wait().unwrap();
    };
    for (lost, value) in [(Lost::Request, 3), (Lost::Reply, 2)] {
        let case = Case::new();
        add_and_close(&case);
        assert_eq!((case.add(lost, add_and_close), case.value()), (Ok(value), 3), "{lost:?}");
    }
}

#[test]
fn an_add_whose_dedupe_node_cannot_be_read_counts_once() {
    let forbid = |case: &Case| {
        for child in case.sandbox.children("/c") {
            let path = case.sandbox.path(&format!("/c/{child}"));
            case.sandbox.observer.set_permissions(&path, ADMIN_ONLY).unwrap();
        }
    };
    let case = Case::counted();
    assert_eq!(case.add(Lost::Reply, forbid), UNKNOWN);
    assert_eq!(case.value(), 2, "counted once");
    let case = Case::new();
    assert_eq!(case.add(Lost::Reply, forbid), UNKNOWN);
    assert_eq!(case.value(), 1);
}

/// A stopped server holds the add while the client continues with another server. The add must not be applied after the
/// client has concluded that it never will be.
#[test]
fn an_add_that_arrives_after_the_session_has_moved_counts_once() {
    let zookeeper = ZooKeeper::start(3).unwrap();
    let leader = zookeeper.leader().unwrap();
    let followers = [(leader + 1) % 3, (leader + 2) % 3];
    let proxies = followers.map(|node| Proxy::start(&zookeeper.host(node)).unwrap());
    let hosts = format!("{},{}", proxies[0].address(), proxies[1].address());
    let client = Client::builder(hosts).session_timeout(LONG_SESSION).connect().wait().unwrap();
    let counter = client.counter("/c");
    assert_eq!(counter.add(1).timeout(TIMEOUT).wait().unwrap(), 1);
    for expected in 2..=size(3, 5) {
        let old = proxies.iter().position(|proxy| proxy.connections() > 0).unwrap();
        proxies[old].clear_frames();
        zookeeper.pause(followers[old]).unwrap();
        let mut adding = counter.add(1);
        assert!(adding.wait_for(Duration::ZERO).is_none());
        let is_sent = |frames: &[Frame]| frames.iter().any(|frame| frame.is_request(Op::Multi));
        assert!(proxies[old].wait_for(TIMEOUT, is_sent));
        proxies[old].refuse(true);
        assert_eq!(adding.wait_for(TIMEOUT).unwrap().unwrap(), expected);
        zookeeper.resume(followers[old]).unwrap();
        zookeeper.wait_ready(TIMEOUT).unwrap();
        // The old server handles all earlier requests of the session before these.
        let observer = Observer::connect(&zookeeper.host(followers[old])).unwrap();
        observer.create_all("/after").unwrap();
        observer.delete("/after").unwrap();
        assert_eq!(counter.get().timeout(TIMEOUT).wait().unwrap(), expected);
        proxies[old].refuse(false);
    }
}

#[test]
fn a_change_requested_without_a_connection_is_withdrawn_at_its_deadline() {
    let Case { proxy, client, counter, .. } = Case::counted();
    proxy.refuse(true);
    proxy.cut();
    // Until the client notices, it sends the change, and cannot withdraw it.
    assert!(eventually(TIMEOUT, || client.state().unwrap() != State::Connected));
    for _ in 0..2 {
        let error = counter.add(1).timeout(Duration::from_millis(300)).wait().unwrap_err();
        assert_eq!(error.code(), ErrorCode::Timeout, "{error}");
    }
    proxy.refuse(false);
    assert_eq!(counter.add(1).timeout(TIMEOUT).wait().unwrap(), 2);
}

#[test]
fn a_first_add_below_missing_directories_counts_once() {
    // Three transactions make the directories, and the fourth adds.
    for (exactly_once, nth) in [(true, 2), (true, 4), (false, 2), (false, 4)] {
        for lost in [Lost::Request, Lost::Reply] {
            let mut case = Case::new();
            case.counter = case.client.counter("/deep/down/c").exactly_once(exactly_once);
            let expected =
                if !exactly_once && nth == 4 && matches!(lost, Lost::Reply) { UNKNOWN } else { Ok(1) };
            assert_eq!(
                case.add_losing(nth, lost, |_| {}),
                expected,
                "{lost:?} {nth}, exactly once: {exactly_once}"
            );
            assert_eq!(case.counter.get().timeout(TIMEOUT).wait().unwrap(), 1);
        }
    }
}

#[test]
fn a_first_add_is_not_repeated_after_a_delete() {
    for exactly_once in [true, false] {
        let mut case = Case::new();
        case.counter = case.client.counter("/c").exactly_once(exactly_once);
        let other = case.sandbox.client().counter("/c");
        let outcome = case.add(Lost::Reply, |_| {
            assert_eq!(other.get().timeout(TIMEOUT).wait().unwrap(), 1);
            other.delete().timeout(TIMEOUT).wait().unwrap();
        });
        assert_eq!(outcome, UNKNOWN, "exactly once: {exactly_once}");
        assert_eq!(other.get().timeout(TIMEOUT).wait().unwrap(), 0);
    }
}
