//! The workloads of rate limiters with so many hosts that they draw tickets. Most calls are for one permit.

use zkcoord_world as world;

use super::limits::Limit;
use crate::caller::Caller;
use crate::faults::Kind;
use crate::plan::Plan;
use crate::random::{chance, one_of, up_to};
use crate::stored::Period;

pub const RATE_LIMITER: &str = "crowded-limiter";
pub const PAID_API: &str = "crowded-api";

const MIN_HOSTS: usize = 18;

pub fn plan() -> Plan {
    let mut plan = Plan::random();
    (plan.hosts, plan.tasks) = (fastrand::usize(MIN_HOSTS..=24), one_of(&[1, 1, 2]));
    (plan.duration, plan.pause) = (one_of(&[6000, 12_000]), one_of(&[100, 400, 1000]));
    plan.servers.backlog_end = plan.duration;
    plan.lifetime = plan.lifetime.map(|_| 2 * plan.duration / up_to(4));
    plan.fault_interval = plan.duration / (2 + up_to(30));
    // If the leader's clock is set back, each client that has not noticed yet repeats the step in the node. The checks allow for a few.
    plan.faults.retain(|kind| *kind != Kind::OffsetClock);
    // Slow disks would leave time for only a few calls, and so would a sweep in every tenth step.
    if chance(0.8) {
        (plan.servers.log_delay, plan.servers.backlog, plan.has_sweeps) = (0, 0, false);
    }
    plan
}

pub fn is_crowd(plan: &Plan) -> bool {
    plan.hosts >= MIN_HOSTS
}

/// Returns a limit that is fast enough for tickets. No permit leaves the longest window in a run, so it has no room to hide an excess.
pub fn limit() -> Limit {
    let (permits, per) = one_of(&[(40, 1000), (100, 1000), (300, 2000), (400, 20_000), (1000, 20_000)]);
    Limit { permits, per, burst: None }
}

/// Counts the draws of a run, so that a search shows how much it has tested them.
pub fn count_draws(caller: &Caller, path: &str) {
    for tickets in Period::since(caller, 0).nodes(&format!("{path}/_zkcoord-tickets")) {
        world::count("tickets: created");
        tickets.contents.iter().skip(1).for_each(|_| world::count("tickets: drawn"));
    }
}
