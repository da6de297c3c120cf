//! The faults of a run so far. A fault excuses only the hosts that it can affect, and only while it can.

use std::cell::RefCell;

use zkcoord_memory_server::ensemble::Millis;
use zkcoord_world::{self as world, Host, network};

use crate::faults::{Kind, MAX_LAG};
use crate::plan::Plan;

/// The time in which servers that can reach each other agree on a leader.
const ELECTION: Millis = 800;

#[derive(Clone, Copy)]
struct Outage {
    kind: Kind,
    /// `None` if it can affect every host.
    host: Option<Host>,
    from: Millis,
    until: Millis,
}

thread_local! {
    /// Each run has a thread of its own.
    static OUTAGES: RefCell<Vec<Outage>> = const { RefCell::new(Vec::new()) };
}

/// Records a fault that begins now.
pub fn record(kind: Kind, host: Host, time: Millis) {
    let (host, time) = match kind {
        Kind::OffsetClock => return,
        Kind::KillHost | Kind::ResetConnections => (Some(host), 0),
        Kind::PauseHost | Kind::StallConnections | Kind::IsolateHost | Kind::DelayHandshakes => {
            (Some(host), time)
        }
        Kind::BreakAtWrites | Kind::FlapConnections | Kind::Throttle => (None, time),
        Kind::KillServer | Kind::PauseServer | Kind::PartitionServers => (None, time + ELECTION),
        Kind::LagFollower => (None, time + MAX_LAG),
    };
    let from = world::now();
    OUTAGES.with_borrow_mut(|outages| outages.push(Outage { kind, host, from, until: from + time }));
}

/// Returns the faults of a host, or of any, from which it may not have recovered by `since`.
fn felt(plan: &Plan, host: Option<Host>, since: Millis) -> Vec<Outage> {
    let is_felt = |outage: &&Outage| {
        outage.host.zip(host).is_none_or(|(hit, host)| hit == host)
            && outage.until + plan.session_timeout >= since
    };
    OUTAGES.with_borrow(|outages| outages.iter().filter(is_felt).copied().collect())
}

/// Returns whether any fault was active between these times.
pub fn overlap(from: Millis, until: Millis) -> bool {
    OUTAGES.with_borrow(|outages| outages.iter().any(|outage| outage.from <= until && from <= outage.until))
}

/// Returns whether a host, or every host, has been free of faults and their effects since a time.
pub fn is_calm(plan: &Plan, host: Option<Host>, since: Millis) -> bool {
    // A handshake that a fault has delayed ends the host's connection at its next write, however much later that is. And only a write
    // shows that its server is a leader that was replaced. The host may then open a second connection, or resume at the same server.
    let is_replaced_leader = |server| world::observe(|ensemble| ensemble.is_replaced_leader(server));
    let has_aftermath = host.is_some_and(|host| {
        host.has_disconnected_since(since.saturating_sub(plan.session_timeout / 4))
            || network::connections_of(host).1 > 1
            || network::server_of(host).is_some_and(is_replaced_leader)
    });
    felt(plan, host, if has_aftermath { 0 } else { since }).is_empty()
}

/// Returns whether a host has no connection after the pause of a server or a stall of its connections. Handshakes are then answered
/// late, so the client takes the server for busy, and may wait for longer than a session timeout.
pub fn is_backing_off(plan: &Plan, host: Host, since: Millis) -> bool {
    let recent = felt(plan, Some(host), since.saturating_sub(plan.recovery()));
    network::connections_of(host).1 == 0
        && recent.iter().any(|it| matches!(it.kind, Kind::PauseServer | Kind::StallConnections))
}

/// Returns whether the faults since a time were long enough to outlast a lease, of which 3/8 of the session timeout always remain.
pub fn may_end_lease(plan: &Plan, host: Host, since: Millis) -> bool {
    // The client pauses between its attempts to connect.
    let reconnect = (plan.session_timeout / 10).min(500) * 3 / 2 + 6 * plan.round_trip();
    let length = match felt(plan, Some(host), since)[..] {
        // The other servers go on without it, but a balancer may keep choosing it.
        [Outage { kind: Kind::KillServer, .. }] if plan.balancer.is_none() => ELECTION + reconnect,
        ref outages => outages.iter().map(|outage| outage.until - outage.from + reconnect).sum(),
    };
    length >= plan.session_timeout * 3 / 8
}
