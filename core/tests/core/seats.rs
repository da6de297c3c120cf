//! A mutex that passes from one task of a client to the next, as `core/src/locks/seats.rs` describes it.

use std::sync::Mutex as StdMutex;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc;
use std::time::{Duration, Instant};

use crate::support::{Sandbox, TIMEOUT, granted, is_waiting, machine, start_waiting};
use zkcoord::{AcquireOptions, Client, Error, Guard, Mutex, Op};
use zkcoord_testkit::{self as kit, eventually};

/// The code of the request that removes watches.
const REMOVE_WATCHES: i32 = 18;

/// Returns the holder of `/lock` and `count` tasks of the same client that wait for it, each behind the one before.
fn queue(sandbox: &Sandbox, client: &Client, count: usize) -> (Guard, Vec<Op<Guard>>) {
    let mutex = client.mutex("/lock");
    let holder = mutex.acquire().timeout(TIMEOUT).wait().unwrap();
    let waiters = (0..count).flat_map(|number| {
        let waiter = start_waiting(&mutex, 1);
        sandbox.await_children("/lock", number + 2);
        waiter
    });
    let waiters = waiters.collect();
    (holder, waiters)
}

/// Checks that `guard` holds the lock, and that nothing else is in the queue.
fn assert_only_holder(sandbox: &Sandbox, guard: &Guard) {
    let nodes: Vec<_> = sandbox.children("/lock").iter().map(|name| format!("/lock/{name}")).collect();
    assert_eq!(nodes, [guard.node()]);
}

#[test]
fn a_cycle_beside_other_tasks_of_the_client_costs_two_requests() {
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    let client = sandbox.client_through(&proxy);
    client.mutex("/lock").acquire().wait().unwrap().release().wait().unwrap();
    let sent_by_four = || {
        proxy.clear_frames();
        let (holder, mut waiters) = queue(&sandbox, &client, 3);
        holder.release().wait().unwrap();
        for waiter in &mut waiters {
            granted(waiter).release().wait().unwrap();
        }
        let frames = proxy.frames();
        use kit::Op::{Create, Delete, GetChildren, GetData, Multi};
        [Create, Multi, Delete, GetChildren, GetData]
            .map(|op| frames.iter().filter(|frame| frame.is_request(op)).count())
    };
    // The holder lists the directory, and so does the next one, which might have been the first. On a busy machine some waiters look at
    // the queue for themselves. Then once is enough.
    assert!(eventually(TIMEOUT, || sent_by_four() == [4, 3, 1, 2, 0]), "{:?}", sent_by_four());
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
    former.release().wait().unwrap();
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
fn a_waiter_that_was_asked_for_the_lock_learns_it_with_the_grant() {
    let sandbox = Sandbox::new();
    let client = sandbox.client();
    let asked = (0..8).any(|_| {
        let (holder, mut waiters) = queue(&sandbox, &client, 1);
        let own = sandbox.children("/lock").into_iter().find(|name| !holder.node().ends_with(name)).unwrap();
        sandbox.observer.set(&sandbox.path(&format!("/lock/{own}")), b"__REVOKE__").unwrap();
        holder.release().wait().unwrap();
        let (guard, start) = (granted(&mut waiters[0]), Instant::now());
        assert!(eventually(TIMEOUT, || guard.is_revoke_requested().unwrap()));
        // Otherwise the node is read when it has been held for a second. On a busy machine, once is enough.
        let at_once = start.elapsed() < Duration::from_secs(1);
        guard.release().wait().unwrap();
        at_once
    });
    assert!(asked);
}

#[test]
fn a_waiter_behind_its_own_client_can_say_what_it_waits_for() {
    let sandbox = Sandbox::new();
    let client = sandbox.client();
    let (_holder, _waiters) = queue(&sandbox, &client, 1);
    let acquire = client.mutex("/lock").acquire().timeout(Duration::from_millis(100));
    let error = acquire.wait().unwrap_err();
    assert!(error.message().contains(&format!(":{} (2 ahead)", std::process::id())), "{error}");
}

#[test]
fn a_waiter_that_has_come_closer_can_say_who_holds_the_lock() {
    let sandbox = Sandbox::new();
    let client = sandbox.client();
    let says_so = (0..8).any(|_| {
        let (holder, mut waiters) = queue(&sandbox, &client, 1);
        let mut last = client.mutex("/lock").acquire().timeout(Duration::from_secs(1));
        assert!(last.wait_for(Duration::from_millis(1)).is_none());
        sandbox.await_children("/lock", 3);
        holder.release().wait().unwrap();
        let _second = granted(&mut waiters[0]);
        let error = last.wait().unwrap_err();
        error.message().contains("held by ")
    });
    // On a busy machine the waiter may have looked before the release. Then once is enough.
    assert!(says_so);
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

/// Lets each thread acquire the lock `turns` times without a pause, and returns the number of requests for each time that the lock was
/// acquired. The requests are those of the clients behind the proxy.
fn cost_of_turns(proxy: &kit::Proxy, threads: &[&Mutex], turns: usize) -> f64 {
    proxy.clear_frames();
    std::thread::scope(|scope| {
        for mutex in threads {
            scope.spawn(|| {
                for _ in 0..turns {
                    mutex.acquire().timeout(TIMEOUT).wait().unwrap().release().wait().unwrap();
                }
            });
        }
    });
    assert_no_watch_removed(proxy);
    proxy.frames().iter().filter(|frame| frame.is_request(kit::Op::Any)).count() as f64
        / (turns * threads.len()) as f64
}

fn assert_no_watch_removed(proxy: &kit::Proxy) {
    let is_removal = |frame: &kit::Frame| frame.is_request(kit::Op::Any) && frame.code == REMOVE_WATCHES;
    assert!(!proxy.frames().iter().any(is_removal), "the deletion of a node ends its watch");
}

#[test]
fn a_waiter_that_gets_the_lock_while_it_sets_its_watch_does_not_remove_it() {
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    let client = sandbox.client_through(&proxy);
    for _ in 0..4 {
        let holder = client.mutex("/lock").acquire().timeout(TIMEOUT).wait().unwrap();
        // Released at once, so that the guard sets no watch of its own.
        client.mutex("/lock").acquire().on_done(drop);
        sandbox.await_children("/lock", 2);
        // Answered behind the waiter's create, so the waiter has its seat by then.
        client.counter("/other").get().wait().unwrap();
        proxy.hold_replies(true);
        proxy.clear_frames();
        drop(holder);
        // On a busy machine, the waiter has set its watch before the release.
        let is_watching =
            |frames: &[kit::Frame]| frames.iter().any(|frame| frame.is_request(kit::Op::GetData));
        let _in_time = proxy.wait_for(Duration::from_millis(400), is_watching);
        proxy.hold_replies(false);
        sandbox.await_children("/lock", 0);
        assert_no_watch_removed(&proxy);
    }
}

/// Python and Node pass options with every call.
#[test]
fn options_that_do_not_ask_for_the_position_cost_no_requests() {
    const CALLS: usize = 40;
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    let client = sandbox.client_through(&proxy);
    let (mutex, semaphore) = (client.mutex("/lock"), client.semaphore("/permits", 4));
    let locks: [&dyn Fn() -> Op<Guard>; 2] = [&|| mutex.acquire(), &|| semaphore.acquire(1)];
    for (acquire, limit) in locks.into_iter().zip([3, 4]) {
        for options in [AcquireOptions::new(), AcquireOptions::new().max_hold(TIMEOUT)] {
            let requests = || {
                proxy.clear_frames();
                let (sender, served) = mpsc::channel();
                for sender in vec![sender; CALLS] {
                    acquire()
                        .options(options.clone())
                        .on_done(move |guard| drop(sender.send(guard.map(drop))));
                }
                (0..CALLS).for_each(|_| served.recv_timeout(TIMEOUT).unwrap().unwrap());
                proxy.frames().iter().filter(|frame| frame.is_request(kit::Op::Any)).count()
            };
            // On a busy machine, once is enough.
            assert!(eventually(TIMEOUT, || requests() < limit * CALLS), "{options:?}: {}", requests());
        }
    }
}

#[test]
fn threads_that_take_turns_cost_one_request_each_time() {
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    let mutex = sandbox.client_through(&proxy).mutex("/lock");
    mutex.acquire().wait().unwrap().release().wait().unwrap();
    // With a request for each release and each place in the queue there are twice as many. On a busy machine, once is enough.
    let costs: Vec<_> =
        (0..8).map(|_| cost_of_turns(&proxy, &[&mutex; 8], 25)).take_while(|cost| *cost > 1.5).collect();
    assert!(costs.len() < 8, "{costs:?}");
    assert!(sandbox.children("/lock").is_empty());
}

#[test]
fn threads_of_several_clients_get_the_lock_in_a_row_for_fewer_requests() {
    let _quiet = machine::quiet();
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    let mutexes: Vec<_> = (0..4).map(|_| sandbox.client_through(&proxy).mutex("/lock")).collect();
    let threads: Vec<_> = mutexes.iter().cycle().take(16).collect();
    mutexes[0].acquire().wait().unwrap().release().wait().unwrap();
    // Without that it is six requests. In some rounds, the nodes of the clients do not come to be in a row.
    let costs: Vec<_> =
        (0..8).map(|_| cost_of_turns(&proxy, &threads, 100)).take_while(|cost| *cost > 4.25).collect();
    assert!(costs.len() < 8, "{costs:.2?}");
    assert!(sandbox.children("/lock").is_empty());
}

/// The new place is requested with the hand-over, and either may be lost.
#[test]
fn a_place_that_is_requested_with_a_lost_hand_over_is_taken_once() {
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    let client = sandbox.client_through(&proxy);
    for lost in ["nothing", "reply", "request"] {
        let together = (0..40).any(|_| {
            let (holder, mut waiters) = queue(&sandbox, &client, 1);
            let rule = match lost {
                "reply" => Some(proxy.swallow_reply(kit::Op::Multi, 1)),
                "request" => Some(proxy.swallow_request(kit::Op::Multi, 1)),
                _ => None,
            };
            proxy.clear_frames();
            let mut last = client.mutex("/lock").acquire().timeout(TIMEOUT);
            assert!(last.wait_for(Duration::ZERO).is_none());
            holder.release().timeout(TIMEOUT).wait().unwrap();
            let second = granted(&mut waiters[0]);
            assert!(is_waiting(&mut last), "{lost}");
            assert_eq!(sandbox.children("/lock").len(), 2, "{lost}");
            second.release().timeout(TIMEOUT).wait().unwrap();
            let third = granted(&mut last);
            assert!(third.token() > second.token());
            assert_only_holder(&sandbox, &third);
            third.release().timeout(TIMEOUT).wait().unwrap();
            assert!(rule.is_none_or(|rule| rule.fired() == 1));
            let frames = proxy.frames();
            let first = frames
                .iter()
                .find(|frame| frame.is_request(kit::Op::Multi) || frame.is_request(kit::Op::Create));
            first.is_some_and(|frame| frame.is_request(kit::Op::Multi))
        });
        assert!(together, "{lost}");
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
