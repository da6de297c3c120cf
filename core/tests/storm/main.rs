//! A storm: hundreds of tasks use all kinds of locks, counters and limits with random deadlines, give up at random moments, and
//! meanwhile connections are cut, sessions ended and servers killed. When it is over, nothing may be left: no node, no watch, no
//! memory. This is a program of its own, so that nothing else allocates, and nothing else sets watches on its servers.
//!
//! `ZKCOORD_TEST_STORM_S` sets its length in seconds, `ZKCOORD_TEST_SEED` its seed.

#![allow(clippy::unwrap_used, reason = "a test that cannot set up has failed")]

mod chaos;
mod crew;
#[path = "../support/tier.rs"]
mod tier;

use std::alloc::System;
use std::sync::Arc;
use std::time::{Duration, Instant};

use stats_alloc::{INSTRUMENTED_SYSTEM, Region, StatsAlloc};
use zkcoord::Client;
use zkcoord_testkit::{Observer, eventually};

use chaos::Servers;
use crew::Crew;
use tier::{seed, setting, size};

#[global_allocator]
static MEMORY: &StatsAlloc<System> = &INSTRUMENTED_SYSTEM;

const CLIENTS: usize = 4;
const SESSION: Duration = Duration::from_secs(4);

/// The longest time until nothing is left: a session that ended is remembered by the servers for its timeout.
const CALM: Duration = Duration::from_secs(40);

/// The number of bytes that the last part of the storm may keep in addition. The buffers of the proxies vary by less.
const KEPT: isize = 256 * 1024;

#[test]
fn nothing_is_left_after_a_storm() {
    let length = Duration::from_secs(setting("ZKCOORD_TEST_STORM_S", size(9, 24)));
    let seed = seed();

    let servers = Servers::start();
    let connect = |_| Client::builder(servers.hosts()).session_timeout(SESSION).connect().wait().unwrap();
    let clients: Vec<Client> = (0..CLIENTS).map(connect).collect();
    let crew = Arc::new(Crew::new());
    let region = Region::new(MEMORY);
    let kept = || {
        let change = region.change();
        change.bytes_allocated as isize - change.bytes_deallocated as isize
    };
    // The first parts make everything that stays: directories, dedupe records, threads. The last one is as long as each of them.
    let mut after = Vec::new();
    for part in 1..=3 {
        let start = Instant::now();
        rage(&servers, &clients, &crew, length / 3, seed + part);
        let calm = Instant::now();
        await_nothing_left(&servers, &clients, &crew);
        servers.forget();
        let with_old_connections = kept();
        reconnect(&servers, &clients);
        after.push(kept());
        eprintln!(
            "part {part}: {} in {:?}; nothing was left {:?} later, {} bytes are kept ({with_old_connections} before reconnecting)",
            crew.tally(),
            calm - start,
            calm.elapsed(),
            after.last().unwrap()
        );
    }
    crew.check_counts(&clients[0]);
    // Counters and limiters remember their paths until these have been idle for some session timeouts.
    let is_flat = || kept() - after[0].max(after[1]) < KEPT;
    assert!(eventually(CALM, is_flat), "{after:?}, and now {}", kept());
}

/// Lets the crew work while everything around it fails.
fn rage(servers: &Servers, clients: &[Client], crew: &Arc<Crew>, time: Duration, seed: u64) {
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build().unwrap();
    crew.start();
    let count = size(300, 1000);
    let tasks: Vec<_> = (0..count)
        .map(|number| {
            let client = clients[number as usize % clients.len()].clone();
            runtime.spawn(crew.clone().work(client, number, fastrand::Rng::with_seed(seed * count + number)))
        })
        .collect();
    servers.torment(clients, crew, time, &mut fastrand::Rng::with_seed(seed));
    crew.stop();
    let ended = async {
        for task in tasks {
            task.await.unwrap();
        }
    };
    runtime.block_on(async { tokio::time::timeout(CALM, ended).await }).expect("a call never returned");
}

/// Gives each client a new connection. A connection keeps its buffers at their largest size, and `zookeeper-client` caches up to
/// 1,000 watched paths in it. That is bounded, but depends on how much of the storm the connection happened to survive.
fn reconnect(servers: &Servers, clients: &[Client]) {
    servers.cut_all();
    for client in clients {
        client.counter("/counter/0").get().timeout(CALM).wait().unwrap();
    }
    servers.forget();
}

fn await_nothing_left(servers: &Servers, clients: &[Client], crew: &Crew) {
    let observer = Observer::connect(&servers.direct_hosts()).unwrap();
    let nodes = || {
        let children = |path: &String| observer.children(path).unwrap().unwrap_or_default();
        let paths = |path: String| children(&path).into_iter().map(move |name| format!("{path}/{name}"));
        crew.queues().into_iter().flat_map(paths).collect::<Vec<_>>()
    };
    if !eventually(CALM, || nodes().is_empty()) {
        let owner = |path: &String| observer.exists(path).unwrap().map(|stat| stat.ephemeral_owner);
        let left: Vec<_> = nodes().into_iter().map(|path| (owner(&path), path)).collect();
        let sessions: Vec<_> = clients.iter().map(|client| (client.session_id(), client.state())).collect();
        panic!("left: {left:?} of the sessions {sessions:?}");
    }
    assert!(eventually(CALM, || servers.watches() == 0), "{} watches are left", servers.watches());
}
