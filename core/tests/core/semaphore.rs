//! The semaphore against a real server.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use crate::support::{DEADLINE, OUTLASTING_SESSION, Sandbox, TIMEOUT, all_at_once, is_waiting, size};
use zkcoord::{Client, ErrorCode};
use zkcoord_testkit::{Direction, Op, eventually, shared};

#[test]
fn no_more_permits_than_the_maximum_are_granted() {
    let sandbox = Sandbox::new();
    let semaphore = sandbox.client().semaphore("/sem", 3);
    let two = semaphore.acquire(2).wait().unwrap();
    assert_eq!(sandbox.children("/sem/leases").len(), 2);
    let one = sandbox.client().semaphore("/sem", 3).try_acquire(1).wait().unwrap().unwrap();
    assert!(one.token() > two.token());
    assert!(semaphore.try_acquire(1).wait().unwrap().is_none());
    let mut waiting = semaphore.acquire(2);
    assert!(is_waiting(&mut waiting));
    assert_eq!(sandbox.children("/sem/leases").len(), 3, "a waiter holds no permit while it waits for more");
    one.release().wait().unwrap();
    assert!(is_waiting(&mut waiting));
    assert!(
        semaphore.try_acquire(1).wait().unwrap().is_none(),
        "a request for one permit does not overtake a request for two"
    );
    two.release().wait().unwrap();
    let granted = waiting.wait_for(TIMEOUT).unwrap().unwrap();
    assert_eq!(sandbox.children("/sem/leases").len(), 2);
    drop(granted);
    sandbox.await_children("/sem/leases", 0);
    sandbox.await_children("/sem/locks", 0);
}

#[test]
fn many_contenders_never_exceed_the_permits() {
    let sandbox = Sandbox::new();
    let held = AtomicUsize::new(0);
    std::thread::scope(|scope| {
        for number in 0..6 {
            let (sandbox, held) = (&sandbox, &held);
            scope.spawn(move || {
                let semaphore = sandbox.client().semaphore("/sem", 4);
                for round in 0..15 {
                    let wanted = 1 + (number + round) % 3;
                    let guard = semaphore.acquire(wanted).timeout(TIMEOUT).wait().unwrap();
                    assert!(held.fetch_add(wanted, Ordering::SeqCst) + wanted <= 4);
                    held.fetch_sub(wanted, Ordering::SeqCst);
                    guard.release().wait().unwrap();
                }
            });
        }
    });
    sandbox.await_children("/sem/leases", 0);
    sandbox.await_children("/sem/locks", 0);
}

#[test]
fn cancelled_acquires_leave_nothing() {
    let sandbox = Sandbox::new();
    let semaphore = sandbox.client().semaphore("/sem", 1);
    let guard = semaphore.acquire(1).wait().unwrap();
    let error = semaphore.acquire(1).timeout(DEADLINE).wait().unwrap_err();
    assert_eq!(error.code(), ErrorCode::Timeout);
    assert!(error.message().contains("1 of 1 permits of /sem"), "{error}");
    sandbox.await_children("/sem/locks", 0);
    assert_eq!(sandbox.children("/sem/leases").len(), 1);
    let mut waiting = semaphore.acquire(1);
    assert!(is_waiting(&mut waiting));
    drop(waiting);
    sandbox.await_children("/sem/locks", 0);
    assert!(guard.is_held());
    for round in (0..60).step_by(size(3, 1)) {
        let mut op = sandbox.client().semaphore("/dropped", 2).acquire(2);
        let _outcome = op.wait_for(Duration::from_micros(round * 60));
    }
    sandbox.await_children("/dropped/locks", 0);
    sandbox.await_children("/dropped/leases", 0);
}

#[test]
fn a_swallowed_reply_acquires_the_permits_once() {
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    let semaphore = sandbox.client_through(&proxy).semaphore("/sem", 2);
    semaphore.acquire(2).wait().unwrap().release().wait().unwrap();
    for rule in [proxy.swallow_reply(Op::Multi, 1), proxy.swallow_request(Op::Multi, 2)] {
        let guard = semaphore.acquire(2).timeout(TIMEOUT).wait().unwrap();
        assert!(guard.is_held());
        assert_eq!(sandbox.children("/sem/leases").len(), 2);
        guard.release().timeout(TIMEOUT).wait().unwrap();
        assert_eq!(rule.fired(), 1);
        sandbox.await_children("/sem/leases", 0);
    }
}

#[test]
fn a_permit_that_is_deleted_before_its_holder_knows_of_it_does_not_count() {
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    let semaphore = sandbox.client_through(&proxy).semaphore("/sem", 2);
    semaphore.acquire(2).wait().unwrap().release().wait().unwrap();
    sandbox.await_children("/sem/leases", 0);
    let rule = proxy.swallow_reply(Op::Multi, 1);
    proxy.refuse_new();
    let mut acquiring = semaphore.acquire(2).timeout(TIMEOUT);
    assert!(acquiring.wait_for(Duration::ZERO).is_none() && rule.wait_fired(TIMEOUT));
    let name = sandbox.children("/sem/leases").remove(1);
    sandbox.observer.delete(&sandbox.path(&format!("/sem/leases/{name}"))).unwrap();
    proxy.refuse(false);
    let guard = acquiring.wait_for(TIMEOUT).unwrap().unwrap();
    assert_eq!(guard.tokens().unwrap().len(), 2);
    assert_eq!(sandbox.children("/sem/leases").len(), 2);
}

#[test]
fn a_permit_is_lost_with_its_node() {
    let sandbox = Sandbox::new();
    let guard = sandbox.client().semaphore("/sem", 2).acquire(2).wait().unwrap();
    let name = sandbox.children("/sem/leases").remove(1);
    sandbox.observer.delete(&sandbox.path(&format!("/sem/leases/{name}"))).unwrap();
    guard.lost().timeout(TIMEOUT).wait().unwrap();
    assert!(!guard.is_held());
    drop(guard);
    sandbox.await_children("/sem/leases", 0);
}

#[test]
fn invalid_numbers_of_permits_are_refused() {
    let sandbox = Sandbox::new();
    let client = sandbox.client();
    for op in [
        client.semaphore("/sem", 0).acquire(1),
        client.semaphore("/sem", 3).acquire(0),
        client.semaphore("/sem", 3).acquire(4),
        client.semaphore("/sem", usize::MAX).acquire(1),
        client.semaphore("sem", 3).acquire(1),
    ] {
        assert_eq!(op.wait().unwrap_err().code(), ErrorCode::InvalidArgument);
    }
}

#[test]
fn a_waiter_acquires_after_an_outage_longer_than_its_lease() {
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    let client = sandbox.client_with(&proxy.address(), OUTLASTING_SESSION);
    let taken = sandbox.client().semaphore("/sem", 1).acquire(1).wait().unwrap();
    let probe = client.mutex("/probe").acquire().wait().unwrap();
    let mut waiting = client.semaphore("/sem", 1).acquire(1);
    assert!(is_waiting(&mut waiting));
    sandbox.await_children("/sem/locks", 1);
    let queued = sandbox.children("/sem/locks");
    proxy.stall(true);
    assert!(eventually(TIMEOUT, || !probe.is_held()), "the lease has ended");
    proxy.stall(false);
    drop(probe);
    sandbox.await_children("/probe", 0);
    assert_eq!(sandbox.children("/sem/locks"), queued, "the waiter keeps its place");
    taken.release().wait().unwrap();
    assert!(waiting.wait_for(TIMEOUT).unwrap().unwrap().is_held());
}

#[test]
fn the_first_try_on_a_new_path_gets_a_permit() {
    let sandbox = Sandbox::new();
    let client = sandbox.client();
    for round in 0..3 {
        let semaphore = client.semaphore(format!("/new{round}"), 3);
        assert!(semaphore.try_acquire(1).wait().unwrap().is_some(), "round {round}");
        let zero = client.semaphore(format!("/zero{round}"), 3).acquire(2).timeout(Duration::ZERO);
        assert!(zero.wait().unwrap().is_held());
    }
    // The server deletes containers that are empty for a while: first the permits' directory, then the rest.
    let semaphore = client.semaphore("/reaped", 1);
    for reaped in [&["/reaped/leases"][..], &["/reaped/leases", "/reaped/locks", "/reaped"]] {
        semaphore.try_acquire(1).wait().unwrap().unwrap().release().wait().unwrap();
        sandbox.await_children("/reaped/locks", 0);
        reaped.iter().for_each(|path| sandbox.observer.delete(&sandbox.path(path)).unwrap());
        let again = semaphore.try_acquire(1).wait().unwrap();
        assert!(again.is_some(), "{reaped:?}");
        again.unwrap().release().wait().unwrap();
    }
}

#[test]
fn of_a_crowd_that_tries_as_many_get_in_as_there_are_permits() {
    const CROWD: usize = 8;
    let sandbox = Sandbox::new();
    let clients: Vec<_> = (0..CROWD).map(|_| sandbox.client()).collect();
    for round in 0..10 {
        let path = format!("/crowd{round}");
        let barrier = std::sync::Barrier::new(CROWD);
        let granted: Vec<_> = std::thread::scope(|scope| {
            let tries: Vec<_> = clients
                .iter()
                .map(|client| {
                    let (path, barrier) = (&path, &barrier);
                    scope.spawn(move || {
                        let semaphore = client.semaphore(path, 3);
                        barrier.wait();
                        semaphore.try_acquire(1).timeout(TIMEOUT).wait().unwrap()
                    })
                })
                .collect();
            tries.into_iter().filter_map(|one| one.join().unwrap()).collect()
        });
        assert_eq!(granted.len(), 3, "round {round}");
    }
}

/// Only as many tries of a client go to the gate as may succeed, and the first that finds all permits held answers for the others.
#[test]
fn the_requests_of_a_crowd_that_tries_do_not_multiply() {
    const CROWD: usize = 100;
    const PERMITS: usize = 10;
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    let semaphore = sandbox.client_through(&proxy).semaphore("/sem", PERMITS);
    semaphore.acquire(1).wait().unwrap().release().wait().unwrap();
    proxy.clear_frames();
    let outcomes = all_at_once((0..CROWD).map(|_| semaphore.try_acquire(1).timeout(TIMEOUT)).collect());
    assert_eq!(outcomes.iter().flatten().count(), PERMITS);
    let frames = proxy.frames();
    let requests = frames.iter().filter(|frame| frame.direction == Direction::ToServer).count();
    eprintln!("{CROWD} tries for {PERMITS} permits: {requests} requests");
    assert!(requests < 3 * CROWD, "{requests}");
    // Those that want fewer are not answered by those that want more.
    drop(outcomes);
    sandbox.await_children("/sem/leases", 0);
    let held = semaphore.acquire(8).wait().unwrap();
    let wanted = (0..40).map(|number| semaphore.try_acquire(3 - 2 * (number % 2)).timeout(TIMEOUT));
    assert_eq!(all_at_once(wanted.collect()).iter().flatten().count(), 2);
    drop(held);
}

#[test]
fn tries_behind_a_caller_that_passes_slowly_are_told_that_they_would_wait() {
    let sandbox = Sandbox::new();
    let semaphore = sandbox.client().semaphore("/sem", 3);
    semaphore.acquire(1).wait().unwrap().release().wait().unwrap();
    let _gate = sandbox.client().mutex("/sem/locks").acquire().wait().unwrap();
    let limit = 2 * DEADLINE;
    let outcomes = all_at_once((0..5).map(|_| semaphore.try_acquire(1).timeout(limit)).collect());
    assert!(outcomes.iter().all(Option::is_none));
}

#[test]
fn a_try_does_not_wait_for_a_caller_that_waits_for_more_permits() {
    let sandbox = Sandbox::new();
    let semaphore = sandbox.client().semaphore("/sem", 3);
    let two = semaphore.acquire(2).wait().unwrap();
    let mut waiting = semaphore.acquire(2);
    let mut queued = semaphore.acquire(1);
    assert!(is_waiting(&mut waiting) && is_waiting(&mut queued));
    // It would wait for this long at the gate otherwise.
    let mut trying = sandbox.client().semaphore("/sem", 3).try_acquire(1).timeout(10 * TIMEOUT);
    assert!(trying.wait_for(TIMEOUT).unwrap().unwrap().is_none());
    let error = semaphore.acquire(1).timeout(Duration::ZERO).wait().unwrap_err();
    assert_eq!(error.code(), ErrorCode::Timeout);
    assert!(
        error.message().contains("2 are held by ") && error.message().contains("queued behind"),
        "{error}"
    );
    two.release().wait().unwrap();
    drop((waiting.wait_for(TIMEOUT).unwrap().unwrap(), queued.wait_for(TIMEOUT).unwrap().unwrap()));
    sandbox.await_children("/sem/locks", 0);
}

#[test]
fn each_caller_keeps_to_its_own_number_of_permits() {
    let sandbox = Sandbox::new();
    let [two, five] = [2, 5].map(|permits| sandbox.client().semaphore("/sem", permits));
    let first = two.acquire(2).wait().unwrap();
    let more = five.acquire(2).timeout(TIMEOUT).wait().unwrap();
    assert!(two.try_acquire(1).wait().unwrap().is_none());
    let mut smaller = two.acquire(1);
    assert!(is_waiting(&mut smaller));
    sandbox.await_children("/sem/locks", 1);
    let mut larger = five.acquire(1);
    assert!(is_waiting(&mut larger), "it would starve the smaller number if it passed");
    assert!(five.try_acquire(1).wait().unwrap().is_none());
    first.release().wait().unwrap();
    assert!(is_waiting(&mut smaller), "two permits are still held");
    more.release().wait().unwrap();
    drop([smaller, larger].map(|mut call| call.wait_for(TIMEOUT).unwrap().unwrap()));
    assert_eq!(sandbox.observer.data(&sandbox.path("/sem")).unwrap().unwrap().0, b"");
}

#[test]
fn a_stored_number_of_permits_stays_and_is_only_warned_of() {
    let sandbox = Sandbox::new();
    sandbox.observer.create(&sandbox.path("/sem"), &[0, 0, 0, 3]).unwrap();
    let five = sandbox.client().semaphore("/sem", 5);
    let _all = five.acquire(5).timeout(TIMEOUT).wait().unwrap();
    let warnings = five.inspect().wait().unwrap().warnings;
    assert!(
        matches!(&warnings[..], [only] if only.contains("5 permits") && only.contains("says 3")),
        "{warnings:?}"
    );
    assert_eq!(sandbox.observer.data(&sandbox.path("/sem")).unwrap().unwrap().0, [0, 0, 0, 3]);
}

#[test]
fn other_data_in_the_directory_is_left_alone() {
    let sandbox = Sandbox::new();
    sandbox.observer.create(&sandbox.path("/sem"), b"127.0.0.1").unwrap();
    for permits in [2, 3] {
        let guard = sandbox.client().semaphore("/sem", permits).try_acquire(1).wait().unwrap().unwrap();
        guard.release().wait().unwrap();
    }
    assert_eq!(sandbox.observer.data(&sandbox.path("/sem")).unwrap().unwrap().0, b"127.0.0.1");
}

#[test]
fn holders_and_waiters_are_listed_and_named() {
    let sandbox = Sandbox::new();
    let hosts = format!("{}{}", shared().hosts(), sandbox.root);
    let named = |name: &str| Client::builder(&hosts).identity(name).connect().wait().unwrap();
    let semaphore = sandbox.client().semaphore("/sem", 3);
    assert!(semaphore.inspect().wait().unwrap().is_empty());
    let _two = named("web-1").semaphore("/sem", 3).acquire(2).wait().unwrap();
    let _one = named("web-2").semaphore("/sem", 3).acquire(1).wait().unwrap();
    sandbox.await_children("/sem/locks", 0);
    let mut waiting = named("web-3").semaphore("/sem", 3).acquire(1);
    assert!(is_waiting(&mut waiting));
    sandbox.await_children("/sem/locks", 1);
    let queue = semaphore.inspect().wait().unwrap();
    let seen: Vec<_> = queue.iter().map(|one| (one.identity.as_str(), one.is_holder, one.library)).collect();
    let ours = zkcoord::Library::Zkcoord;
    assert_eq!(
        seen,
        [("web-1", true, ours), ("web-1", true, ours), ("web-2", true, ours), ("web-3", false, ours)]
    );
    assert!(queue.warnings.is_empty(), "{:?}", queue.warnings);
    for timeout in [Duration::ZERO, 2 * DEADLINE] {
        let error = semaphore.acquire(1).timeout(timeout).wait().unwrap_err();
        assert_eq!(error.code(), ErrorCode::Timeout);
        let message = error.message();
        assert!(message.contains("1 of 3 permits of /sem: all are held by web-"), "{message}");
        assert!(message.contains("web-1") && message.contains("web-2"), "{message}");
    }
    sandbox.await_children("/sem/locks", 1);
}
