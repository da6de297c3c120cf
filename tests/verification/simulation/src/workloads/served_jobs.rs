//! Replicas that `serve` a job whose schedule is changed and rolled back, while some of them still have the other one.

use std::pin::pin;

use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use zkcoord::{Counted, ErrorCode, Guard};
use zkcoord_memory_server::ensemble::Millis;
use zkcoord_world::{self as world, Host, sleep};

use super::Workload;
use super::run_loops::Failure;
use crate::caller::Caller;
use crate::plan::Plan;
use crate::random::{chance, one_of, up_to};

pub struct ServedJobs {
    /// The time between two runs. The schedules differ in their shift within it.
    interval: Millis,
    counted: Counted,
    services: Mutex<Vec<Service>>,
    runs: Mutex<Vec<Run>>,
}

/// One call of `serve`.
#[derive(Debug)]
struct Service {
    host: Host,
    shift: Millis,
    began: Millis,
    ended: Option<Millis>,
}

#[derive(Clone, Copy, Debug)]
struct Run {
    shift: Millis,
    /// The start in the record, which the leader dates a little before the function is called.
    started: Millis,
    counts: bool,
}

impl ServedJobs {
    pub fn new(plan: &Plan) -> ServedJobs {
        ServedJobs {
            interval: if plan.duration > 60_000 { 30_000 } else { one_of(&[4000, 10_000]) },
            counted: one_of(&[Counted::Success, Counted::Success, Counted::Start]),
            services: Mutex::default(),
            runs: Mutex::default(),
        }
    }

    /// Returns the first time of a schedule after `time`.
    fn next(&self, shift: Millis, time: Millis) -> Millis {
        (time + self.interval - shift) / self.interval * self.interval + shift
    }

    /// Serves one version of the job. Returns whether another follows.
    async fn deploy(&self, caller: &Caller) -> bool {
        let (began, duration) = (world::now(), caller.plan.duration);
        let shift = if began * 5 / duration % 2 == 1 { self.interval / 2 } else { 0 };
        let schedule = format!("{}/{} * * * * *", shift / 1000, self.interval / 1000);
        world::note(format_args!("serves {schedule}"));
        let job = caller.client.once("/served").schedule(schedule).counted(self.counted);
        let index = self.services.lock().len();
        self.services.lock().push(Service { host: caller.host, shift, began, ended: None });
        let mut serving = pin!(job.serve(|guard| self.work(caller, shift, guard), drop));
        let (end, is_replaced) = tokio::select! {
            end = &mut serving => (Some(end), false),
            () = caller.retirement() => (None, false),
            () = sleep(500 + up_to(duration / 2)), if began < duration => (None, true),
        };
        let was_asked = end.is_none() || caller.is_closing();
        job.leave();
        let end = match end {
            Some(end) => end,
            None => serving.await,
        };
        let was_closed = matches!(&end, Err(Failure::Core(error)) if error.code() == ErrorCode::Closed);
        check!(ServeOutlivesFaults, was_asked && (end.is_ok() || was_closed), "{end:?}");
        self.services.lock()[index].ended = Some(world::now());
        is_replaced
    }

    async fn work(&self, caller: &Caller, shift: Millis, guard: Guard) -> Result<(), Failure> {
        guard.check()?;
        let run =
            Run { shift, started: recorded_start(&caller.plan), counts: self.counted == Counted::Start };
        world::note(format_args!("{run:?}"));
        if caller.plan.faults.is_empty() {
            self.check_due(run, &caller.plan);
        }
        let index = self.runs.lock().len();
        self.runs.lock().push(run);
        sleep(up_to(self.interval * 3 / 2)).await;
        guard.check()?;
        check!(ServedRunsDoNotOverlap, self.runs.lock().len() == index + 1, "{run:?}");
        if chance(0.2) {
            return Err(Failure::Own(guard.token()));
        }
        self.runs.lock()[index].counts = true;
        Ok(())
    }

    /// Judges the start of a run. Only without faults is it known whether the last one was recorded.
    fn check_due(&self, run: Run, plan: &Plan) {
        let (last, services) = (self.runs.lock().last().copied(), self.services.lock());
        if last.is_some_and(|last| !last.counts) {
            return;
        }
        let has_come = |shift, after| self.next(shift, after) <= run.started.min(world::now());
        // A client knows the leader's time only to within its round trips.
        let slack = 4 * plan.round_trip();
        if let Some(last) = last {
            check!(ServedTimeRunsOnce, has_come(run.shift, last.started), "{run:?} after {last:?}");
        }
        if last.is_none_or(|last| !has_come(last.shift, last.started)) {
            let since = last.map_or(0, |last| last.started);
            let saw_a_time = |service: &Service| {
                service.shift == run.shift
                    && service.ended.is_none_or(|ended| ended >= since)
                    && service.began.checked_sub(slack).is_none_or(|began| has_come(run.shift, began))
            };
            check!(NewScheduleWaits, services.iter().any(saw_a_time), "{run:?} after {last:?}");
        }
    }
}

/// Returns the start of the last run on the simulation's clock, which begins at a midnight.
fn recorded_start(plan: &Plan) -> Millis {
    const DAY: Millis = 86_400_000;
    let path = format!("{}/served/record", plan.root());
    let record = world::ensemble(|ensemble| format!("{:?}", ensemble.tree().nodes()[path.as_str()].data));
    record.split(' ').nth(3).and_then(|began| began.parse::<Millis>().ok()).expect("a run is recorded") % DAY
}

impl Workload for ServedJobs {
    fn serve<'a>(&'a self, caller: &'a Caller) -> Option<BoxFuture<'a, ()>> {
        Some(Box::pin(async move { while self.deploy(caller).await {} }))
    }

    fn step<'a>(&'a self, _: &'a Caller) -> BoxFuture<'a, ()> {
        Box::pin(sleep(100))
    }

    fn check_recovery(&self) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            let before = self.runs.lock().len();
            sleep(3 * self.interval + 30_000).await;
            if self.services.lock().iter().any(|service| service.ended.is_none() && service.host.is_alive()) {
                check!(ServedJobKeepsRunning, self.runs.lock().len() > before, "{before} runs");
            }
        })
    }

    fn finish<'a>(&'a self, _: &'a Caller) -> BoxFuture<'a, ()> {
        Box::pin(async {})
    }
}
