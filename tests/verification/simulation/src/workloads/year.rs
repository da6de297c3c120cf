//! A year of a nightly job that five hosts serve through daily deploys and one change of schedule. Each scheduled time must have one
//! successful run, and there must be no other. It is too long for a search, so it runs only by name.

use std::sync::Arc;

use futures_util::future::{BoxFuture, join, join_all};
use parking_lot::Mutex;
use zkcoord::Guard;
use zkcoord_memory_server::ensemble::Millis;
use zkcoord_world::{self as world, Host, sleep};

use super::Workload;
use crate::caller::Caller;
use crate::plan::Plan;
use crate::program;

pub const NAME: &str = "once-year";

const MINUTE: Millis = 60_000;
const HOUR: Millis = 60 * MINUTE;
const DAY: Millis = 24 * HOUR;
const DAYS: u64 = 365;

/// The day whose deploy moves the job from 2:00 to 4:00, after both have passed.
const CHANGE: u64 = 180;

pub struct Year;

/// Returns a plan without faults or hosts of its own. Its long sessions keep the heartbeats of a year cheap.
pub fn plan() -> Plan {
    let mut plan =
        Plan { hosts: 0, duration: 0, faults: Vec::new(), has_correlated_faults: false, ..Plan::random() };
    (plan.servers.tick, plan.servers.container_interval, plan.session_timeout) = (HOUR, DAY, 12 * HOUR);
    (plan.servers.log_delay, plan.servers.backlog) = (0, 0);
    // The time limit of a run grows with the pause.
    plan.pause = DAYS * DAY;
    plan
}

/// Serves the job until `end`, and notes the start of each run.
async fn replica(plan: Plan, hour: u64, end: Millis, starts: Arc<Mutex<Vec<Millis>>>) {
    let client = program::connect(&plan, 0).await.client;
    let (job, starts) = (client.once("/nightly").schedule(format!("0 {hour} * * *")), &starts);
    let work = |guard: Guard| async move {
        starts.lock().push(world::now());
        sleep(10 * MINUTE).await;
        guard.check()
    };
    let leave = async {
        sleep(end - world::now()).await;
        job.leave();
    };
    let (served, ()) = join(job.serve(work, |error| panic!("{error}")), leave).await;
    served.and(client.close().await).expect("there are no faults");
}

impl Workload for Year {
    fn step<'a>(&'a self, _: &'a Caller) -> BoxFuture<'a, ()> {
        Box::pin(async {})
    }

    fn finish<'a>(&'a self, caller: &'a Caller) -> BoxFuture<'a, ()> {
        Box::pin(async move {
            let (origin, starts) = (world::now().next_multiple_of(DAY), &Arc::default());
            sleep(origin - world::now()).await;
            let hour = |day| if day <= CHANGE { 2 } else { 4 };
            let scheduled = |day| origin + day * DAY + hour(day) * HOUR;
            // Every third deploy rolls over the run itself.
            let deploy = |day| match day % 3 {
                2 => scheduled(day) - 5 * MINUTE + fastrand::u64(..10 * MINUTE),
                _ => origin + day * DAY + fastrand::u64(5 * HOUR..23 * HOUR),
            };
            let deploys: &Vec<_> = &(0..DAYS).map(deploy).collect();
            let place = |place| async move {
                for (day, deploy) in (0..).zip(deploys) {
                    let serving =
                        replica(caller.plan.clone(), hour(day), deploy + place * MINUTE, Arc::clone(starts));
                    Host::start().spawn(serving).await.expect("no host is killed");
                }
            };
            join_all((0..5).map(place)).await;
            let minutes: Vec<_> = starts.lock().iter().map(|start| start / MINUTE * MINUTE).collect();
            let wrong = (0..DAYS).find(|day| minutes.get(*day as usize) != Some(&scheduled(*day)));
            let is_right = wrong.is_none() && minutes.len() == DAYS as usize;
            check!(ServedTimeRunsOnce, is_right, "{} runs; the first wrong day is {wrong:?}", minutes.len());
        })
    }
}
