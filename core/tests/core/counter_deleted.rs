//! The deletion of a counter: once, and never with a change that was made after it.

use std::thread;

use crate::support::{Sandbox, TIMEOUT};
use zkcoord::{Counter, ErrorCode};
use zkcoord_testkit::Op;

fn add(counter: &Counter, n: i64) -> i64 {
    counter.add(n).timeout(TIMEOUT).wait().unwrap()
}

fn delete(counter: &Counter) {
    counter.delete().timeout(TIMEOUT).wait().unwrap();
}

fn exists(sandbox: &Sandbox, path: &str) -> bool {
    sandbox.observer.exists(&sandbox.path(path)).unwrap().is_some()
}

#[test]
fn a_deleted_counter_starts_again_for_every_client() {
    for exactly_once in [true, false] {
        let sandbox = Sandbox::new();
        let counters = [(); 2].map(|()| sandbox.client().counter("/c").default(5).exactly_once(exactly_once));
        delete(&counters[0]);
        assert!(!exists(&sandbox, "/c"), "a missing counter is not created");
        for _ in 0..2 {
            assert_eq!((add(&counters[0], 1), add(&counters[1], 1)), (6, 7));
            delete(&counters[1]);
            assert!(!exists(&sandbox, "/c"), "with the records of both clients");
            assert_eq!(counters[0].get().wait().unwrap(), 5);
        }
    }
}

#[test]
fn a_node_with_other_children_stays_with_the_default() {
    let sandbox = Sandbox::new();
    let client = sandbox.client();
    let (counter, below) = (client.counter("/c"), client.counter("/c/below"));
    assert_eq!((add(&counter, 3), add(&below, 4)), (3, 4));
    delete(&counter);
    assert_eq!((counter.get().wait().unwrap(), below.get().wait().unwrap()), (0, 4));
    delete(&below);
    delete(&counter);
    assert!(!exists(&sandbox, "/c"));
}

#[test]
fn data_that_is_no_counter_is_not_deleted() {
    let sandbox = Sandbox::new();
    sandbox.observer.create(&sandbox.path("/c"), b"abc").unwrap();
    let error = sandbox.client().counter("/c").delete().wait().unwrap_err();
    assert_eq!(error.code(), ErrorCode::BadData);
    assert!(exists(&sandbox, "/c"));
}

#[test]
fn a_deletion_that_is_refused_leaves_the_value() {
    let sandbox = Sandbox::new();
    sandbox.observer.create_undeletable(&sandbox.path("/kept"), b"").unwrap();
    let counter = sandbox.client().counter("/kept/c");
    assert_eq!(add(&counter, 3), 3);
    assert_eq!(counter.delete().timeout(TIMEOUT).wait().unwrap_err().code(), ErrorCode::NotAuthorized);
    assert_eq!(add(&counter, 1), 4);
    sandbox.await_children("/kept/c", 1);
}

#[test]
fn a_node_that_can_have_no_children_is_deleted() {
    let sandbox = Sandbox::new();
    sandbox.observer.create_childless(&sandbox.path("/c"), &3i64.to_be_bytes()).unwrap();
    delete(&sandbox.client().counter("/c").exactly_once(false));
    assert!(!exists(&sandbox, "/c"));
}

#[test]
fn a_striped_counter_is_deleted_with_its_stripes() {
    for is_directory in [false, true] {
        let sandbox = Sandbox::new();
        let striped = sandbox.client().striped_counter("/c");
        let add_and_sum = |n| {
            striped.add(n).unwrap();
            striped.flush().timeout(TIMEOUT).wait().unwrap();
            striped.sum().timeout(TIMEOUT).wait().unwrap()
        };
        assert_eq!(add_and_sum(5), 5);
        if is_directory {
            sandbox.observer.create(&sandbox.path("/c/below"), b"").unwrap();
        }
        delete(&sandbox.client().counter("/c"));
        assert_eq!((exists(&sandbox, "/c"), add_and_sum(1)), (is_directory, 1));
    }
}

#[test]
fn a_deletion_whose_message_is_lost_is_applied_once() {
    for is_applied in [true, false] {
        let sandbox = Sandbox::new();
        let proxy = sandbox.proxy();
        let counter = sandbox.client_through(&proxy).counter("/c");
        let other = sandbox.client().counter("/c");
        assert_eq!(add(&counter, 3), 3);
        let rule = match is_applied {
            true => proxy.swallow_reply(Op::Multi, 1),
            false => proxy.swallow_request(Op::Multi, 1),
        };
        proxy.refuse_new();
        let mut deleting = counter.delete();
        assert!(deleting.wait_for(std::time::Duration::ZERO).is_none());
        assert!(rule.wait_fired(TIMEOUT));
        assert_eq!(add(&other, 10), if is_applied { 10 } else { 13 });
        proxy.refuse(false);
        deleting.wait_for(TIMEOUT).unwrap().unwrap();
        assert_eq!(other.get().wait().unwrap(), if is_applied { 10 } else { 0 });
    }
}

#[test]
fn no_change_after_a_deletion_is_lost() {
    const ROUNDS: i64 = 60;
    let sandbox = Sandbox::new();
    let counters = [(); 3].map(|()| sandbox.client().counter("/c"));
    let deleting = sandbox.client().counter("/c");
    let values = thread::scope(|scope| {
        let adders = counters
            .each_ref()
            .map(|counter| scope.spawn(move || (0..ROUNDS).map(|_| add(counter, 1)).collect::<Vec<_>>()));
        (0..20).for_each(|_| delete(&deleting));
        adders.map(|adder| adder.join().unwrap()).concat()
    });
    // Each period between two deletions has the values from 1 to its last, each once, so their counts never increase.
    let last = *values.iter().max().unwrap() as usize;
    let mut counts = vec![0; last + 1];
    values.iter().for_each(|value| counts[*value as usize] += 1);
    assert!(counts[1..].is_sorted_by(|one, next| one >= next), "{counts:?}");
    assert!(counts[1] <= 21, "more periods than deletions: {counts:?}");
    assert_eq!(values.len() as i64, 3 * ROUNDS);
}
