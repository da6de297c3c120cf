//! Calls of a job's `run` that are cancelled or closed at the worst moments. A job that has finished is recorded, and a turn whose
//! function never started is withdrawn. Each call has a key of its own; `once.rs` has the contention.

use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::time::timeout;
use zkcoord::{Counted, ErrorCode, Guard, Once, Skip, SkipReason};
use zkcoord_memory_server::ensemble::Millis;
use zkcoord_world::{self as world, sleep};

use super::Workload;
use super::run_loops::Failure;
use super::span::{millis, value};
use crate::caller::Caller;
use crate::random::{chance, one_of, up_to};

pub struct JobOutcomes {
    counted: Counted,
    /// The key of each call that no fault has disturbed, and how far its function got.
    calls: Mutex<Vec<(u64, Progress)>>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Progress {
    NotStarted,
    /// It was dropped, or told to stop.
    Unfinished,
    Failed,
    Finished,
}

impl JobOutcomes {
    pub fn new() -> JobOutcomes {
        JobOutcomes { counted: one_of(&[Counted::Success, Counted::Start]), calls: Mutex::default() }
    }

    fn job(&self, caller: &Caller, key: u64) -> Once {
        caller.client.once("/jobs").key(key.to_string()).counted(self.counted)
    }

    async fn call(&self, caller: &Caller, key: u64) -> Progress {
        let (job, progress, ended) =
            (self.job(caller, key), &Mutex::new(Progress::NotStarted), &Notify::new());
        let began = world::now();
        let function = |guard| async move {
            *progress.lock() = Progress::Unfinished;
            let end = work(caller, guard).await;
            *progress.lock() = end;
            ended.notify_one();
            if end == Progress::Failed { Err(Failure::Own(key)) } else { Ok(key) }
        };
        let (mut run, soon) =
            (Box::pin(job.run(function, millis(60_000))), fastrand::u64(..10 * caller.plan.round_trip()));
        world::note(format_args!("runs job {key}"));
        let result = match fastrand::u8(..4) {
            0 => Some(run.await),
            1 => timeout(millis(soon), run).await.ok(),
            2 => tokio::select! {
                biased;
                result = run => Some(result),
                () = ended.notified() => None,
            },
            // Its executor is too busy to poll it again before it is cancelled.
            _ => {
                let result = (&mut run).now_or_never();
                sleep(soon).await;
                result
            }
        };
        let progress = *progress.lock();
        world::note(format_args!("job {key} is {progress:?}: {result:?}"));
        let is_right = match &result {
            Some(Err(Failure::Outage(..))) => false,
            None => return progress,
            Some(Ok(returned)) => progress == Progress::Finished && *returned == Some(key),
            Some(Err(Failure::Own(_))) => progress == Progress::Failed,
            Some(Err(Failure::Core(error))) => {
                value::<()>(Some(Err(error.clone())), &[ErrorCode::LockLost, ErrorCode::Indeterminate]);
                progress != Progress::Failed && (caller.is_closing() || !caller.is_calm_since(began))
            }
        };
        check!(JobReturnsItsResult, is_right, "job {key} is {progress:?}: {result:?}");
        progress
    }
}

async fn work(caller: &Caller, guard: Guard) -> Progress {
    let (started, plan) = (world::now(), &caller.plan);
    sleep(up_to(plan.session_timeout)).await;
    if caller.is_calm_since(started)
        && caller.closed.get().is_some_and(|closed| world::now() + 2 < closed + plan.grace_period() * 2 / 3)
    {
        check!(CloseLetsAJobFinish, guard.is_held(), "{}", guard.node());
    }
    // A job that never looks at its guard counts for as long as it has its node.
    let has_node = |closed: &Millis| world::now() + 2 * plan.round_trip() < closed + plan.grace_period();
    if caller.is_calm_since(started) && caller.closed.get().is_some_and(has_node) && chance(0.5) {
        return Progress::Finished;
    }
    match guard.is_held() {
        _ if chance(0.25) => Progress::Failed,
        true => Progress::Finished,
        false => Progress::Unfinished,
    }
}

impl Workload for JobOutcomes {
    fn grace(&self) -> Millis {
        1750
    }

    fn step<'a>(&'a self, caller: &'a Caller) -> BoxFuture<'a, ()> {
        Box::pin(async move {
            if caller.is_closing() {
                return;
            }
            let (key, began) = (world::order(), world::now());
            let progress = self.call(caller, key).await;
            // A close waits only for the grace period for a caller to take or drop its turn.
            let has_overrun = caller.closed.get().is_some_and(|closed| {
                world::now() + caller.plan.round_trip() >= closed + caller.plan.grace_period()
            });
            if chance(0.05) {
                world::note("closes its client");
                value(Some(caller.close().await), &[]);
            }
            // The outcome is written in the background.
            sleep(6 * caller.plan.round_trip()).await;
            if caller.is_calm_since(began) && !(has_overrun && progress == Progress::NotStarted) {
                self.calls.lock().push((key, progress));
            }
        })
    }

    fn finish<'a>(&'a self, caller: &'a Caller) -> BoxFuture<'a, ()> {
        Box::pin(async move {
            let calls = std::mem::take(&mut *self.calls.lock());
            for (key, progress) in calls {
                let is_done = matches!(
                    caller.expect("begin", self.job(caller, key).begin()).await,
                    Err(Skip { why: SkipReason::Done, .. })
                );
                match progress {
                    Progress::Finished => check!(FinishedJobIsRecorded, is_done, "job {key}"),
                    Progress::NotStarted => check!(UnusedTurnIsWithdrawn, !is_done, "job {key}"),
                    _ => check!(
                        FailedJobCountsOnlyByItsStart,
                        is_done == (self.counted == Counted::Start),
                        "job {key}"
                    ),
                }
            }
        })
    }
}
