//! Many waiters of one client on one mutex, or many locks that it holds, and its connection is lost.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc;
use std::time::{Duration, Instant};

use crate::support::{SESSION, Sandbox, TIMEOUT, all_at_once, setting, size};
use zkcoord::{Guard, Result, State};
use zkcoord_testkit::{Direction, Frame, Op, Proxy, eventually};

/// The time for which a test looks out for more requests than it expects.
const AFTERMATH: Duration = Duration::from_secs(1);

/// The number of waiters or held locks that set their watches at the same time.
const MOST_AT_ONCE: usize = 128;

/// The number of creates that may be under way. More would keep heartbeats waiting.
const MOST_CREATES_AT_ONCE: usize = 500;

/// The requests that were sent since the log was cleared, by kind.
fn requests(proxy: &Proxy) -> BTreeMap<&'static str, usize> {
    let mut counts = BTreeMap::new();
    let sent = proxy.frames().into_iter().filter(|frame| frame.direction == Direction::ToServer);
    sent.for_each(|frame| *counts.entry(Op::name_of(frame.code)).or_default() += 1);
    counts
}

/// The largest number of requests of a kind that were under way at the same time.
fn most_at_once(frames: &[Frame], kind: Op) -> usize {
    let (mut now, mut most) = (0_usize, 0);
    for frame in frames {
        if frame.is_request(kind) {
            now += 1;
        } else if frame.is_reply(kind) {
            now = now.saturating_sub(1);
        }
        most = most.max(now);
    }
    most
}

/// The number of waiters of one client that watch their own nodes: those with at most 100 contenders ahead, as far as they know.
const WATCHING: usize = 100;

fn waiters() -> usize {
    setting("ZKCOORD_TEST_WAITERS", size(600, 1000))
}

/// `ZKCOORD_TEST_WAITERS` sets another number of waiters.
#[test]
fn a_crowd_of_waiters_recovers_from_a_cut_with_one_quorum_sync_and_keeps_its_lease() {
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();

    let client = sandbox.client_through(&proxy);
    let session = client.session_id().unwrap();
    let other = client.mutex("/other").acquire().timeout(TIMEOUT).wait().unwrap();
    let rival = sandbox.client();
    let first = rival.mutex("/lock").acquire().timeout(TIMEOUT).wait().unwrap();
    let waiters = waiters();
    let patience = Duration::from_secs(120);
    let mutex = client.mutex("/lock");
    let (sender, served) = mpsc::channel();
    for _ in 0..waiters {
        let sender = sender.clone();
        // The guard is dropped at once, which releases the lock.
        let done = move |outcome: Result<Guard>| sender.send(outcome.map(|guard| guard.token())).unwrap();
        let _canceller = mutex.acquire().timeout(2 * patience).on_done(done);
    }
    let all_watch =
        || eventually(patience, || requests(&proxy).get("get_data").is_some_and(|n| *n >= WATCHING));
    assert!(eventually(patience, || sandbox.children("/lock").len() == waiters + 1));
    let queued = all_watch();
    let creates = most_at_once(&proxy.frames(), Op::Create);
    eprintln!("{waiters} waiters queued: {:?}; {creates} creates at once", requests(&proxy));
    assert!(queued && creates <= MOST_CREATES_AT_ONCE);
    let (stop, lowest) = (AtomicBool::new(false), std::sync::Mutex::new(SESSION));
    std::thread::scope(|scope| {
        scope.spawn(|| {
            while !stop.load(Ordering::Relaxed) {
                let left = other.lease_remaining().unwrap();
                let mut lowest = lowest.lock().unwrap();
                *lowest = left.min(*lowest);
                drop(lowest);
                std::thread::sleep(Duration::from_millis(20));
            }
        });
        proxy.clear_frames();
        let start = Instant::now();
        proxy.cut();
        let recovered = all_watch();
        eprintln!("recovered: {recovered} in {:?}", start.elapsed());
        std::thread::sleep(AFTERMATH);
        stop.store(true, Ordering::Relaxed);
        assert!(recovered);
    });
    let counts = requests(&proxy);
    let lowest = *lowest.lock().unwrap();
    eprintln!("{waiters} waiters after one cut: {counts:?}; lowest lease {lowest:?}");
    let count = |kind| counts.get(kind).copied().unwrap_or(0);
    assert_eq!((count("connect"), count("delete")), (1, 1), "one connection, one quorum sync");
    assert!(count("get_children") + count("multi") <= 5, "few listings: {counts:?}");
    assert!(count("get_data") <= WATCHING + WATCHING / 4, "each node once: {counts:?}");
    assert!(count("sync") + count("heartbeat") <= 2 * waiters / 100 + 20, "{counts:?}");
    assert!(lowest > SESSION / 4, "{lowest:?}");
    let most = most_at_once(&proxy.frames(), Op::GetData);
    assert!(most <= 2 * MOST_AT_ONCE, "{most} reads at once");
    assert!(other.is_held());
    first.release().timeout(TIMEOUT).wait().unwrap();
    let mut last = first.token();
    for _ in 0..waiters {
        let token = served.recv_timeout(patience).unwrap().unwrap();
        assert!(token > last, "served in the order of the queue");
        last = token;
    }
    assert_eq!(client.session_id().unwrap(), session, "no session may end");
    assert_eq!(client.state().unwrap(), State::Connected);
    assert!(eventually(TIMEOUT, || sandbox.children("/lock").is_empty()));
}

/// Some creates were applied and their replies are lost, and some were never sent.
#[test]
fn a_crowd_that_is_cut_while_it_queues_creates_each_node_once() {
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();

    let client = sandbox.client_through(&proxy);
    let session = client.session_id().unwrap();
    let rival = sandbox.client();
    let first = rival.mutex("/lock").acquire().timeout(TIMEOUT).wait().unwrap();
    let (waiters, patience) = (waiters(), Duration::from_secs(120));
    let nodes = || sandbox.children("/lock").len();
    let (sender, served) = mpsc::channel();
    let mutex = client.mutex("/lock");
    for _ in 0..waiters {
        let sender = sender.clone();
        let done = move |outcome: Result<Guard>| sender.send(outcome.map(|guard| guard.token())).unwrap();
        let _canceller = mutex.acquire().timeout(2 * patience).on_done(done);
    }
    let creates = |frames: &[Frame]| frames.iter().filter(|frame| frame.is_request(Op::Create)).count();
    assert!(eventually(patience, || creates(&proxy.frames()) > waiters / 4));
    proxy.refuse(true);
    proxy.clear_frames();
    proxy.refuse(false);
    assert!(eventually(patience, || nodes() > waiters));
    let watches = |frames: &[Frame]| frames.iter().filter(|frame| frame.is_request(Op::GetData)).count();
    assert!(eventually(patience, || watches(&proxy.frames()) >= WATCHING));
    std::thread::sleep(AFTERMATH);
    let counts = requests(&proxy);
    eprintln!("{waiters} waiters cut while they queued: {counts:?}");
    assert_eq!(nodes(), waiters + 1, "a node was created twice");
    let count = |kind| counts.get(kind).copied().unwrap_or(0);
    assert_eq!(count("connect"), 1);
    assert!(count("get_children") + count("multi") <= 30, "{counts:?}");
    drop(first);
    for _ in 0..waiters {
        served.recv_timeout(patience).unwrap().unwrap();
    }
    assert_eq!(client.session_id().unwrap(), session, "no session may end");
    assert!(eventually(TIMEOUT, || nodes() == 0));
}

#[test]
fn a_crowd_of_held_locks_sets_its_watches_again_a_few_at_a_time() {
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    let client = sandbox.client_through(&proxy);
    let acquire = |number| client.mutex(format!("/lock{number}")).acquire().timeout(TIMEOUT);
    let guards = all_at_once((0..waiters()).map(acquire).collect());
    // Each is watched once it has been held for a second.
    let watches = |frames: &[Frame]| frames.iter().filter(|frame| frame.is_reply(Op::GetData)).count();
    let all_watched = || eventually(TIMEOUT, || watches(&proxy.frames()) >= guards.len());
    assert!(all_watched(), "{:?}", requests(&proxy));
    proxy.clear_frames();
    proxy.cut();
    assert!(all_watched(), "{:?}", requests(&proxy));
    let (counts, most) = (requests(&proxy), most_at_once(&proxy.frames(), Op::GetData));
    eprintln!("{} held locks after one cut: {counts:?}; {most} reads at once", guards.len());
    assert!(most <= MOST_AT_ONCE, "{most} reads at once");
    assert!(guards.iter().all(Guard::is_held));
}
