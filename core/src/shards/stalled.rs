//! Shards whose worker cannot run them, because its last call hangs: step 8 of the [recipe](super).
//!
//! The worker announces a stalled shard by adding an extra member to the workers' group, which every worker already watches. That
//! member's name has a form that no release mistakes for a worker's name.

use super::plan::Plan;

const INFIX: &str = "-stalled-";

/// Returns the member name with which `worker` asks the other workers to take over `shard`.
pub(super) fn notice(worker: &str, shard: u32) -> String {
    format!("{worker}{INFIX}{shard}")
}

/// Returns the shards that are announced as stalled. An announcement counts only if the plan still assigns the shard to that
/// worker.
pub(super) fn shards(plan: &Plan, members: &[String]) -> impl Iterator<Item = u32> {
    members.iter().filter_map(|member| {
        let (worker, shard) = member.split_once(INFIX)?;
        plan.workers.get(worker)?.get(&shard.parse().ok()?).copied()
    })
}
