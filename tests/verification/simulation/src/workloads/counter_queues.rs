//! Crowds at one counter or window counter, which post their changes to its queue. Another program meddles with the nodes of that queue.

use zkcoord_world as world;

use crate::caller::Caller;
use crate::plan::Plan;
use crate::random::{chance, one_of, up_to};
use crate::stored::{Node, Period};

pub const COUNTER: &str = "crowded-counter";
pub const WINDOW_COUNTER: &str = "crowded-window";

pub fn plan() -> Plan {
    let mut plan = Plan::random();
    (plan.hosts, plan.tasks) = (fastrand::usize(6..=9), 1);
    (plan.duration, plan.pause) = (one_of(&[2000, 6000]), one_of(&[1, 10, 100]));
    plan.servers.backlog_end = plan.duration;
    plan.servers.container_interval = one_of(&[60_000, 1000, 100]);
    plan.lifetime = plan.lifetime.map(|_| 2 * plan.duration / up_to(4));
    plan.fault_interval = plan.duration / (2 + up_to(30));
    // Slow disks would leave time for only a few calls, and so would a sweep in every tenth step.
    if chance(0.9) {
        (plan.servers.log_delay, plan.servers.backlog, plan.has_sweeps) = (0, 0, false);
    }
    plan
}

fn queues(period: Period, path: &str) -> impl Iterator<Item = Node> {
    period.children(path).into_iter().filter(|child| child.path.contains("/_zkcoord-queue1-"))
}

/// Counts the requests of a run, so that a search shows how much it has tested them.
pub fn count_requests(caller: &Caller, path: &str) {
    let period = Period::since(caller, 0);
    let mut paths: Vec<_> = queues(period, path).map(|queue| queue.path).collect();
    paths.dedup();
    paths.iter().flat_map(|queue| period.children(queue)).for_each(|_| world::count("queue: requests"));
}

/// Deletes a request, or with `deletes_records` also a record. Or adds a child to the queue that nobody can serve, and whose owner
/// never combines.
pub async fn meddle(caller: &Caller, path: &str, deletes_records: bool) {
    let period = Period::begin(caller);
    let Some(queue) = queues(period, path).next() else { return };
    let mut victims = period.children(&queue.path);
    if deletes_records {
        victims.extend(period.children(path).into_iter().filter(|child| child.contents[0].len() >= 12));
    }
    // Don't look at the outcomes: whatever happens, the counter must keep its promises.
    match fastrand::choice(victims).filter(|_| chance(0.8)) {
        Some(victim) => drop(caller.client.value(victim.path).delete(None).await),
        None => {
            let missing_record = format!("{}-{}_1_3600_a:1000_0000000000", "f".repeat(32), world::order());
            let name = if chance(0.7) { &missing_record } else { "damaged" };
            drop(caller.client.value(format!("{}/{name}", queue.path)).set("").await);
        }
    }
}
