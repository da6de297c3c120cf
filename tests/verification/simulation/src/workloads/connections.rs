//! Outages that must cost nothing, and servers with another history. Each is staged after the random faults have ended, because a
//! client that starts beside an empty server, or a check that spans a restore, has no right answer.

use futures_util::FutureExt;
use futures_util::future::{BoxFuture, join_all};
use zkcoord::{Guard, State};
use zkcoord_memory_server::ensemble::{Fault, Tree};
use zkcoord_world::balancer::{self, Policy};
use zkcoord_world::network::{self, Direction};
use zkcoord_world::{self as world, Host, sleep};

use super::span::value;
use super::{Workload, reconnects};
use crate::caller::{Caller, Patience};
use crate::program;
use crate::random::{chance, up_to};

const HELD: &str = "/connections/held";
const RELEASED: &str = "/connections/released";
const IDS: &str = "/connections/ids";

pub struct Connections;

impl Workload for Connections {
    fn step<'a>(&'a self, caller: &'a Caller) -> BoxFuture<'a, ()> {
        let acquire = caller.client.mutex(HELD).acquire();
        async { drop(value(caller.acquire("acquire", HELD, acquire, Patience::random()).await, &[])) }.boxed()
    }

    fn finish<'a>(&'a self, caller: &'a Caller) -> BoxFuture<'a, ()> {
        async move {
            // With the other policies, a client can miss the healthy servers for any length of time.
            balancer::rotate(Policy::RoundRobin, 0..caller.plan.servers.servers);
            let guard = lock(caller, HELD).await;
            waiters(caller).await;
            // Shorter sessions leave no time for an election.
            if caller.plan.session_timeout >= 10_000 {
                election_beside_a_silent_address(caller, &guard).await;
                empty_server(caller, &guard).await;
                reading_waiter(caller).await;
                reconnects::stage(caller, &guard).await;
            }
            drop(guard);
            only_an_empty_server(caller).await;
            restore(caller, &lock(caller, HELD).await).await;
        }
        .boxed()
    }
}

async fn lock(caller: &Caller, path: &str) -> Guard {
    caller.client.mutex(path).acquire().await.expect("a free lock is granted")
}

pub fn at_servers(caller: &Caller, fault: Fault) {
    world::ensemble(|ensemble| (0..caller.plan.servers.servers).for_each(|at| ensemble.inject(at, fault)));
}

/// Stops all servers for up to a quarter of the session timeout, and waits until the lease would have ended.
async fn short_outage(caller: &Caller) {
    at_servers(caller, Fault::Kill);
    sleep(fastrand::u64(..caller.plan.session_timeout / 4)).await;
    at_servers(caller, Fault::Start);
    sleep(caller.plan.session_timeout).await;
}

async fn waiters(caller: &Caller) {
    let timeout = caller.plan.session_timeout;
    let waiters = [(); 6].map(|()| {
        let plan = caller.plan.clone();
        Host::start().spawn(async move {
            let client = program::connect(&plan, 0).await.client;
            client.mutex(HELD).acquire().timeout(super::span::millis(4 * timeout)).await.map(drop)
        })
    });
    let commits = || world::observe(|ensemble| ensemble.commits());
    sleep(2 * timeout).await;
    let before = commits();
    sleep(timeout).await;
    // The holder and the next waiter send 8 to 16 heartbeats each.
    check!(WaitersDoNotWrite, commits() - before <= 2 * 17, "{} commits", commits() - before);
    join_all(waiters).await;
}

async fn election_beside_a_silent_address(caller: &Caller, guard: &Guard) {
    let (servers, timeout) = (caller.plan.servers.servers, caller.plan.session_timeout);
    let silent = (network::server_of(caller.host).unwrap_or(0) + fastrand::usize(1..servers)) % servers;
    world::note(format_args!("server {silent} goes silent, and the others elect a leader"));
    network::stall(caller.host, silent, Direction::ToServer, timeout);
    short_outage(caller).await;
    check!(SilentAddressLosesNothing, guard.is_held(), "server {silent}");
    // The handshakes that were held up arrive now, and cost the connection once more.
    sleep(timeout).await;
}

async fn empty_server(caller: &Caller, guard: &Guard) {
    let server = fastrand::usize(..caller.plan.servers.servers);
    world::note(format_args!("the address of server {server} leads to an empty one"));
    network::set_stray(Some(server));
    short_outage(caller).await;
    check!(EmptyServerIsRefused, guard.is_held(), "server {server}");
    network::set_stray(None);
}

/// A waiter far back in the queue makes stale reads at a follower that is cut off.
async fn reading_waiter(caller: &Caller) {
    let (plan, timeout) = (caller.plan.clone(), caller.plan.session_timeout);
    let holders_server = network::server_of(caller.host);
    let waiter = Host::start().spawn(async move {
        sleep(timeout / 4).await;
        let Caller { client, host, .. } = program::connect(&plan, 0).await;
        let reading = async {
            sleep(timeout / 4).await;
            let (server, since) = (network::server_of(host), world::now());
            let spared = [holders_server, world::ensemble(|ensemble| ensemble.leader())];
            let Some(server) = server.filter(|_| !spared.contains(&server)) else { return };
            world::ensemble(|ensemble| ensemble.inject(server, Fault::MoveToSide(1)));
            while world::now() < since + timeout * 3 / 4 {
                drop(client.counter(IDS).get_stale().await);
                sleep(timeout / 16).await;
            }
            check!(WaiterLeavesALoneServer, host.has_disconnected_since(since), "server {server}");
            world::ensemble(|ensemble| ensemble.inject(server, Fault::MoveToSide(0)));
        };
        tokio::select! {
            _ = client.mutex(HELD).acquire() => {}
            () = reading => {}
        }
    });
    tokio::select! {
        _next_in_line = caller.client.mutex(HELD).acquire() => {}
        _ = waiter => {}
    }
    sleep(timeout).await;
}

/// The host reaches only an empty server, twice, with a time in between in which it reaches none.
async fn only_an_empty_server(caller: &Caller) {
    let (counter, timeout) = (caller.client.counter("/connections/history"), caller.plan.session_timeout);
    caller.expect("add", counter.add(1)).await;
    world::note("only an empty server responds");
    at_servers(caller, Fault::Kill);
    let outage = async {
        for stray in [Some(0), None, Some(0)] {
            network::set_stray(stray);
            sleep(fastrand::u64(timeout * 3 / 2..timeout * 5 / 2)).await;
        }
        network::set_stray(None);
        at_servers(caller, Fault::Start);
    };
    let (read, ()) = tokio::join!(counter.get(), outage);
    check!(HistoryOutlastsAnEmptyServer, matches!(read, Ok(1)), "{read:?}");
}

async fn restore(caller: &Caller, guard: &Guard) {
    let (client, timeout) = (&caller.client, caller.plan.session_timeout);
    let released = lock(caller, RELEASED).await;
    let backup =
        if chance(0.3) { Tree::default() } else { world::observe(|ensemble| ensemble.tree().clone()) };
    // The zxid of a delete is a guess, which another write in flight can take. If the backup has that write, the release leaves no
    // evidence of the restore.
    let mut may_lack_evidence =
        backup.nodes().values().any(|node| node.stat.mzxid.max(node.stat.pzxid) as u64 > released.token());
    caller.expect("release", released.release()).await;
    let ids = client.counter(IDS).block(10);
    if chance(0.5) {
        caller.expect("next", ids.next()).await;
        may_lack_evidence = false;
    }
    world::note("the ensemble is restored");
    world::ensemble(|ensemble| ensemble.restore(&backup));
    sleep(up_to(2 * timeout)).await;
    at_servers(caller, Fault::Start);
    let has_second_writer = chance(0.5);
    if has_second_writer {
        // By then the client has met a restored server.
        sleep(timeout / 2 + 3000 + up_to(timeout)).await;
        world::note("a new client changes the nodes that the first has seen last");
        let plan = caller.plan.clone();
        let writing = Host::start().spawn(async move {
            let writer = program::connect(&plan, 0).await;
            writer.expect("reserve", writer.client.counter(IDS).reserve(10)).await;
            drop(writer.client.mutex(RELEASED).try_acquire().await);
            drop(writer.client.close().await);
        });
        drop(writing.await);
    }
    // If the servers do not know its session, the client looks for its history for three session timeouts.
    sleep(4 * timeout + 5000).await;

    let is_connected = client.state().is_ok_and(|state| state == State::Connected);
    if may_lack_evidence && is_connected && guard.is_held() {
        return world::count("restores that left no evidence");
    }
    check!(RestoreIsNoticed, is_connected && !guard.is_held(), "{:?}", client.state());
    let tried = client.mutex(RELEASED).try_acquire().await;
    check!(RestoreRevivesNoLock, matches!(tried, Ok(Some(_))), "{tried:?}");
    caller.expect("reserve", client.counter(IDS).reserve(5)).await;
    let next = ids.next().await;
    let expected = if has_second_writer { 16 } else { 6 };
    check!(RestoreDropsReservations, matches!(next, Ok(next) if next == expected), "{next:?}");
}
