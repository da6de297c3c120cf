//! More waiters than one client has room for on the servers.

use std::collections::VecDeque;
use std::time::Duration;

use crate::support::{DEADLINE, Sandbox, TIMEOUT, granted, started};
use zkcoord::{AcquireOptions, Client, ErrorCode, Guard, Op};
use zkcoord_testkit::{eventually, shared};

/// The budget has room for about 40 nodes, and so for about 20 waiters.
const BUDGET: usize = 4000;
const CALLS: usize = 100;

type Acquire = fn(&Client) -> Op<Guard>;

/// Each kind of lock, with the directory in which its waiters queue.
const LOCKS: [(&str, Acquire); 5] = [
    ("/lock", |client| client.mutex("/lock").acquire()),
    ("/lock", |client| client.reentrant_mutex("/lock").owned_by(zkcoord::unique_owner()).acquire()),
    ("/lock", |client| client.rw_lock("/lock").write().acquire()),
    ("/lock", |client| client.multi_mutex(["/lock", "/other"]).acquire()),
    ("/lock/locks", |client| client.semaphore("/lock", 1).acquire(1)),
];

fn client_with_budget(sandbox: &Sandbox, bytes: usize) -> Client {
    let builder = Client::builder(format!("{}{}", shared().hosts(), sandbox.root));
    builder.max_ephemeral_bytes(bytes).connect().wait().unwrap()
}

/// Starts calls behind a holder, and waits until those that fit have queued.
fn crowd(sandbox: &Sandbox, client: &Client, directory: &str, acquire: Acquire) -> VecDeque<Op<Guard>> {
    let calls = started((0..CALLS).map(|_| acquire(client)));
    assert!(eventually(TIMEOUT, || sandbox.children(directory).len() > 5));
    calls.into()
}

#[test]
fn all_calls_get_the_lock_in_order_while_another_lock_works() {
    for (directory, acquire) in LOCKS {
        let sandbox = Sandbox::new();
        let (client, holder) =
            (client_with_budget(&sandbox, BUDGET), granted(&mut acquire(&sandbox.client())));
        let calls = crowd(&sandbox, &client, directory, acquire);
        granted(&mut client.mutex("/unrelated").acquire()).release().wait().unwrap();
        drop(holder);
        // Each call keeps the lock until it is taken here, so a later call that came first would block this loop.
        for mut call in calls {
            granted(&mut call).release().wait().unwrap();
        }
        sandbox.await_children(directory, 0);
    }
}

#[test]
fn readers_behind_a_writer_all_get_the_lock() {
    let sandbox = Sandbox::new();
    let writer = granted(&mut sandbox.client().rw_lock("/lock").write().acquire());
    // Readers hold the lock together, so more of them queue, and the budget must have room for those.
    let client = client_with_budget(&sandbox, 8 * BUDGET);
    let (done, finished) = std::sync::mpsc::channel();
    for _ in 0..8 * CALLS {
        let done = done.clone();
        client.rw_lock("/lock").read().acquire().on_done(move |guard| done.send(guard.map(drop)).unwrap());
    }
    assert!(eventually(TIMEOUT, || sandbox.children("/lock").len() > 60));
    drop(writer);
    (0..8 * CALLS).for_each(|_| finished.recv_timeout(TIMEOUT).unwrap().unwrap());
}

#[test]
fn a_call_that_waits_in_the_process_keeps_its_limits() {
    for (directory, acquire) in LOCKS {
        let sandbox = Sandbox::new();
        let (client, _holder) =
            (client_with_budget(&sandbox, BUDGET), granted(&mut acquire(&sandbox.client())));
        let _calls = crowd(&sandbox, &client, directory, acquire);
        let with_max = |max| acquire(&client).options(AcquireOptions::new().max_waiters(max));
        let late = with_max(CALLS).timeout(DEADLINE).wait().unwrap_err();
        assert!(late.code() == ErrorCode::Timeout && !late.is_unreachable(), "{late}");
        assert!(late.message().contains("queued behind an earlier call of this client"), "{late}");
        let refused = with_max(CALLS - 1).timeout(TIMEOUT).wait().unwrap_err();
        assert!(refused.message().contains(&format!("the number of waiters is {CALLS}")), "{refused}");
    }
}

#[test]
fn calls_go_on_after_earlier_ones_give_up_and_the_session_expires() {
    for (directory, acquire) in LOCKS {
        let sandbox = Sandbox::new();
        let (client, holder) =
            (client_with_budget(&sandbox, BUDGET), granted(&mut acquire(&sandbox.client())));
        let mut calls = crowd(&sandbox, &client, directory, acquire);
        calls.drain(..CALLS / 2).for_each(drop);
        let session = client.session_id().unwrap();
        shared().expire(session).unwrap();
        assert!(eventually(TIMEOUT, || ![0, session].contains(&client.session_id().unwrap())));
        drop(holder);
        let all_granted = eventually(TIMEOUT, || {
            calls.retain_mut(|call| call.wait_for(Duration::ZERO).map(Result::unwrap).is_none());
            calls.is_empty()
        });
        assert!(all_granted, "{} calls still wait", calls.len());
    }
}

#[test]
fn a_close_ends_the_calls_that_wait_in_the_process() {
    let (sandbox, (directory, acquire)) = (Sandbox::new(), LOCKS[0]);
    let (client, _holder) = (client_with_budget(&sandbox, BUDGET), granted(&mut acquire(&sandbox.client())));
    let calls = crowd(&sandbox, &client, directory, acquire);
    client.close().timeout(TIMEOUT).wait().unwrap();
    for mut call in calls {
        assert_eq!(call.wait_for(TIMEOUT).unwrap().unwrap_err().code(), ErrorCode::Closed);
    }
}
