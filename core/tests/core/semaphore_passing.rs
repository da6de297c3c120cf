//! Callers of different clients that pass each other at a semaphore's gate.

use std::time::Duration;

use crate::support::{DEADLINE, OUTLASTING_SESSION, Sandbox, TIMEOUT, granted, is_waiting};
use zkcoord::{ErrorCode, Guard, Op as Pending};
use zkcoord_testkit::{Op, Proxy};

/// Starts an acquire whose transaction is lost. Its node stays at the gate until the proxy accepts connections again.
fn stuck_at_the_gate(sandbox: &Sandbox, total: usize, wanted: usize) -> (Proxy, Pending<Guard>) {
    let proxy = sandbox.proxy();
    let semaphore = sandbox.client_with(&proxy.address(), OUTLASTING_SESSION).semaphore("/sem", total);
    semaphore.acquire(1).wait().unwrap().release().wait().unwrap();
    let rule = proxy.swallow_request(Op::Multi, 1);
    proxy.refuse_new();
    let mut acquiring = semaphore.acquire(wanted);
    assert!(acquiring.wait_for(Duration::ZERO).is_none() && rule.wait_fired(TIMEOUT));
    (proxy, acquiring)
}

#[test]
fn a_caller_passes_an_earlier_one_and_leaves_it_its_permits() {
    let sandbox = Sandbox::new();
    let semaphore = sandbox.client().semaphore("/sem", 5);
    let (proxy, mut earlier) = stuck_at_the_gate(&sandbox, 5, 3);
    let queued = sandbox.children("/sem/locks");
    let passed = [granted(&mut semaphore.acquire(1)), semaphore.try_acquire(1).wait().unwrap().unwrap()];
    assert_eq!(sandbox.children("/sem/locks"), queued, "the earlier caller is still at the gate");
    let mut last = semaphore.acquire(1);
    assert!(is_waiting(&mut last), "the three free permits are left for the earlier caller");
    proxy.refuse(false);
    let earlier = granted(&mut earlier);
    assert!(earlier.token() < passed[0].token(), "tokens follow the queue");
    assert!(is_waiting(&mut last));
    drop(passed);
    drop((granted(&mut last), earlier));
    sandbox.await_children("/sem/leases", 0);
    sandbox.await_children("/sem/locks", 0);
}

/// zkcoord 0.2 holds the gate as a mutex, and may take any number of permits.
#[test]
fn nobody_passes_a_node_that_does_not_state_its_permits() {
    let sandbox = Sandbox::new();
    let gate = sandbox.client().mutex("/sem/locks").identity("old").acquire().wait().unwrap();
    let semaphore = sandbox.client().semaphore("/sem", 9);
    let mut calls = [(); 4].map(|()| semaphore.acquire(1));
    assert!(calls.iter_mut().all(is_waiting));
    for client in [semaphore, sandbox.client().semaphore("/sem", 9)] {
        let late = client.acquire(1).timeout(DEADLINE).wait().unwrap_err();
        assert!(!late.is_unreachable() && late.message().contains("queued behind"), "{late}");
    }
    drop(gate);
    assert!(calls.each_mut().map(granted).is_sorted_by(|a, b| a.token() < b.token()));
}

#[test]
fn a_waiter_gets_a_free_permit_when_a_larger_one_ahead_gives_up() {
    let sandbox = Sandbox::new();
    let semaphore = || sandbox.client().semaphore("/sem", 3);
    let _held = semaphore().acquire(2).wait().unwrap();
    let mut waiting = [2, 1].map(|wanted| {
        let (before, mut acquiring) = (sandbox.children("/sem/locks").len(), semaphore().acquire(wanted));
        assert!(is_waiting(&mut acquiring));
        sandbox.await_children("/sem/locks", before + 1);
        Some(acquiring)
    });
    waiting[0] = None;
    assert!(granted(waiting[1].as_mut().unwrap()).is_held());
}

#[test]
fn a_caller_with_the_stored_total_passes_one_of_the_last_release() {
    let sandbox = Sandbox::new();
    sandbox.observer.create(&sandbox.path("/sem"), &5i32.to_be_bytes()).unwrap();
    sandbox.observer.create(&sandbox.path("/sem/locks"), b"").unwrap();
    let earlier = "/sem/locks/_c_6b2ff3c8-0a5b-8f4c-9d39-000000000003-3-lock-0000000000";
    sandbox.observer.create_ephemeral(&sandbox.path(earlier), b"").unwrap();
    let client = sandbox.client();
    for (total, permits, passes) in [(5, 2, true), (5, 3, false), (9, 1, false)] {
        let mut call = client.semaphore("/sem", total).acquire(permits);
        match passes {
            true => granted(&mut call).release().wait().unwrap(),
            false => assert!(is_waiting(&mut call)),
        }
        drop(call);
        sandbox.await_children("/sem/locks", 1);
    }
}

#[test]
fn nobody_passes_a_caller_with_another_total() {
    let sandbox = Sandbox::new();
    let (proxy, mut earlier) = stuck_at_the_gate(&sandbox, 2, 1);
    let mut later = sandbox.client().semaphore("/sem", 5).acquire(2);
    assert!(is_waiting(&mut later), "the earlier caller would get a third permit");
    proxy.refuse(false);
    assert!(granted(&mut earlier).token() < granted(&mut later).token());
}

#[test]
fn a_timeout_during_the_count_after_a_wait_is_no_outage() {
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    let (client, rival) = (sandbox.client_through(&proxy), sandbox.client());
    let _held = rival.semaphore("/sem", 1).acquire(1).wait().unwrap();
    let mut ahead = rival.semaphore("/sem", 1).acquire(1);
    assert!(is_waiting(&mut ahead));
    sandbox.await_children("/sem/locks", 1);
    let mut acquiring = client.semaphore("/sem", 1).acquire(1).timeout(Duration::from_secs(2));
    assert!(is_waiting(&mut acquiring));
    assert!(proxy.wait_for(TIMEOUT, |frames| frames.iter().any(|frame| {
        frame.is_reply(Op::GetData) && frame.path.as_ref().is_some_and(|path| path.contains("-lock-"))
    })));
    // The call learns that it is first, and times out before its next count is answered.
    proxy.hold_requests(true);
    drop(ahead);
    let error = acquiring.wait_for(TIMEOUT).unwrap().unwrap_err();
    assert!(error.code() == ErrorCode::Timeout && !error.is_unreachable(), "{error}");
}
