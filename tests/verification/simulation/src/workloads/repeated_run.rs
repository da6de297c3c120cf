//! An operator repeats the run of a job that cron starts. Whenever they do so, the next scheduled run must still take place.

use std::time::SystemTime;

use zkcoord::Once;
use zkcoord_memory_server::ensemble::Millis;
use zkcoord_world::{self as world, sleep};

use super::span::millis;
use crate::caller::Caller;
use crate::random::chance;

const MINUTE: Millis = 60_000;
/// Long enough that a quarter of it exceeds the five minutes by which a triggered run may be early.
const PERIOD: Millis = 48 * MINUTE;

pub async fn check(caller: &Caller) {
    let (job, began) = (caller.client.once("/repeated").every(millis(PERIOD)), world::now());
    let first = run(caller, &job, true).await;
    sleep(fastrand::u64(PERIOD / 2..PERIOD - 6 * MINUTE)).await;
    caller.expect("trigger", job.trigger()).await;
    for succeeds in [false, chance(0.7)].into_iter().skip(fastrand::usize(..2)) {
        let due = run(caller, &job, succeeds).await;
        check!(TriggerCostsNoScheduledRun, due == first, "{due:?} is to repeat {first:?}");
    }
    sleep((began + PERIOD).saturating_sub(world::now())).await;
    let next = run(caller, &job, true).await;
    check!(TriggerCostsNoScheduledRun, next > first, "{next:?} is to follow {first:?}");
}

/// Returns the scheduled time of the run, or `None` if the job is skipped.
async fn run(caller: &Caller, job: &Once, succeeds: bool) -> Option<SystemTime> {
    let Ok(run) = caller.expect("begin", job.begin()).await else { return None };
    caller.expect("end", if succeeds { run.succeed() } else { run.guard().release() }).await;
    run.guard().due()
}
