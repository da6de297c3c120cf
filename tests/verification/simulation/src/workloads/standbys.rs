//! Calls without a timeout that find their recurring job running, which the workload `once` stages.
//!
//! 1. Such a call skips the job only if eight calls, or one for each attempt, have stood by for the same run for 30 s.
//! 2. If the run succeeds, all standbys learn that. If it fails, one of them takes over, after a back-off.

use std::time::Duration;

use futures_util::future::{join_all, select_all};
use zkcoord::{Once, OnceRun, Op, Skip, SkipReason};
use zkcoord_memory_server::ensemble::Millis;
use zkcoord_world::{self as world, sleep};

use super::span::millis;
use crate::caller::Caller;
use crate::random::{chance, one_of};

const PERIOD: Millis = 600_000;
const PLACE_TAKEN_AFTER: Millis = 30_000;
const BACKOFF: Millis = 10_000;
/// Enough for any call that does not stand by.
const PROMPT: Millis = 5000;

type Call = Op<Result<OnceRun, Skip>>;

pub async fn stage(caller: &Caller) {
    let (attempts, job) =
        (one_of(&[None, None, Some(11)]), caller.client.once("/standbys").every(millis(PERIOD)));
    let job = attempts.into_iter().fold(job, Once::attempts);
    let (places, is_overrun) = (attempts.unwrap_or(8) as usize, chance(0.3));
    let run = caller.expect("begin", job.begin()).await.expect("the job is new");
    if is_overrun {
        let earlier = stand_by((0..places).map(|_| job.begin().timeout(Duration::from_secs(3600)))).await;
        sleep(PERIOD).await;
        drop((stand_by([job.begin()]).await, earlier));
        return;
    }
    let count = one_of(&[places - 1, places, 16]);
    let mut calls = stand_by((0..count).map(|_| job.begin())).await;
    // A fleet's last calls may come much later than its first.
    sleep(PLACE_TAKEN_AFTER / 2).await;
    drop(stand_by([job.begin()]).await);
    sleep(PLACE_TAKEN_AFTER / 2).await;
    if count < places {
        calls.extend(stand_by([job.begin()]).await);
    } else {
        let outcome = outcome_soon(&mut job.begin()).await;
        check!(PollerGetsNoPlace, outcome == Some(Some(SkipReason::Running)), "{outcome:?} behind {count}");
    }

    let ended = world::now();
    if chance(0.5) {
        caller.expect("succeed", run.succeed()).await;
    } else {
        drop(run);
        let (first, index, _) = select_all(calls.iter_mut()).await;
        let waited = world::now() - ended;
        // A host's clock may be fast.
        let is_on_time = (BACKOFF - 100..BACKOFF + PROMPT).contains(&waited);
        check!(StandbyTakesOver, matches!(first, Ok(Ok(_))) && is_on_time, "{first:?} after {waited} ms");
        if let Ok(Ok(run)) = first {
            caller.expect("succeed", run.succeed()).await;
        }
        drop(calls.remove(index));
    }
    let outcomes = join_all(calls.iter_mut().map(outcome_soon)).await;
    check!(
        StandbysLearnOfTheSuccess,
        outcomes.iter().all(|it| *it == Some(Some(SkipReason::Done))),
        "{outcomes:?}"
    );
}

/// Starts the calls, and checks that all of them wait.
async fn stand_by(calls: impl IntoIterator<Item = Call>) -> Vec<Call> {
    let mut calls = Vec::from_iter(calls);
    let outcomes = join_all(calls.iter_mut().map(outcome_soon)).await;
    check!(FleetStandsBy, outcomes.iter().all(Option::is_none), "{outcomes:?}");
    calls
}

/// Returns `None` if the call still waits, and otherwise its reason to skip the job, if it has one.
async fn outcome_soon(call: &mut Call) -> Option<Option<SkipReason>> {
    let outcome = tokio::time::timeout(millis(PROMPT), call).await.ok()?;
    Some(outcome.ok().and_then(Result::err).map(|skip| skip.why))
}
