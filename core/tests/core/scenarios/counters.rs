//! Scenarios of Curator's and kazoo's tests of counters.

use std::sync::mpsc;
use std::time::Duration;

use crate::support::{Sandbox, TIMEOUT, size};
use zkcoord::{CounterFormat, State};
use zkcoord_testkit::{Op, eventually};

#[test]
fn a_missing_counter_is_compared_by_its_default() {
    let sandbox = Sandbox::new();
    let client = sandbox.client();
    assert!(!client.counter("/c").compare_and_set(1, 2).wait().unwrap());
    assert!(client.counter("/c").compare_and_set(0, 1).wait().unwrap());
    assert!(!client.counter("/c").compare_and_set(0, 1).wait().unwrap());
    assert_eq!(client.counter("/c").get().wait().unwrap(), 1);
}

#[test]
fn the_default_of_the_first_write_becomes_the_value_of_all() {
    let sandbox = Sandbox::new();
    let ten = sandbox.client().counter("/c").default(10);
    let twenty = sandbox.client().counter("/c").default(20);
    // A read creates nothing.
    assert_eq!([ten.get().wait().unwrap(), twenty.get().wait().unwrap()], [10, 20]);
    assert_eq!(ten.add(0).wait().unwrap(), 10);
    assert_eq!(twenty.get().wait().unwrap(), 10);
}

#[test]
fn a_compare_and_set_that_loses_a_race_changes_nothing() {
    let sandbox = Sandbox::new();
    let (ours, theirs) = (sandbox.client().counter("/c"), sandbox.client().counter("/c"));
    ours.set(1).wait().unwrap();
    assert!(ours.compare_and_set(1, 5).wait().unwrap());
    assert!(!ours.compare_and_set(1, 5).wait().unwrap());
    // The client still remembers 5 when it sends its write.
    assert_eq!(theirs.increment().wait().unwrap(), 6);
    assert!(!ours.compare_and_set(5, 10).wait().unwrap());
    assert_eq!(ours.get().wait().unwrap(), 6);
    assert!(ours.compare_and_set(6, 10).wait().unwrap());
}

#[test]
fn increments_and_sets_at_the_same_time_do_not_fail() {
    let sandbox = Sandbox::new();
    let (adding, setting) = (sandbox.client().counter("/c"), sandbox.client().counter("/c"));
    std::thread::scope(|scope| {
        scope.spawn(|| (0..size(100, 300)).for_each(|_| assert!(adding.increment().wait().unwrap() > 0)));
        scope.spawn(|| (0..size(100, 300)).for_each(|_| setting.set(0).wait().unwrap()));
    });
    setting.set(0).wait().unwrap();
    assert_eq!(adding.increment().wait().unwrap(), 1);
}

#[test]
fn twenty_clients_see_their_own_values_grow() {
    let sandbox = Sandbox::new();
    let mut values: Vec<i64> = std::thread::scope(|scope| {
        let count = || {
            let counter = sandbox.client().counter("/c");
            let values: Vec<_> = (0..20).map(|_| counter.increment().wait().unwrap()).collect();
            assert!(values.is_sorted_by(|one, next| one < next), "{values:?}");
            values
        };
        let clients: Vec<_> = (0..20).map(|_| scope.spawn(count)).collect();
        clients.into_iter().flat_map(|client| client.join().unwrap()).collect()
    });
    values.sort_unstable();
    assert!(values.into_iter().eq(1..=400));
}

#[test]
fn two_hundred_reserved_numbers_cost_two_writes() {
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    let counter = sandbox.client_through(&proxy).counter("/c");
    assert_eq!(counter.increment().wait().unwrap(), 1);
    proxy.clear_frames();
    let numbers: Vec<_> = (0..2).flat_map(|_| counter.reserve(100).wait().unwrap()).collect();
    assert!(numbers.into_iter().eq(2..=201));
    assert_eq!(proxy.frames().iter().filter(|frame| frame.is_request(Op::Multi)).count(), 2);
}

#[test]
fn the_integer_of_curator_counts_to_both_ends_of_its_range() {
    let sandbox = Sandbox::new();
    let counter = sandbox.client().counter("/c").format(CounterFormat::I32);
    let end = i64::from(i32::MAX);
    for (added, value) in [(2, 2), (1, 3), (-3, 0), (-1, -1), (1, 0), (end, end), (-end, 0), (-end, -end)] {
        assert_eq!(counter.add(added).wait().unwrap(), value);
    }
}

#[test]
fn five_clients_see_each_value_that_is_set() {
    let sandbox = Sandbox::new();
    let writer = sandbox.client().counter("/c").format(CounterFormat::I32);
    writer.set(10).wait().unwrap();
    let mut watches: Vec<_> =
        (0..5).map(|_| sandbox.client().counter("/c").format(CounterFormat::I32).watch()).collect();
    for value in [10, 31, 7, 99, 0, 42, -1] {
        writer.set(value).wait().unwrap();
        for watch in &mut watches {
            assert_eq!(watch.next().timeout(TIMEOUT).wait().unwrap(), value);
        }
    }
}

#[test]
fn a_watch_hides_no_lost_connection_and_a_reconnect_alone_returns_no_value() {
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    let client = sandbox.client_through(&proxy);
    let (values, seen) = mpsc::channel();
    let counter = client.counter("/c");
    let _watching = counter.on_change(move |value| values.send(value.unwrap()).unwrap()).unwrap();
    counter.set(11).wait().unwrap();
    assert!(eventually(TIMEOUT, || seen.try_iter().last() == Some(11)));
    let (states, told) = mpsc::channel();
    let _states = client.on_state(move |state| states.send(state).unwrap()).unwrap();
    proxy.refuse(true);
    proxy.cut();
    let until = |wanted| {
        let mut states = std::iter::from_fn(|| told.recv_timeout(TIMEOUT).ok());
        assert!(states.any(|state| state == wanted), "{wanted:?}");
    };
    until(State::Suspended);
    proxy.refuse(false);
    until(State::Connected);
    assert_eq!(seen.recv_timeout(Duration::from_millis(300)), Err(mpsc::RecvTimeoutError::Timeout));
    counter.set(12).wait().unwrap();
    assert_eq!(seen.recv_timeout(TIMEOUT), Ok(12));
}
