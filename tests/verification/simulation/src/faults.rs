//! Injects the faults of a run. Each ends by itself after a random time, and several may overlap.

use std::sync::Arc;

use parking_lot::Mutex;
use tokio::task::JoinSet;
use zkcoord_memory_server::ensemble::{Fault, Millis};
use zkcoord_world::network::{self, Direction};
use zkcoord_world::{self as world, Host};

use crate::outages;
use crate::plan::Plan;
use crate::random::{chance, one_of, up_to};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    KillHost,
    PauseHost,
    ResetConnections,
    /// Nothing passes between a host and some servers, in one direction or both.
    StallConnections,
    /// Connections break at writes, whose request or response is lost or late.
    BreakAtWrites,
    KillServer,
    PauseServer,
    /// Each side notices at once or after `syncLimit` ticks.
    PartitionServers,
    LagFollower,
    Throttle,
    /// The wall clocks of the servers differ by up to [`MAX_CLOCK_OFFSET`] from the true time.
    OffsetClock,
    /// A host reaches one server alone, as when both are in a zone that is cut off.
    IsolateHost,
    /// New connections break at their first writes, so that servers still work on the writes of several of them.
    FlapConnections,
    /// A host reconnects while its handshakes reach all servers but one late, so that abandoned ones move its session.
    DelayHandshakes,
}

pub const MAX_CLOCK_OFFSET: Millis = 2000;
pub const MAX_LAG: Millis = 3000;

impl Kind {
    /// The kinds that happen one by one, each at a random place.
    pub const INDEPENDENT: [Kind; 11] = [
        Kind::KillHost,
        Kind::PauseHost,
        Kind::ResetConnections,
        Kind::StallConnections,
        Kind::BreakAtWrites,
        Kind::KillServer,
        Kind::PauseServer,
        Kind::PartitionServers,
        Kind::LagFollower,
        Kind::Throttle,
        Kind::OffsetClock,
    ];

    /// The kinds that happen together, to one host and its server. Independent faults hardly ever meet like that.
    pub const CORRELATED: [Kind; 7] = [
        Kind::IsolateHost,
        Kind::ResetConnections,
        Kind::BreakAtWrites,
        Kind::PauseServer,
        Kind::PartitionServers,
        Kind::LagFollower,
        Kind::Throttle,
    ];
}

/// Injects faults for the duration of the plan, and returns when the last one has ended.
pub async fn inject(plan: &Plan, hosts: &Arc<Mutex<Vec<Host>>>) {
    let mut active = JoinSet::new();
    loop {
        world::sleep(fastrand::u64(..=2 * plan.fault_interval)).await;
        if world::now() >= plan.duration {
            break;
        } else if plan.has_correlated_faults {
            let (host, span) = (one_of(&hosts.lock()), plan.session_timeout * one_of(&[1, 1, 3]));
            let (server, servers) = (network::server_of(host), plan.servers.servers);
            for &kind in plan.faults.iter().filter(|_| chance(0.8)) {
                let delay = if chance(0.5) { 0 } else { fastrand::u64(..=span) };
                // A server that lags matters most to a session that moves to it.
                let server = server.filter(|_| kind != Kind::LagFollower);
                active.spawn(async move {
                    world::sleep(delay).await;
                    fault(kind, host, server, servers, span - delay).await;
                });
            }
        } else if !plan.faults.is_empty() {
            // Often near the session timeout, where leases and sessions end.
            let longest = plan.session_timeout * 2;
            let time = if chance(0.5) { up_to(longest) } else { fastrand::u64(..=longest) };
            active.spawn(fault(
                one_of(&plan.faults),
                one_of(&hosts.lock()),
                None,
                plan.servers.servers,
                time,
            ));
        }
    }
    active.join_all().await;
}

/// Injects one fault at a host or a server, and returns when it has ended.
pub async fn fault(kind: Kind, host: Host, server: Option<usize>, servers: usize, time: Millis) {
    outages::record(kind, host, time);
    let leader = world::ensemble(|ensemble| ensemble.leader());
    let server =
        server.or_else(|| leader.filter(|_| chance(0.4))).unwrap_or_else(|| fastrand::usize(..servers));
    let announce = |event: &'static str, details: String| {
        world::count(event);
        world::note(format_args!("{event}: {details}, for {time} ms; the leader is {leader:?}"));
    };
    let for_a_time = async |event, begin: Fault, end: Fault| {
        announce(event, format!("{begin:?} at server {server}"));
        at_server(server, begin);
        world::sleep(time).await;
        at_server(server, end);
    };
    match kind {
        Kind::KillHost => {
            announce("fault: host killed", host.to_string());
            host.kill();
        }
        Kind::PauseHost => {
            announce("fault: host paused", host.to_string());
            host.pause();
            world::sleep(time).await;
            host.resume();
        }
        Kind::ResetConnections => {
            announce("fault: connections reset", host.to_string());
            network::reset(host);
        }
        Kind::StallConnections => {
            let both = [Direction::ToServer, Direction::ToClient];
            let directions = one_of(&[&both[..], &both[..1], &both[1..]]);
            let cut_off = if chance(0.5) { 0..servers } else { server..server + 1 };
            announce(
                "fault: connections stalled",
                format!("{host} and the servers {cut_off:?}, {directions:?}"),
            );
            for server in cut_off {
                directions.iter().for_each(|direction| network::stall(host, server, *direction, time));
            }
            world::sleep(time).await;
        }
        Kind::IsolateHost => {
            announce("fault: host reaches one server", format!("{host} and server {server}"));
            for other in (0..servers).filter(|other| *other != server) {
                network::stall(host, other, Direction::ToServer, time);
            }
            world::sleep(time).await;
        }
        Kind::BreakAtWrites => {
            network::set_break_chance(one_of(&[0.01, 0.05, 0.3]));
            world::sleep(time).await;
            network::set_break_chance(0.0);
        }
        Kind::FlapConnections => {
            announce("fault: connections flap", host.to_string());
            network::set_early_break_chance(one_of(&[0.3, 0.6]));
            network::reset(host);
            world::sleep(time).await;
            network::set_early_break_chance(0.0);
        }
        Kind::DelayHandshakes => {
            announce("fault: handshakes are late", format!("{host}, except at server {server}"));
            let others = || (0..servers).filter(|other| *other != server);
            others().for_each(|other| network::delay_handshakes(host, other, fastrand::u64(..=time / 2)));
            network::reset(host);
            world::sleep(time / 2).await;
            others().for_each(|other| network::delay_handshakes(host, other, 0));
            world::sleep(time / 2).await;
        }
        Kind::KillServer => for_a_time("fault: server killed", Fault::Kill, Fault::Start).await,
        Kind::PauseServer => for_a_time("fault: server paused", Fault::Pause, Fault::Continue).await,
        Kind::LagFollower => {
            for_a_time("fault: follower lags", Fault::Lag(up_to(MAX_LAG)), Fault::Lag(0)).await
        }
        Kind::Throttle => {
            for_a_time("fault: server throttles", Fault::Throttle(one_of(&[5, 30, 100])), Fault::Throttle(0))
                .await;
        }
        Kind::OffsetClock => {
            let offset = fastrand::i64(-(MAX_CLOCK_OFFSET as i64)..=MAX_CLOCK_OFFSET as i64);
            announce("fault: clock of a server set", format!("server {server} to {offset} ms"));
            at_server(server, Fault::ClockOffset(offset));
        }
        Kind::PartitionServers => {
            let apart: Vec<_> = (0..servers).filter(|other| *other == server || chance(0.15)).collect();
            let others_notice = chance(0.5);
            let notice: Vec<_> = (0..servers)
                .filter(|at| if apart.contains(at) { chance(0.2) } else { others_notice })
                .collect();
            announce("fault: servers partitioned", format!("{apart:?} are apart, {notice:?} notice at once"));
            apart.iter().for_each(|server| at_server(*server, Fault::MoveToSide(1)));
            notice.iter().for_each(|server| at_server(*server, Fault::Reset));
            world::sleep(time).await;
            apart.iter().for_each(|server| at_server(*server, Fault::MoveToSide(0)));
        }
    }
}

fn at_server(server: usize, fault: Fault) {
    world::ensemble(|ensemble| ensemble.inject(server, fault));
}
