//! The memory of a thousand waiters, held locks, keys or limiters. This is a program of its own, so that nothing else allocates,
//! and so that no other test sets watches on its server.

#![allow(clippy::unwrap_used, reason = "a test that cannot set up has failed")]

mod support;

use std::alloc::System;
use std::io::{Read, Write};
use std::net::TcpStream;
use std::sync::mpsc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use stats_alloc::{INSTRUMENTED_SYSTEM, Region, StatsAlloc};
use support::{Sandbox, TIMEOUT, all_at_once};
use zkcoord::{Client, Depth, Guard, Lookup, Result, SweepOptions};
use zkcoord_testkit::{eventually, shared};

const WAITERS: usize = 1000;
const LOCKS: usize = 1000;

/// The bytes that a waiter and a held lock may take. About 0.6 KiB of a held lock is zookeeper-client's, for a watch, and
/// 0.3 KiB of each is the record for `zkcoord why`.
const MAX_PER_WAITER: isize = 2800;
const MAX_PER_LOCK: isize = 3000;

/// Held by the test that runs, because the other would allocate too.
static ALONE: Mutex<()> = Mutex::new(());

#[global_allocator]
static MEMORY: &StatsAlloc<System> = &INSTRUMENTED_SYSTEM;

/// The bytes that were allocated in that region and not freed.
fn kept(region: &Region<'_, System>) -> isize {
    let change = region.change();
    change.bytes_allocated as isize - change.bytes_deallocated as isize
}

/// The resident memory of this process in bytes, including free memory that the allocator keeps.
fn resident() -> usize {
    let status = std::fs::read_to_string("/proc/self/status").unwrap();
    let line = status.lines().find(|line| line.starts_with("VmRSS:")).unwrap();
    line.split_whitespace().nth(1).unwrap().parse::<usize>().unwrap() * 1024
}

/// Returns the server's answer to a four-letter word.
fn ask_server(word: &[u8; 4]) -> String {
    let mut server = TcpStream::connect(shared().host(0)).unwrap();
    server.write_all(word).unwrap();
    let mut answer = String::new();
    server.read_to_string(&mut answer).unwrap();
    answer
}

/// The number of watches on the server.
fn watches() -> usize {
    ask_server(b"wchs").rsplit(':').next().unwrap().trim().parse().unwrap()
}

#[test]
fn the_metrics_of_many_paths_and_names_take_bounded_memory() {
    let _alone = ALONE.lock();
    let sandbox = Sandbox::new();
    let client = sandbox.client();
    let region = Region::new(MEMORY);
    for number in 0..100_000 {
        let name = number.to_string();
        drop((client.mutex(format!("/{name}")).name(&name), client.counter(format!("/{name}")).name(name)));
    }
    let (kept, lines) = (kept(&region), client.metrics_text().unwrap().lines().count());
    eprintln!("100,000 paths and names: {kept} bytes, {lines} lines");
    assert!(kept < 300_000 && lines < 10_000, "{kept} bytes, {lines} lines");
}

#[test]
fn a_thousand_waiters_of_one_client_are_all_served() {
    let _alone = ALONE.lock();
    let sandbox = Sandbox::new();
    let client = sandbox.client();
    let session = client.session_id().unwrap();
    let mutex = client.mutex("/lock");
    let first = mutex.acquire().timeout(TIMEOUT).wait().unwrap();
    let (sender, served) = mpsc::channel();
    let (before, region, start) = (resident(), Region::new(MEMORY), Instant::now());
    for _ in 0..WAITERS {
        let sender = sender.clone();
        // The guard is dropped at once, which releases the lock.
        let done = move |outcome: Result<Guard>| sender.send(outcome.map(|guard| guard.token())).unwrap();
        let _canceller = mutex.acquire().timeout(Duration::from_secs(120)).on_done(done);
    }
    sandbox.await_children("/lock", WAITERS + 1);
    // Those with at most 100 contenders ahead watch their own nodes. With these watches set, all of them wait.
    assert!(eventually(TIMEOUT, || watches() >= 100), "{} watches", watches());
    // This is answered after the watches, so the waiters have handled those replies.
    client.mutex("/nothing").inspect().timeout(TIMEOUT).wait().unwrap();
    let (heap, resident) = (kept(&region) / WAITERS as isize, resident().saturating_sub(before) / WAITERS);
    eprintln!("{WAITERS} waiters: queued in {:?}", start.elapsed());
    eprintln!("{WAITERS} waiters: {heap} bytes each on the heap; the process has grown by {resident} each");
    assert!(heap < MAX_PER_WAITER, "{heap} bytes each");
    let start = Instant::now();
    first.release().timeout(TIMEOUT).wait().unwrap();
    let mut last = first.token();
    for _ in 0..WAITERS {
        let token = served.recv_timeout(TIMEOUT).unwrap().unwrap();
        assert!(token > last, "served in the order of the queue");
        last = token;
    }
    eprintln!("{WAITERS} waiters: all served in {:?}", start.elapsed());
    sandbox.await_children("/lock", 0);
    assert_eq!(
        client.session_id().unwrap(),
        session,
        "the waiters do not keep the session from being renewed"
    );
}

#[test]
fn a_held_lock_takes_little_memory() {
    let _alone = ALONE.lock();
    let sandbox = Sandbox::new();
    let client = sandbox.client();
    let acquire = |number| client.mutex(format!("/locks/{number}")).acquire();
    let _first = acquire(0).wait().unwrap();
    let region = Region::new(MEMORY);
    let guards = all_at_once((1..=LOCKS).map(acquire).collect());
    // A node that has been held for a while is watched.
    assert!(eventually(TIMEOUT, || watches() > LOCKS), "{} watches", watches());
    client.mutex("/nothing").inspect().timeout(TIMEOUT).wait().unwrap();
    let heap = kept(&region) / LOCKS as isize;
    eprintln!("{LOCKS} held locks: {heap} bytes each on the heap");
    assert!(heap < MAX_PER_LOCK, "{heap} bytes each");
    drop(guards);
    client.close().wait().unwrap();
}

#[test]
fn dropped_reservations_take_no_memory() {
    const AT_ONCE: usize = 1000;
    let _alone = ALONE.lock();
    let limiter = Sandbox::new().client().rate_limiter("/tokens", 1_000_000, Duration::from_secs(1));
    let reserve = || drop(all_at_once((0..AT_ONCE).map(|_| limiter.reserve(1)).collect()));
    reserve();
    let (region, reservations) = (Region::new(MEMORY), support::tier::size(50_000, 1_000_000));
    (0..reservations / AT_ONCE).for_each(|_| reserve());
    assert!(eventually(TIMEOUT, || kept(&region) < 400_000), "{} bytes", kept(&region));
    eprintln!("{reservations} dropped reservations: {} bytes", kept(&region));
}

#[test]
fn a_flood_of_new_keys_fills_neither_the_server_nor_the_client() {
    const AT_ONCE: usize = 200;
    // The records of 100 keys, two batches of idle keys, and some whose locks were released late.
    const MAX_NODES: usize = 450;
    let _alone = ALONE.lock();
    let sandbox = Sandbox::new();
    let builder = Client::builder(shared().hosts() + &sandbox.root).session_timeout(support::SESSION);
    let client = builder.max_ephemeral_bytes(50_000).connect().wait().unwrap();
    let guard = client.miss_guard("/misses").threshold(1).hold(Duration::from_secs(600));
    let flood = |rounds: std::ops::Range<usize>| {
        for round in rounds {
            let lookups = (0..AT_ONCE).map(|number| guard.begin(format!("{round}-{number}"))).collect();
            let verdict = |lookup| match (lookup, round % 3) {
                (Lookup::Load(turn), 0) => Some(turn.found()),
                (Lookup::Load(turn), 1) => Some(turn.missed()),
                // The load has failed.
                _ => None,
            };
            all_at_once(all_at_once(lookups).into_iter().filter_map(verdict).collect());
        }
        let nodes = || sandbox.children("/misses").len();
        assert!(eventually(TIMEOUT, || nodes() < MAX_NODES), "{} nodes", nodes());
    };
    flood(0..3);
    let region = Region::new(MEMORY);
    flood(3..9);
    let heap = || kept(&region) / (6 * AT_ONCE) as isize;
    assert!(eventually(TIMEOUT, || heap() < 75), "{} bytes for each key", heap());
    let is_absent = |number| support::misses::is_absent(&guard, format!("7-{number}"));
    assert!((0..AT_ONCE).rev().any(is_absent), "the last misses count");
}

/// The requests that the server got, the processor time of this process in ticks, and the most bytes that it had on the heap.
#[derive(Clone, Copy, Debug)]
struct Cost {
    requests: usize,
    ticks: usize,
    heap: usize,
}

fn requests() -> usize {
    ask_server(b"srvr").lines().find_map(|line| line.strip_prefix("Received: ")).unwrap().parse().unwrap()
}

fn cost_of(work: impl FnOnce() + Send) -> Cost {
    let ticks = || {
        let stat = std::fs::read_to_string("/proc/self/stat").unwrap();
        let times = stat.rsplit(") ").next().unwrap().split(' ').skip(11).take(2);
        times.map(|time| time.parse::<usize>().unwrap()).sum::<usize>()
    };
    let (before, region, mut heap) = ((requests(), ticks()), Region::new(MEMORY), 0);
    std::thread::scope(|scope| {
        let working = scope.spawn(work);
        while !working.is_finished() {
            heap = heap.max(kept(&region));
            std::thread::sleep(Duration::from_millis(5));
        }
    });
    Cost { requests: requests() - before.0, ticks: ticks() - before.1, heap: heap as usize }
}

/// Returns the costs of using, listing and sweeping so many rate limiters.
fn costs_of_limiters(users: usize) -> [Cost; 3] {
    const LONG: Duration = Duration::from_secs(3600);
    let sandbox = Sandbox::new();
    let (client, tool) = (sandbox.client(), sandbox.client());
    // Without the permission to delete them, the client leaves its limiters behind as one that has ended does.
    sandbox.observer.set_permissions(&sandbox.root, 0x17).unwrap();
    let using = cost_of(|| {
        for first in (0..users).step_by(500) {
            let limiter = |user| client.rate_limiter(format!("/user-{user}"), 1, Duration::from_secs(1));
            all_at_once((first..first + 500).map(|user| limiter(user).acquire(1)).collect());
        }
    });
    let is_idle = |user| sandbox.children(&format!("/user-{user}")).is_empty();
    assert!(eventually(LONG, || (users - 500..users).rev().all(is_idle)));
    // It goes on with its attempts to delete them.
    assert!(eventually(LONG, || {
        let before = requests();
        std::thread::sleep(Duration::from_secs(3));
        requests() - before < 10
    }));
    client.close().wait().unwrap();
    sandbox.observer.set_permissions(&sandbox.root, 0x1f).unwrap();
    let live = tool.rate_limiter("/live", 1, LONG);
    assert!(live.try_acquire(1).wait().unwrap());
    let before = sandbox.observer.data(&sandbox.path("/live")).unwrap().unwrap().0;

    let listing = cost_of(|| assert_eq!(tool.inspect_all("/", Depth::All).wait().unwrap().len(), users + 1));
    let sweeping =
        cost_of(|| assert_eq!(tool.sweep("/", SweepOptions::new()).wait().unwrap().deleted, users));
    assert_eq!(sandbox.children(""), ["live"]);
    assert_eq!(sandbox.observer.data(&sandbox.path("/live")).unwrap().unwrap().0, before);
    assert!(!live.try_acquire(1).wait().unwrap());
    eprintln!("{users} limiters: use {using:?}, inspect_all {listing:?}, sweep {sweeping:?}");
    [using, listing, sweeping]
}

#[test]
#[ignore = "long"]
fn ten_times_the_limiters_cost_about_ten_times_as_much() {
    let _alone = ALONE.lock();
    let (few, many) = (costs_of_limiters(10_000), costs_of_limiters(100_000));
    for (few, many) in few.into_iter().zip(many) {
        eprintln!("{} times the processor time", many.ticks / few.ticks.max(1));
        assert!(many.heap <= 12 * few.heap, "{few:?} {many:?}");
    }
    // While they are used, the client also deletes the records of those that have become idle.
    for (few, many) in few.into_iter().zip(many).skip(1) {
        assert!(many.requests <= 12 * few.requests, "{few:?} {many:?}");
    }
}
