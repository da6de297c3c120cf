//! Reconnects that the workload `connections` stages for a holder, with a list of addresses or behind a round-robin balancer.

use zkcoord::{Guard, OnUnreachable, State};
use zkcoord_memory_server::ensemble::Fault;
use zkcoord_world::balancer::{self, Policy};
use zkcoord_world::network::{self, Direction};
use zkcoord_world::{self as world, Host, sleep};

use super::connections::at_servers;
use super::span::millis;
use crate::caller::Caller;
use crate::program;

/// Stages them all. The lock is lost when all servers go silent.
pub async fn stage(caller: &Caller, guard: &Guard) {
    mostly_an_empty_server(caller, guard).await;
    silent_server(caller, guard).await;
    late_handshakes(caller, guard).await;
    balancer::rotate(Policy::RoundRobin, 0..caller.plan.servers.servers);
    replaced_leader(caller, guard).await;
    gap_and_outage(caller).await;
    all_silent(caller).await;
    let plan = caller.plan.clone();
    let idle = async move { idle_beside_an_empty_server(&program::connect(&plan, 0).await).await };
    drop(Host::start().spawn(idle).await);
    balancer::rotate(Policy::RoundRobin, 0..caller.plan.servers.servers);
}

/// Ends the connection, and waits until the lease would have ended.
async fn reconnect(caller: &Caller) {
    network::reset(caller.host);
    sleep(caller.plan.session_timeout).await;
}

async fn idle_beside_an_empty_server(caller: &Caller) {
    world::note("every other connection of an idle client leads to an empty server");
    let session = caller.client.session_id().ok();
    balancer::rotate(Policy::RoundRobin, [1, 0]);
    network::set_stray(Some(0));
    reconnect(caller).await;
    check!(IdleSessionOutlastsAnEmptyServer, caller.client.session_id().ok() == session, "{session:?}");
    balancer::rotate(Policy::RoundRobin, [0]);
    reconnect(caller).await;
    check!(
        IdleSessionOutlastsAnEmptyServer,
        caller.client.session_id().ok() == session,
        "with no other in rotation"
    );
    network::set_stray(None);
}

async fn mostly_an_empty_server(caller: &Caller, guard: &Guard) {
    world::note("most connections lead to an empty server");
    balancer::rotate(Policy::RoundRobin, [1, 0, 1, 0, 0, 0, 0, 1, 1, 1]);
    network::set_stray(Some(0));
    reconnect(caller).await;
    check!(EmptyServerIsRefused, guard.is_held(), "although a probe has found a healthy one");
    network::set_stray(None);
}

async fn silent_server(caller: &Caller, guard: &Guard) {
    let timeout = caller.plan.session_timeout;
    for rotation in [&[1, 0][..], &[1, 0, 0, 0, 0, 0, 1]] {
        world::note(format_args!("server 0 is silent, and connections lead to {rotation:?}"));
        balancer::rotate(Policy::RoundRobin, rotation.iter().copied());
        network::stall(caller.host, 0, Direction::ToServer, timeout * 3 / 4);
        network::reset(caller.host);
        // With one address, the server might only be busy, so the client takes as long as its lease allows.
        sleep(if caller.plan.balancer.is_some() { timeout * 5 / 8 } else { timeout / 4 }).await;
        // It waits that long for its first hedge. If that meets the silent server too, it saves only its session.
        let is_unlucky = caller.plan.balancer.is_some() && rotation.len() > 2;
        let latest = world::now() + if is_unlucky { timeout / 4 } else { 0 };
        let is_connected = || caller.client.state().ok() == Some(State::Connected);
        while !is_connected() && world::now() < latest {
            sleep(10).await;
        }
        let has_connected = is_connected();
        if is_unlucky {
            // A slow handshake counts as a silence, and a look before the next report would lose the lock.
            sleep(timeout / 2).await;
        }
        check!(SlowAttemptHoldsUpNoOther, has_connected && guard.is_held(), "{rotation:?}");
        sleep(timeout).await;
    }
    world::note("reconnects in succession abandon handshakes");
    network::stall(caller.host, 0, Direction::ToServer, 4 * timeout);
    // From the second on, they start with a probe.
    for first in [0, 1, 1] {
        balancer::rotate(Policy::RoundRobin, [1, first, 0, 0, 1, 1, 1]);
        reconnect(caller).await;
    }
    // Just before a heartbeat, the lease is too short to wait for two handshakes to time out.
    sleep(fastrand::u64(..timeout / 8)).await;
    balancer::rotate(Policy::RoundRobin, [0, 1].into_iter().chain([0; 20]));
    let (before, _) = network::connections_of(caller.host);
    network::reset(caller.host);
    sleep(timeout * 3 / 10).await;
    if caller.plan.balancer.is_some() {
        let attempts = network::connections_of(caller.host).0 - before;
        check!(AttemptsAreBounded, attempts <= 4, "{attempts}, although one waits for its turn");
    }
    balancer::rotate(Policy::RoundRobin, [1]);
    sleep(2 * timeout).await;
    check!(SilentAddressLosesNothing, guard.is_held(), "server 0");
}

async fn late_handshakes(caller: &Caller, guard: &Guard) {
    let (Caller { host, plan, .. }, timeout) = (caller, caller.plan.session_timeout);
    // Behind a balancer a client cannot avoid the slow servers, and can only wait for them as long as its lease allows.
    let longest = if plan.balancer.is_some() { timeout / 6 } else { timeout / 2 };
    // The worst handshakes arrive just after the second reconnect has abandoned them.
    let delay = fastrand::u64(if fastrand::bool() { 750..900 } else { 0..longest });
    world::note(format_args!("handshakes take {delay} ms, except at server 0"));
    balancer::rotate(Policy::RoundRobin, 0..3);
    (1..plan.servers.servers).for_each(|server| network::delay_handshakes(*host, server, delay));
    reconnect(caller).await;
    if plan.balancer.is_some() {
        sleep(2 * timeout).await;
    } else {
        // Two abandoned handshakes can end a connection each. Add two back-offs, a head start for each address, and the last connect.
        let needed = 2 * delay + 250 * (2 + plan.servers.servers as u64) + 10 * plan.round_trip();
        if needed > timeout {
            sleep(needed - timeout).await;
        }
    }
    let settled = world::now();
    sleep(timeout).await;
    check!(ReconnectingSettles, guard.is_held() && !host.has_disconnected_since(settled), "{delay} ms");
    (1..plan.servers.servers).for_each(|server| network::delay_handshakes(*host, server, 0));
}

async fn replaced_leader(caller: &Caller, guard: &Guard) {
    let leader = world::ensemble(|ensemble| ensemble.leader()).expect("there is no fault");
    let others = (0..caller.plan.servers.servers).filter(|server| *server != leader);
    balancer::rotate(Policy::RoundRobin, [leader]);
    others.clone().for_each(|other| network::delay_handshakes(caller.host, other, 1000));
    for _ in 0..2 {
        reconnect(caller).await;
    }
    others.clone().for_each(|other| network::delay_handshakes(caller.host, other, 0));
    world::note(format_args!("the leader {leader} is replaced, and does not notice"));
    balancer::rotate(Policy::RoundRobin, others.clone().take(1).chain([leader]).chain(others.clone()));
    world::ensemble(|ensemble| {
        ensemble.inject(leader, Fault::MoveToSide(1));
        others.for_each(|other| ensemble.inject(other, Fault::Reset));
    });
    sleep(caller.plan.session_timeout).await;
    check!(ReplacedLeaderLosesNothing, guard.is_held(), "server {leader}");
    let (_, open) = network::connections_of(caller.host);
    check!(OneConnectionIsLeft, open == 1, "{open} are open");
    world::ensemble(|ensemble| ensemble.inject(leader, Fault::MoveToSide(0)));
    sleep(3 * caller.plan.session_timeout).await;
}

/// Returns whether the fallback of a limiter decides a call, and how long that takes.
async fn falls_back(caller: &Caller) -> (bool, u64) {
    let (path, started) = (format!("/connections/limits/{}", world::order()), world::now());
    let limiter = caller.client.rate_limiter(path, 1, millis(1000)).on_unreachable(OnUnreachable::Allow);
    (caller.expect("check", limiter.check(1)).await.degraded, world::now() - started)
}

async fn gap_and_outage(caller: &Caller) {
    let timeout = caller.plan.session_timeout;
    at_servers(caller, Fault::Kill);
    sleep(timeout / 10).await;
    check!(FallbackIsImmediate, falls_back(caller).await == (true, 0), "while all servers are down");
    at_servers(caller, Fault::Start);
    sleep(timeout).await;
    network::reset(caller.host);
    sleep(fastrand::u64(..3)).await;
    check!(ShortGapNeedsNoFallback, !falls_back(caller).await.0, "after a reset");
}

async fn all_silent(caller: &Caller) {
    let (Caller { host, plan, .. }, timeout) = (caller, caller.plan.session_timeout);
    world::note("all servers are silent");
    (0..plan.servers.servers)
        .for_each(|server| network::stall(*host, server, Direction::ToServer, 2 * timeout));
    network::reset(*host);
    sleep(timeout / 7).await;
    check!(FallbackIsImmediate, falls_back(caller).await == (true, 0), "while all servers are silent");
    sleep(timeout * 6 / 7).await;
    let (before, _) = network::connections_of(*host);
    sleep(timeout).await;
    let attempts = network::connections_of(*host).0 - before;
    let allowed = if plan.balancer.is_some() { 3 } else { 4 };
    check!(AttemptsAreBounded, attempts <= allowed, "{attempts}, without a lease to save");
    sleep(timeout).await;
}
