//! A mutex that passes from one task of a client to the next, as `core/src/locks/succession.rs` describes it.

use std::sync::Mutex as StdMutex;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc;
use std::time::{Duration, Instant};

use crate::support::{DEADLINE, Sandbox, TIMEOUT, granted, is_waiting, settle, start_waiting, while_paused};
use zkcoord::{AcquireOptions, Client, Error, ErrorCode, Guard, Op};
use zkcoord_testkit::{self as kit, eventually};

/// Returns the holder of `/lock` and `count` tasks of the same client that wait for it, each behind the one before.
pub(crate) fn queue(sandbox: &Sandbox, client: &Client, count: usize) -> (Guard, Vec<Op<Guard>>) {
    let mutex = client.mutex("/lock");
    let holder = mutex.acquire().timeout(TIMEOUT).wait().unwrap();
    let waiters = (0..count).flat_map(|number| {
        let waiter = start_waiting(&mutex, 1);
        sandbox.await_children("/lock", number + 2);
        // The server shows the node before the client knows of it.
        settle(client);
        waiter
    });
    (holder, waiters.collect())
}

/// Checks that `guard` holds the lock, and that nothing else is in the queue.
fn assert_only_holder(sandbox: &Sandbox, guard: &Guard) {
    let nodes: Vec<_> = sandbox.children("/lock").iter().map(|name| format!("/lock/{name}")).collect();
    assert_eq!(nodes, [guard.node()]);
}

#[test]
fn tasks_of_two_clients_are_served_in_one_order() {
    const ROUNDS: usize = 25;
    let sandbox = Sandbox::new();
    let clients = [sandbox.client(), sandbox.client()];
    let (inside, log) = (AtomicBool::new(false), StdMutex::new(Vec::new()));
    std::thread::scope(|scope| {
        for client in clients.iter().cycle().take(8) {
            scope.spawn(|| {
                for _ in 0..ROUNDS {
                    let guard = client.mutex("/lock").acquire().timeout(TIMEOUT).wait().unwrap();
                    assert!(!inside.swap(true, Ordering::SeqCst), "two holders");
                    log.lock()
                        .unwrap()
                        .push((guard.token(), guard.node()[guard.node().len() - 10..].to_owned()));
                    assert!(inside.swap(false, Ordering::SeqCst), "two holders");
                    guard.release().wait().unwrap();
                }
            });
        }
    });
    let log = log.into_inner().unwrap();
    assert_eq!(log.len(), 8 * ROUNDS);
    assert!(
        log.is_sorted_by(|a, b| a.0 < b.0 && a.1 < b.1),
        "in the order of the queue, with growing tokens"
    );
    assert!(sandbox.children("/lock").is_empty());
}

/// The numbers of the new directory start again, and so the waiter's number follows that of a node in the old one.
#[test]
fn a_release_in_a_deleted_directory_grants_nothing_in_its_successor() {
    let sandbox = Sandbox::new();
    let (client, other) = (sandbox.client(), sandbox.client());
    let former = client.mutex("/lock").acquire().wait().unwrap();
    sandbox.observer.delete(&sandbox.path(former.node())).unwrap();
    sandbox.observer.delete(&sandbox.path("/lock")).unwrap();
    let holder = other.mutex("/lock").acquire().wait().unwrap();
    let number = |guard: &Guard| guard.node()[guard.node().len() - 10..].to_owned();
    assert_eq!(number(&holder), number(&former));
    let mut waiter = start_waiting(&client.mutex("/lock"), 1).remove(0);
    sandbox.await_children("/lock", 2);
    assert_eq!(former.release().wait().unwrap_err().code(), ErrorCode::LockLost);
    assert!(is_waiting(&mut waiter), "{} still holds", holder.node());
    holder.release().wait().unwrap();
    assert_only_holder(&sandbox, &granted(&mut waiter));
}

#[test]
fn a_waiter_whose_node_is_gone_is_not_granted_the_lock_on_it() {
    let sandbox = Sandbox::new();
    let client = sandbox.client();
    for deleted in 0..2 {
        let (holder, mut waiters) = queue(&sandbox, &client, 2);
        let mut names = sandbox.children("/lock");
        names.sort_by_key(|name| name[name.len() - 10..].to_owned());
        sandbox.observer.delete(&sandbox.path(&format!("/lock/{}", names[1 + deleted]))).unwrap();
        holder.release().wait().unwrap();
        // The one whose node was deleted queues again, behind the other.
        let order = if deleted == 0 { [1, 0] } else { [0, 1] };
        for waiter in order {
            let guard = granted(&mut waiters[waiter]);
            let exists = sandbox.observer.exists(&sandbox.path(guard.node())).unwrap();
            assert_eq!(exists.map(|stat| stat.czxid as u64), Some(guard.token()), "waiter {waiter}");
            guard.release().wait().unwrap();
        }
        sandbox.await_children("/lock", 0);
    }
}

#[test]
fn a_holder_whose_node_is_gone_leaves_the_lock_to_the_next_waiter() {
    let sandbox = Sandbox::new();
    let client = sandbox.client();
    let (holder, mut waiters) = queue(&sandbox, &client, 1);
    sandbox.observer.delete(&sandbox.path(holder.node())).unwrap();
    // Before the waiter looks at the queue, and after that.
    drop(holder);
    assert_only_holder(&sandbox, &granted(&mut waiters[0]));
}

#[test]
fn a_waiter_that_gives_up_leaves_its_place_to_the_one_behind() {
    let sandbox = Sandbox::new();
    let client = sandbox.client();
    let (holder, mut waiters) = queue(&sandbox, &client, 3);
    drop(waiters.remove(0));
    assert!(is_waiting(&mut waiters[0]), "{} still holds", holder.node());
    // At the same moment as the release.
    drop(waiters.remove(0));
    holder.release().wait().unwrap();
    assert_only_holder(&sandbox, &granted(&mut waiters[0]));
}

/// A check needs the permission to read the node, a deletion does not.
#[test]
fn a_waiter_whose_node_cannot_be_checked_gets_the_lock() {
    const ALL_BUT_READ: i32 = 0b11110;
    let sandbox = Sandbox::new();
    let client = sandbox.client();
    let (holder, mut waiters) = queue(&sandbox, &client, 1);
    for name in sandbox.children("/lock") {
        sandbox.observer.set_permissions(&sandbox.path(&format!("/lock/{name}")), ALL_BUT_READ).unwrap();
    }
    holder.release().wait().unwrap();
    assert_only_holder(&sandbox, &granted(&mut waiters[0]));
}

#[test]
fn a_waiter_that_may_not_read_the_node_ahead_gets_the_lock() {
    const ALL_BUT_READ: i32 = 0b11110;
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    let holder = sandbox.client().mutex("/lock").acquire().timeout(TIMEOUT).wait().unwrap();
    sandbox.observer.set_permissions(&sandbox.path(holder.node()), ALL_BUT_READ).unwrap();
    let mut waiters = start_waiting(&sandbox.client_through(&proxy).mutex("/lock"), 1);
    let is_refused = |frame: &kit::Frame| frame.is_reply(kit::Op::GetData) && frame.error != 0;
    assert!(proxy.wait_for(TIMEOUT, |frames| frames.iter().any(is_refused)));
    assert!(is_waiting(&mut waiters[0]));
    holder.release().wait().unwrap();
    assert_only_holder(&sandbox, &granted(&mut waiters[0]));
}

#[test]
fn a_waiter_notices_the_deletion_of_its_node_while_it_waits() {
    let sandbox = Sandbox::new();
    let client = sandbox.client();
    let (holder, mut waiters) = queue(&sandbox, &client, 1);
    let own = sandbox.children("/lock").into_iter().find(|name| !holder.node().ends_with(name)).unwrap();
    sandbox.observer.delete(&sandbox.path(&format!("/lock/{own}"))).unwrap();
    sandbox.await_children("/lock", 2);
    holder.release().wait().unwrap();
    assert_only_holder(&sandbox, &granted(&mut waiters[0]));
}

#[test]
#[ignore = "needs a quiet machine"]
fn timed_a_waiter_that_was_asked_for_the_lock_learns_it_with_the_grant() {
    let sandbox = Sandbox::new();
    let client = sandbox.client();

    let (holder, mut waiters) = queue(&sandbox, &client, 1);
    let own = sandbox.children("/lock").into_iter().find(|name| !holder.node().ends_with(name)).unwrap();
    sandbox.observer.set(&sandbox.path(&format!("/lock/{own}")), b"__REVOKE__").unwrap();
    holder.release().wait().unwrap();
    let (guard, start) = (granted(&mut waiters[0]), Instant::now());
    assert!(eventually(TIMEOUT, || guard.is_revoke_requested().unwrap()));
    // Otherwise the node is read when it has been held for a second.
    assert!(start.elapsed() < Duration::from_secs(1), "{:?}", start.elapsed());
}

#[test]
fn a_waiter_behind_its_own_client_can_say_what_it_waits_for() {
    let sandbox = Sandbox::new();
    let client = sandbox.client();
    let (_holder, _waiters) = queue(&sandbox, &client, 1);
    let acquire = client.mutex("/lock").acquire().timeout(2 * DEADLINE);
    let error = acquire.wait().unwrap_err();
    assert!(error.message().contains(&format!(":{} (2 ahead)", std::process::id())), "{error}");
}

#[test]
#[ignore = "needs a quiet machine"]
fn timed_a_waiter_that_has_come_closer_can_say_who_holds_the_lock() {
    let sandbox = Sandbox::new();
    let client = sandbox.client();

    let (holder, mut waiters) = queue(&sandbox, &client, 1);
    let mut last = client.mutex("/lock").acquire().timeout(Duration::from_secs(1));
    assert!(last.wait_for(Duration::from_millis(1)).is_none());
    sandbox.await_children("/lock", 3);
    settle(&client);
    holder.release().wait().unwrap();
    let _second = granted(&mut waiters[0]);
    let error = last.wait().unwrap_err();
    assert!(error.message().contains("held by "), "{error}");
}

/// By then the waiters watch their own nodes only.
#[test]
fn waiters_of_long_standing_notice_the_end_of_the_node_before() {
    let sandbox = Sandbox::new();
    let client = sandbox.client();
    let (holder, mut waiters) = queue(&sandbox, &client, 3);
    assert!(waiters[2].wait_for(Duration::from_millis(400)).is_none());
    sandbox.observer.delete(&sandbox.path(holder.node())).unwrap();
    let second = granted(&mut waiters[0]);
    assert!(!holder.is_held(), "the loss comes before the grant");
    drop(waiters.remove(1));
    assert!(is_waiting(&mut waiters[1]), "{} still holds", second.node());
    second.release().wait().unwrap();
    assert_only_holder(&sandbox, &granted(&mut waiters[1]));
}

#[test]
fn a_long_queue_needs_few_watches_and_survives_the_deletion_of_its_nodes() {
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    let client = sandbox.client_through(&proxy);
    let mutex = client.mutex("/lock");
    let holder = mutex.acquire().timeout(TIMEOUT).wait().unwrap();
    let (sender, served) = mpsc::channel();
    for _ in 0..150 {
        let sender = sender.clone();
        // The guard is dropped at once, which releases the lock.
        let done = move |outcome: Result<Guard, Error>| sender.send(outcome.map(drop)).unwrap();
        mutex.acquire().timeout(TIMEOUT).on_done(done);
    }
    sandbox.await_children("/lock", 151);
    let watches = || proxy.frames().iter().filter(|frame| frame.is_request(kit::Op::GetData)).count();
    assert!(eventually(TIMEOUT, || watches() >= 100), "{}", watches());
    std::thread::sleep(Duration::from_millis(500));
    assert!(watches() <= 125, "{}", watches());
    let mut names = sandbox.children("/lock");
    names.sort_by_key(|name| name[name.len() - 10..].to_owned());
    for deleted in names.drain(115..145) {
        sandbox.observer.delete(&sandbox.path(&format!("/lock/{deleted}"))).unwrap();
    }
    proxy.clear_frames();
    holder.release().wait().unwrap();
    (0..150).for_each(|_| served.recv_timeout(TIMEOUT).unwrap().unwrap());
    sandbox.await_children("/lock", 0);
    // The waiters whose nodes are gone learn of it together.
    let lists = proxy.frames().iter().filter(|frame| frame.is_request(kit::Op::GetChildren)).count();
    assert!(lists <= 15, "{lists}");
}

#[test]
fn a_waiter_that_has_come_closer_notices_the_deletion_of_its_node() {
    let sandbox = Sandbox::new();
    let client = sandbox.client();
    let mutex = client.mutex("/lock");
    let holder = mutex.acquire().timeout(TIMEOUT).wait().unwrap();
    let (sender, guards) = mpsc::channel();
    for _ in 0..120 {
        let sender = sender.clone();
        mutex.acquire().timeout(2 * TIMEOUT).on_done(move |guard| drop(sender.send(guard)));
    }
    sandbox.await_children("/lock", 121);
    // Those far back have decided not to watch their nodes.
    std::thread::sleep(Duration::from_millis(500));
    holder.release().wait().unwrap();
    let next = || guards.recv_timeout(TIMEOUT).unwrap().unwrap();
    (0..40).for_each(|_| drop(next()));
    let _held = next();
    sandbox.await_children("/lock", 80);
    let last = || sandbox.children("/lock").into_iter().max_by_key(|name| name[name.len() - 10..].to_owned());
    let deleted = last().unwrap();
    sandbox.observer.delete(&sandbox.path(&format!("/lock/{deleted}"))).unwrap();
    assert!(eventually(TIMEOUT, || last().unwrap()[deleted.len() - 10..] > deleted[deleted.len() - 10..]));
    sandbox.await_children("/lock", 80);
}

/// The new place is requested with the hand-over, and either may be lost.
#[test]
#[ignore = "needs a quiet machine"]
fn timed_a_place_that_is_requested_with_a_lost_hand_over_is_taken_once() {
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    let client = sandbox.client_through(&proxy);
    for lost in ["nothing", "reply", "request"] {
        // A create is held back for the next hand-over only if there was one before.
        let (earlier, mut waiters) = queue(&sandbox, &client, 2);
        earlier.release().timeout(TIMEOUT).wait().unwrap();
        let holder = granted(&mut waiters.remove(0));
        let rule = match lost {
            "reply" => Some(proxy.swallow_reply(kit::Op::Multi, 1)),
            "request" => Some(proxy.swallow_request(kit::Op::Multi, 1)),
            _ => None,
        };
        let (sender, released) = mpsc::channel();
        let mut last = while_paused(&client, || {
            proxy.clear_frames();
            let last = start_waiting(&client.mutex("/lock"), 1).remove(0);
            holder.release().on_done(move |outcome| sender.send(outcome).unwrap());
            last
        });
        released.recv_timeout(TIMEOUT).unwrap().unwrap();
        let second = granted(&mut waiters[0]);
        assert!(is_waiting(&mut last), "{lost}");
        assert_eq!(sandbox.children("/lock").len(), 2, "{lost}");
        second.release().timeout(TIMEOUT).wait().unwrap();
        let third = granted(&mut last);
        let stat = sandbox.observer.exists(&sandbox.path(third.node())).unwrap().unwrap();
        assert!(third.token() == stat.czxid as u64 && third.token() > second.token());
        assert_only_holder(&sandbox, &third);
        third.release().timeout(TIMEOUT).wait().unwrap();
        assert!(rule.is_none_or(|rule| rule.fired() == 1));
        let frames = proxy.frames();
        let first =
            frames.iter().find(|frame| frame.is_request(kit::Op::Multi) || frame.is_request(kit::Op::Create));
        assert!(first.unwrap().is_request(kit::Op::Multi), "{lost}: the create went out alone");
    }
}

#[test]
fn a_place_that_is_requested_with_a_hand_over_overtakes_no_earlier_call() {
    let sandbox = Sandbox::new();
    let mutex = sandbox.client().mutex("/lock");
    let holder = mutex.acquire().timeout(TIMEOUT).wait().unwrap();
    let (sender, served) = mpsc::channel();
    let same = mutex.clone();
    // This runs on the runtime, so nothing is sent between the calls and the release. Only the last call may be held back.
    mutex.acquire().on_done(move |guard| {
        for (call, max_waiters) in [Some(10), Some(10), None].into_iter().enumerate() {
            let (sender, options) = (sender.clone(), AcquireOptions::new().max_waiters(max_waiters));
            same.acquire().options(options).on_done(move |_guard| _ = sender.send(call));
        }
        drop(guard);
    });
    sandbox.await_children("/lock", 2);
    mutex.acquire().on_done(drop);
    sandbox.await_children("/lock", 3);
    holder.release().wait().unwrap();
    assert_eq!([(); 3].map(|()| served.recv_timeout(TIMEOUT).unwrap()), [0, 1, 2]);
}
