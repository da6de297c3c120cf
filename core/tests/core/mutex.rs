//! The mutex against a real server, without faults.

use std::sync::Mutex as StdMutex;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use crate::support::{DEADLINE, ROOM, Sandbox, TIMEOUT, example, granted, is_waiting};
use zkcoord::{Acl, Client, ErrorCode, Guard, Scheme};
use zkcoord_testkit::{Op, eventually, shared};

#[test]
fn a_free_lock_is_acquired_and_released() {
    let sandbox = Sandbox::new();
    let client = sandbox.client();
    let mutex = client.mutex("/a/lock");
    let guard = mutex.acquire().wait().unwrap();
    assert!(guard.is_held());
    let names = sandbox.children("/a/lock");
    assert_eq!(guard.node(), format!("/a/lock/{}", names[0]));
    assert!(names[0].starts_with("_c_") && names[0].contains("-lock-"), "{names:?}");
    guard.release().wait().unwrap();
    assert_eq!(guard.check().unwrap_err().code(), ErrorCode::LockLost);
    guard.release().wait().unwrap();
    assert_eq!(sandbox.children("/a/lock"), Vec::<String>::new());
}

#[test]
fn a_release_keeps_its_client_until_the_server_has_confirmed_it() {
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    let client = sandbox.client_through(&proxy);
    let guard = client.mutex("/lock").acquire().timeout(TIMEOUT).wait().unwrap();
    proxy.hold_replies(true);
    let mut releasing = guard.release();
    drop((guard, client));
    let outcome = releasing.wait_for(Duration::from_millis(200));
    assert!(outcome.is_none(), "{outcome:?}");
    proxy.hold_replies(false);
    releasing.wait_for(TIMEOUT).unwrap().unwrap();
    assert_eq!(sandbox.children("/lock").len(), 0);
}

#[test]
fn try_acquire_fails_while_the_lock_is_held() {
    let sandbox = Sandbox::new();
    let (first, second) = (sandbox.client(), sandbox.client());
    let guard = first.mutex("/lock").try_acquire().wait().unwrap().unwrap();
    assert!(second.mutex("/lock").try_acquire().wait().unwrap().is_none());
    let error = second.mutex("/lock").acquire().timeout(Duration::ZERO).wait().unwrap_err();
    assert_eq!(error.code(), ErrorCode::Timeout);
    sandbox.await_children("/lock", 1);
    drop(guard);
    sandbox.await_children("/lock", 0);
    assert!(second.mutex("/lock").try_acquire().wait().unwrap().is_some());
}

#[test]
fn eight_contenders_never_overlap_and_are_served_in_order() {
    const ROUNDS: usize = 25;
    let sandbox = Sandbox::new();
    let inside = AtomicBool::new(false);
    let log = StdMutex::new(Vec::new());
    std::thread::scope(|scope| {
        for _ in 0..8 {
            scope.spawn(|| {
                let client = sandbox.client();
                let mutex = client.mutex("/lock");
                for _ in 0..ROUNDS {
                    let guard = mutex.acquire().timeout(TIMEOUT).wait().unwrap();
                    assert!(!inside.swap(true, Ordering::SeqCst), "two holders");
                    log.lock().unwrap().push((guard.token(), guard.node().to_owned()));
                    assert!(inside.swap(false, Ordering::SeqCst), "two holders");
                    guard.release().wait().unwrap();
                }
            });
        }
    });
    let log = log.into_inner().unwrap();
    assert_eq!(log.len(), 8 * ROUNDS);
    assert!(log.is_sorted_by(|a, b| a.0 < b.0), "every token is larger than the token before it");
    let sequences: Vec<_> = log.iter().map(|(_, node)| node[node.len() - 10..].to_owned()).collect();
    assert!(sequences.is_sorted(), "served in the order of the queue");
}

#[test]
fn tokens_grow_even_if_the_directory_is_recreated() {
    let sandbox = Sandbox::new();
    let client = sandbox.client();
    let token = || {
        let guard = client.mutex("/lock").acquire().wait().unwrap();
        let token = guard.token();
        guard.release().wait().unwrap();
        token
    };
    let before = token();
    sandbox.observer.delete(&sandbox.path("/lock")).unwrap();
    assert!(token() > before);
}

#[test]
fn an_acquire_times_out_in_time_and_leaves_no_node() {
    let sandbox = Sandbox::new();
    let (holder, waiter) = (sandbox.client(), sandbox.client());
    let guard = holder.mutex("/lock").acquire().wait().unwrap();
    // Time enough to learn who holds the lock.
    let timeout = 2 * DEADLINE;
    let start = Instant::now();
    let error = waiter.mutex("/lock").acquire().timeout(timeout).wait().unwrap_err();
    let took = start.elapsed();
    assert_eq!(error.code(), ErrorCode::Timeout, "{error}");
    let holder = format!(":{}; `zkcoord why` shows the holder's code", std::process::id());
    assert!(error.message().starts_with("timed out acquiring lock /lock: held by "), "{error}");
    assert!(error.message().ends_with(&holder), "{error}");
    assert!((timeout..timeout + ROOM).contains(&took), "{took:?}");
    sandbox.await_children("/lock", 1);
    assert!(guard.is_held());
}

#[test]
fn an_acquire_times_out_in_time_while_the_server_does_not_answer() {
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    let client = sandbox.client_through(&proxy);
    for (what, stalled) in [("stalled", true), ("unreachable", false)] {
        if stalled {
            proxy.stall(true);
        } else {
            proxy.refuse(true);
        }
        let start = Instant::now();
        let error = client.mutex("/lock").acquire().timeout(DEADLINE).wait().unwrap_err();
        let took = start.elapsed();
        assert_eq!(error.code(), ErrorCode::Timeout, "{what}: {error}");
        assert!((DEADLINE..DEADLINE + ROOM).contains(&took), "{what}: {took:?}");
        proxy.stall(false);
        proxy.refuse(false);
        sandbox.await_children("/lock", 0);
    }
    drop(client.mutex("/lock").acquire().timeout(TIMEOUT).wait().unwrap());
}

#[test]
fn a_waiter_is_not_granted_a_lock_because_the_waiter_before_it_gave_up() {
    let sandbox = Sandbox::new();
    let clients = [sandbox.client(), sandbox.client(), sandbox.client()];
    type Acquire = fn(&Client, &str) -> zkcoord::Op<Guard>;
    let locks: [(&str, Acquire); 4] = [
        ("/mutex", |client, path| client.mutex(path).acquire()),
        ("/reentrant", |client, path| {
            client.reentrant_mutex(path).owned_by(zkcoord::thread_owner()).acquire()
        }),
        ("/write", |client, path| client.rw_lock(path).write().acquire()),
        ("/kazoo", |client, path| client.mutex(path).scheme(Scheme::Kazoo).acquire()),
    ];
    for (path, acquire) in locks {
        let holder = acquire(&clients[0], path).wait().unwrap();
        let wait_behind = |client: &Client, ahead: usize| {
            let mut waiter = acquire(client, path);
            assert!(waiter.wait_for(Duration::from_millis(1)).is_none());
            sandbox.await_children(path, ahead + 1);
            // Until it watches the one before it.
            assert!(waiter.wait_for(Duration::from_millis(100)).is_none());
            waiter
        };
        let (gives_up, mut waits) = (wait_behind(&clients[1], 1), wait_behind(&clients[2], 2));
        drop(gives_up);
        sandbox.await_children(path, 2);
        assert!(
            waits.wait_for(Duration::from_millis(200)).is_none(),
            "{path}: {} still holds",
            holder.node()
        );
        holder.release().wait().unwrap();
        waits.wait().unwrap().release().wait().unwrap();
    }
}

#[test]
fn a_waiter_need_not_read_the_nodes_ahead_of_its_predecessor() {
    let sandbox = Sandbox::new();
    sandbox.observer.create(&sandbox.path("/lock"), b"").unwrap();
    let hosts = format!("{}{}", shared().hosts(), sandbox.root);
    let owner = Client::builder(hosts).auth("digest", "owner:secret");
    let hidden = owner.clone().acl(Acl::Creator).connect().wait().unwrap();
    let holder = hidden.mutex("/lock").acquire().wait().unwrap();
    let mut next = owner.acl(Acl::Open).connect().wait().unwrap().mutex("/lock").acquire();
    assert!(is_waiting(&mut next));
    sandbox.await_children("/lock", 2);
    let mut last = sandbox.client().mutex("/lock").acquire();
    assert!(is_waiting(&mut last));
    sandbox.await_children("/lock", 3);
    holder.release().wait().unwrap();
    granted(&mut next).release().wait().unwrap();
    granted(&mut last).release().wait().unwrap();
}

#[test]
fn a_dropped_acquire_leaves_no_node() {
    let sandbox = Sandbox::new();
    let (holder, waiter) = (sandbox.client(), sandbox.client());
    let guard = holder.mutex("/lock").acquire().wait().unwrap();
    let mut waiting = waiter.mutex("/lock").acquire();
    assert!(waiting.wait_for(Duration::from_millis(1)).is_none());
    sandbox.await_children("/lock", 2);
    drop(waiting);
    sandbox.await_children("/lock", 1);
    assert!(guard.is_held());
}

#[test]
fn a_cancelled_acquire_leaves_no_node() {
    let sandbox = Sandbox::new();
    let (holder, waiter) = (sandbox.client(), sandbox.client());
    let _guard = holder.mutex("/lock").acquire().wait().unwrap();
    let (sender, receiver) = std::sync::mpsc::channel();
    let canceller = waiter.mutex("/lock").acquire().on_done(move |outcome| {
        sender.send(outcome.map(drop).unwrap_err().code()).unwrap();
    });
    sandbox.await_children("/lock", 2);
    canceller.cancel();
    assert_eq!(receiver.recv_timeout(TIMEOUT).unwrap(), ErrorCode::Cancelled);
    sandbox.await_children("/lock", 1);
}

#[test]
fn acquires_dropped_at_any_time_leave_nothing() {
    let sandbox = Sandbox::new();
    let client = sandbox.client();
    for round in 0..200 {
        let mut op = client.mutex("/lock").acquire();
        // From "just sent" to "granted long ago". The outcome is not waited for.
        let _outcome = op.wait_for(Duration::from_micros(round * 20));
    }
    // The queue may be empty for a moment while creates are still in flight. This one waits behind them all.
    drop(client.mutex("/lock").acquire().timeout(TIMEOUT).wait().unwrap());
    sandbox.await_children("/lock", 0);
}

/// An empty directory does not show that dropped acquires are over, so the test above ends with an acquire that waits.
#[test]
fn the_create_of_a_dropped_acquire_may_be_ahead_of_the_next_try() {
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    let mutex = sandbox.client_through(&proxy).mutex("/lock");
    mutex.acquire().wait().unwrap().release().wait().unwrap();
    proxy.clear_frames();
    proxy.hold_requests(true);
    let has_listed = |times: usize| {
        proxy.wait_for(TIMEOUT, |frames| {
            frames.iter().filter(|frame| frame.is_request(Op::GetChildren)).count() == times
        })
    };
    let mut dropped = mutex.acquire();
    assert!(dropped.wait_for(Duration::from_millis(1)).is_none() && has_listed(1));
    drop(dropped);
    assert!(sandbox.children("/lock").is_empty());
    let mut next = mutex.try_acquire().timeout(TIMEOUT);
    assert!(next.wait_for(Duration::from_millis(1)).is_none() && has_listed(2));
    proxy.hold_requests(false);
    assert!(next.wait().unwrap().is_none());
    mutex.acquire().timeout(TIMEOUT).wait().unwrap().release().wait().unwrap();
    sandbox.await_children("/lock", 0);
}

#[test]
fn a_killed_waiter_leaves_no_node() {
    let sandbox = Sandbox::new();

    let client = sandbox.client();
    let _guard = client.mutex("/examples/lock").acquire().wait().unwrap();
    let hosts = format!("{}{}", zkcoord_testkit::shared().hosts(), sandbox.root);
    let mut waiter = example("lock").env("ZKCOORD_HOSTS", hosts).spawn().unwrap();
    sandbox.await_children("/examples/lock", 2);
    waiter.kill().unwrap();
    waiter.wait().unwrap();
    sandbox.await_children("/examples/lock", 1);
}

#[test]
fn a_panic_releases_the_lock() {
    let sandbox = Sandbox::new();
    let client = sandbox.client();
    let outcome = std::thread::scope(|scope| {
        scope
            .spawn(|| {
                let _guard = client.mutex("/lock").acquire().wait().unwrap();
                panic!("this panic is part of the test");
            })
            .join()
    });
    assert!(outcome.is_err());
    sandbox.await_children("/lock", 0);
}

#[test]
fn an_acquire_sends_create_and_list_before_either_is_answered() {
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    let client = sandbox.client_through(&proxy);
    drop(client.mutex("/lock").acquire().wait().unwrap());
    sandbox.await_children("/lock", 0);
    proxy.clear_frames();
    proxy.hold_replies(true);
    let mut op = client.mutex("/lock").acquire();
    assert!(op.wait_for(Duration::from_millis(1)).is_none());
    let both_sent = proxy.wait_for(TIMEOUT, |frames| {
        frames.iter().any(|frame| frame.is_request(Op::Create))
            && frames.iter().any(|frame| frame.is_request(Op::GetChildren))
    });
    assert!(both_sent, "{:?}", proxy.frames());
    assert!(op.wait_for(Duration::from_millis(1)).is_none(), "no reply has arrived yet");
    proxy.hold_replies(false);
    let guard = op.wait_for(TIMEOUT).unwrap().unwrap();
    assert!(guard.is_held());
}

#[test]
fn a_waiter_in_a_short_queue_lists_it_once() {
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    let first = sandbox.client().mutex("/lock").acquire().wait().unwrap();
    let mut second = sandbox.client().mutex("/lock").acquire();
    assert!(second.wait_for(Duration::from_millis(1)).is_none());
    sandbox.await_children("/lock", 2);
    let client = sandbox.client_through(&proxy);
    let mut third = client.mutex("/lock").acquire();
    assert!(third.wait_for(Duration::from_millis(1)).is_none());
    sandbox.await_children("/lock", 3);
    let watches = || proxy.frames().iter().filter(|frame| frame.is_reply(Op::GetData)).count();
    assert!(eventually(TIMEOUT, || watches() == 3), "the two ahead, and the own node");
    assert_eq!(count(&proxy, Op::GetChildren), 1);
    let requests = || count(&proxy, Op::Any) - count(&proxy, Op::Ping) - count(&proxy, Op::Heartbeat);
    let before = requests();
    first.release().wait().unwrap();
    let second = second.wait().unwrap();
    assert!(third.wait_for(Duration::from_millis(100)).is_none());
    second.release().wait().unwrap();
    let third = third.wait_for(TIMEOUT).unwrap().unwrap();
    assert!(third.is_held());
    assert_eq!(requests(), before, "the deletions of the two ahead are the grant");
}

#[test]
fn a_waiter_behind_its_own_client_watches_only_its_own_node() {
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    let first = sandbox.client().mutex("/lock").acquire().wait().unwrap();
    let client = sandbox.client_through(&proxy);
    let mut waiters: Vec<_> = (0..3).map(|_| client.mutex("/lock").acquire()).collect();
    for (number, waiter) in waiters.iter_mut().enumerate() {
        assert!(waiter.wait_for(Duration::from_millis(1)).is_none());
        sandbox.await_children("/lock", number + 2);
    }
    assert!(eventually(TIMEOUT, || count(&proxy, Op::GetData) == 4), "one predecessor, and the own nodes");
    // One for each at most, when it joins.
    let lists = count(&proxy, Op::GetChildren);
    assert!(lists <= 3, "{lists} lists");
    first.release().wait().unwrap();
    for waiter in waiters {
        waiter.wait().unwrap().release().wait().unwrap();
    }
    assert_eq!(
        (count(&proxy, Op::GetData), count(&proxy, Op::GetChildren)),
        (4, lists),
        "no list at its turn"
    );
}

fn count(proxy: &zkcoord_testkit::Proxy, op: Op) -> usize {
    proxy.frames().iter().filter(|frame| frame.is_request(op)).count()
}
