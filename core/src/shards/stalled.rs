//! Shards whose worker cannot run them, because its last call hangs: step 8 of the [recipe](super).
//!
//! The worker announces that by adding a member to the group of workers, which all of them watch already. No release mistakes its
//! name for a worker's.

use super::plan::Plan;

const INFIX: &str = "-stalled-";

/// Returns the name of the member by which a worker asks the others to stand in.
pub(super) fn notice(worker: &str, shard: u32) -> String {
    format!("{worker}{INFIX}{shard}")
}

/// Returns the shards that are stalled at the worker that the plan gives them to.
pub(super) fn shards(plan: &Plan, members: &[String]) -> impl Iterator<Item = u32> {
    members.iter().filter_map(|member| {
        let (worker, shard) = member.split_once(INFIX)?;
        plan.workers.get(worker)?.get(&shard.parse().ok()?).copied()
    })
}
