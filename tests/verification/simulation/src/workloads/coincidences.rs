//! Events that random faults hardly ever bring together. One of them is staged after those faults have ended.

use futures_util::FutureExt;
use futures_util::future::{BoxFuture, join};
use zkcoord::{ErrorCode, unique_owner, within};
use zkcoord_memory_server::ensemble::Fault;
use zkcoord_world::balancer::{self, Policy};
use zkcoord_world::network::{self, Direction};
use zkcoord_world::{self as world, Host, sleep};

use super::Workload;
use super::connections::at_servers;
use crate::caller::Caller;
use crate::program;

const PATH: &str = "/coincidence";

pub struct Coincidences;

impl Workload for Coincidences {
    fn step<'a>(&'a self, caller: &'a Caller) -> BoxFuture<'a, ()> {
        sleep(caller.plan.duration).boxed()
    }

    fn finish<'a>(&'a self, caller: &'a Caller) -> BoxFuture<'a, ()> {
        balancer::rotate(Policy::RoundRobin, 0..caller.plan.servers.servers);
        match fastrand::u8(..4) {
            0 => lone_server_throttles(caller).boxed(),
            1 => first_add_is_deleted(caller).boxed(),
            2 => every_other_handshake_vanishes(caller).boxed(),
            _ => block_looks_after_a_health_check(caller).boxed(),
        }
    }
}

fn exists(caller: &Caller, path: &str) -> bool {
    world::observe(|ensemble| ensemble.tree().nodes().contains_key(&format!("{}{path}", caller.plan.root())))
}

/// A holder reaches only a follower that is cut off from its leader, and that refuses every request by itself.
async fn lone_server_throttles(caller: &Caller) {
    let (Caller { host, plan, .. }, timeout) = (caller, caller.plan.session_timeout);
    let guard = caller.expect("acquire", caller.client.mutex(PATH).acquire()).await;
    let leader = world::observe(|ensemble| ensemble.leader());
    let Some(server) = network::server_of(*host).filter(|server| Some(*server) != leader) else { return };
    world::note(format_args!("server {server} is cut off, and throttles"));
    for other in (0..plan.servers.servers).filter(|other| *other != server) {
        network::stall(*host, other, Direction::ToServer, 2 * timeout);
    }
    let inject = |fault| world::ensemble(|ensemble| ensemble.inject(server, fault));
    [Fault::Throttle(100), Fault::MoveToSide(1)].into_iter().for_each(inject);
    for _ in 0..32 {
        sleep(timeout / 16).await;
        if !exists(caller, guard.node()) {
            check!(RefusalRenewsNoLease, !guard.is_held(), "{}", guard.node());
        }
    }
    [Fault::Throttle(0), Fault::MoveToSide(0)].into_iter().for_each(inject);
}

/// The response to the add that creates a counter is lost, and another client deletes the counter, and with it the add's record.
async fn first_add_is_deleted(caller: &Caller) {
    let (Caller { host, plan, .. }, counter) = (caller, caller.client.counter(PATH));
    let own_plan = plan.clone();
    let other = Host::start().spawn(async move { program::connect(&own_plan, 0).await }).await;
    let other = other.expect("the host is not killed");
    let delete = async {
        while !exists(caller, PATH) {
            sleep(1).await;
        }
        let time = 10 * plan.round_trip();
        (0..plan.servers.servers).for_each(|server| network::stall(*host, server, Direction::ToServer, time));
        network::reset(*host);
        let counter = other.client.counter(PATH);
        let seen = other.expect("get", counter.get()).await;
        other.expect("delete", counter.delete()).await;
        seen
    };
    let (added, seen) = join(counter.add(1), delete).await;
    let (added, value) = (added.map_err(|error| error.code()), caller.expect("get", counter.get()).await);
    check!(
        DeletedAddIsNotRepeated,
        matches!((seen, added, value), (1, Ok(1) | Err(ErrorCode::Indeterminate), 0)),
        "the add gave {added:?}; the counter was {seen} before the delete, and is {value} now"
    );
    other.expect("close", other.close()).await;
}

/// A balancer sends every other connection to a server that never answers. Each reconnect abandons a handshake, so the client grows
/// more patient, but never beyond its lease.
async fn every_other_handshake_vanishes(caller: &Caller) {
    let (Caller { host, plan, .. }, timeout) = (caller, caller.plan.session_timeout);
    if plan.balancer.is_none() || timeout < 10_000 {
        return;
    }
    let guard = caller.expect("acquire", caller.client.mutex(PATH).acquire()).await;
    drop(guard.on_lost(drop));
    network::delay_handshakes(*host, 1, 1000 * timeout);
    for reconnect in 1..=6 {
        balancer::rotate(Policy::RoundRobin, [0, 1]);
        network::reset(*host);
        sleep(timeout).await;
        check!(SilentAddressLosesNothing, guard.is_held(), "in reconnect {reconnect}");
    }
}

/// A health check sees a lapse, so the node is retained for the block. After the outage, the block looks at its guard too, and
/// goes on.
async fn block_looks_after_a_health_check(caller: &Caller) {
    let (plan, owner) = (&caller.plan, unique_owner());
    // Shorter sessions leave no time for the servers' election.
    if plan.session_timeout < 10_000 {
        return;
    }
    let guard = caller.expect("acquire", caller.client.mutex(PATH).acquire()).await;
    guard.start_block(owner, owner).expect("the client is open");
    at_servers(caller, Fault::Kill);
    sleep(plan.session_timeout).await;
    let is_held = guard.is_held();
    at_servers(caller, Fault::Start);
    sleep(plan.session_timeout).await;
    check!(UntoldHolderKeepsItsNodes, exists(caller, guard.node()), "{}", guard.node());
    check!(LossIsFinal, !is_held && !within([owner], || guard.is_held()), "{}", guard.node());
    sleep(plan.session_timeout).await;
    check!(RunningCodeKeepsItsNodes, exists(caller, guard.node()), "{}", guard.node());
    caller.expect("release", guard.release()).await;
    check!(LockPassesOnAfterItsCode, !exists(caller, guard.node()), "{}", guard.node());
}
