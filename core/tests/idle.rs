//! A client that uses many rate limiters, window counters, counters and striped counters once each, as with one for each user: what
//! remains of them when they are idle. This is a program of its own, so that nothing else allocates.

#![allow(clippy::unwrap_used, reason = "a test that cannot set up has failed")]

mod support;

use std::alloc::System;
use std::io::{Read, Write};
use std::net::TcpStream;
use std::time::{Duration, Instant};

use stats_alloc::{INSTRUMENTED_SYSTEM, Region, StatsAlloc};
use support::{IDLING_SESSION, TIMEOUT, all_at_once};
use zkcoord::{Client, StripedCounter};
use zkcoord_testkit::{Observer, ZooKeeper, eventually};

/// The number of paths of each kind, unless the environment sets another.
const PATHS: usize = 500;
const PATHS_VARIABLE: &str = "ZKCOORD_TEST_PATHS";

/// The number of paths that are used at the same time. A permit is lost if the machine takes longer for all of them than an eighth of
/// the window.
const PARALLEL: usize = 100;

/// The length of the limiters' and the counters' windows.
const WINDOW: Duration = Duration::from_secs(2);

/// The number of bytes that the client may keep for each idle path, on average. A part of them is shared by all. It is at least
/// a quarter more than the client keeps.
const MAX_KEPT: isize = 256;

#[global_allocator]
static MEMORY: &StatsAlloc<System> = &INSTRUMENTED_SYSTEM;

/// Uses the limiters and counters with these numbers.
fn use_once(client: &Client, numbers: std::ops::Range<usize>) {
    let limiters = numbers.clone().map(|user| client.rate_limiter(format!("/limits/{user}"), 10, WINDOW));
    all_at_once(limiters.map(|limiter| limiter.acquire(1)).collect());
    let windows = numbers.clone().map(|user| client.window_counter(format!("/windows/{user}"), WINDOW, 10));
    all_at_once(windows.map(|window| window.add(1)).collect());
    all_at_once(numbers.clone().map(|user| client.counter(format!("/counters/{user}")).add(1)).collect());
    let striped = numbers.map(|user| client.striped_counter(format!("/striped/{user}")));
    let flush = |striped: StripedCounter| {
        striped.add(1).unwrap();
        striped.flush()
    };
    all_at_once(striped.map(flush).collect());
}

/// Returns the ephemeral nodes of all sessions.
fn ephemeral_nodes(zookeeper: &ZooKeeper) -> usize {
    let mut server = TcpStream::connect(zookeeper.host(0)).unwrap();
    server.write_all(b"dump").unwrap();
    let mut answer = String::new();
    server.read_to_string(&mut answer).unwrap();
    answer.lines().filter(|line| line.starts_with("\t/")).count()
}

#[test]
fn idle_paths_leave_neither_nodes_nor_memory() {
    let paths = std::env::var(PATHS_VARIABLE).map_or(PATHS, |paths| paths.parse().unwrap());
    let patience = TIMEOUT * (1 + paths as u32 / 1000);
    let zookeeper = ZooKeeper::builder().start().unwrap();
    let observer = Observer::connect(&zookeeper.hosts()).unwrap();
    let children = |path: &str| observer.children(path).unwrap().unwrap_or_default().len();
    let client = Client::builder(zookeeper.hosts()).session_timeout(IDLING_SESSION).connect().wait().unwrap();
    // The first ones also make what all others share.
    use_once(&client, 0..1);
    assert!(
        eventually(patience, || children("/limits") + children("/windows") + children("/counters/0") == 0)
    );

    let (region, start) = (Region::new(MEMORY), Instant::now());
    let kept = || {
        let change = region.change();
        (change.bytes_allocated as isize - change.bytes_deallocated as isize) / (4 * paths as isize)
    };
    let mut most = 0;
    for first in (1..=paths).step_by(PARALLEL) {
        use_once(&client, first..(first + PARALLEL).min(paths + 1));
        most = most.max(ephemeral_nodes(&zookeeper));
    }
    eprintln!(
        "{paths} paths of each kind: used in {:?}, {} bytes each, {most} ephemeral nodes",
        start.elapsed(),
        kept()
    );
    assert_eq!(most, 0, "the end of a session does not grow with them");
    let start = Instant::now();
    assert!(eventually(patience, || children("/limits") + children("/windows") == 0));
    let records = || (0..=paths).map(|user| children(&format!("/counters/{user}"))).sum::<usize>();
    assert!(eventually(patience, || records() == 0), "{}", records());
    // A mark tells a striped counter from a plain one.
    let stripes = || (1..=paths).map(|user| children(&format!("/striped/{user}")) - 1).sum::<usize>();
    assert!(eventually(patience, || stripes() == 0), "{}", stripes());
    assert!(eventually(patience, || kept() <= MAX_KEPT), "{} bytes each", kept());
    eprintln!("{paths} paths of each kind: idle after {:?}, {} bytes each", start.elapsed(), kept());
    assert_eq!(client.counter("/counters/1").get().wait().unwrap(), 1, "counters stay");
    assert_eq!(client.striped_counter("/striped/1").sum().wait().unwrap(), 1, "striped counters too");
    client.close().wait().unwrap();
    zookeeper.kill(0).unwrap();
    zookeeper.start_node(0).unwrap();
    zookeeper.wait_ready(patience).unwrap();
}
