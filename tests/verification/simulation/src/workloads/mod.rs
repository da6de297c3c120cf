//! The calls of each recipe, with a specification that shares no code with the core.

mod bare_guards;
mod bursts;
pub mod call_order;
mod coincidences;
mod connections;
mod contention;
mod controlled_jobs;
mod counter;
pub mod counter_queues;
mod crash_loop;
pub mod crowds;
mod digits;
mod functions;
mod groups;
mod guarded_writes;
mod holders;
mod job_outcomes;
mod latch;
mod limits;
mod linearizability;
mod locks;
mod lost_guards;
mod many_keys;
mod miss_guard;
pub mod nested;
mod once;
mod overruns;
mod owners;
mod paid_api;
mod permit_passing;
mod permit_tries;
mod permits;
mod questions;
mod queues;
mod rate_limiter;
mod rates;
mod readers;
mod reconnects;
mod repeated_run;
mod rollouts;
mod run_loops;
mod served_jobs;
mod shards;
mod short_lived;
pub mod span;
mod standbys;
mod stops;
mod striped_counter;
mod tenures;
mod unique_numbers;
mod untold;
mod value;
mod watches;
mod window_counter;
pub mod year;

use std::sync::Arc;

use futures_util::future::BoxFuture;
use zkcoord_memory_server::ensemble::Millis;

use crate::caller::Caller;
use crate::plan::Plan;

pub trait Workload: Send + Sync {
    /// Makes a few calls. Several tasks of several hosts take steps at the same time, and a host may be killed at any await.
    fn step<'a>(&'a self, caller: &'a Caller) -> BoxFuture<'a, ()>;

    /// Returns the work that each program does beside its steps until its [retirement](Caller::retirement), if there is any.
    fn serve<'a>(&'a self, _caller: &'a Caller) -> Option<BoxFuture<'a, ()>> {
        None
    }

    /// Judges the services that are still running when the hosts have recovered from the last fault.
    fn check_recovery(&self) -> BoxFuture<'_, ()> {
        Box::pin(async {})
    }

    /// Returns the time for which the recipe may keep ephemeral nodes after its last call.
    fn settling_time(&self) -> Millis {
        0
    }

    /// Returns the time that a call may take beyond its timeout (docs/guarantees.md).
    fn grace(&self) -> Millis {
        250
    }

    /// Makes the last checks, on a new host, after the faults have ended and all other clients are closed.
    fn finish<'a>(&'a self, caller: &'a Caller) -> BoxFuture<'a, ()>;
}

/// The name of a workload, and a function that draws its settings.
pub type Choice = (&'static str, fn(&Plan) -> Arc<dyn Workload>);

const ALL: &[Choice] = &[
    ("mutex", |plan| Arc::new(locks::Locks::new(locks::Recipe::Mutex, plan))),
    ("reentrant", |plan| Arc::new(locks::Locks::new(locks::Recipe::Reentrant, plan))),
    ("rw-lock", |plan| Arc::new(locks::Locks::new(locks::Recipe::ReadWrite, plan))),
    ("semaphore", |plan| Arc::new(locks::Locks::new(locks::Recipe::Semaphore, plan))),
    ("multi-mutex", |plan| Arc::new(locks::Locks::new(locks::Recipe::Several, plan))),
    ("election", |plan| Arc::new(locks::Locks::new(locks::Recipe::Election, plan))),
    ("owners", |plan| Arc::new(owners::Owners::new(plan))),
    ("questions", |plan| Arc::new(questions::Questions::new(plan))),
    ("call-order", |plan| Arc::new(call_order::Batches::new(plan))),
    ("untold", |_| Arc::new(untold::Untold::new())),
    ("overruns", |plan| Arc::new(overruns::Overruns::new(plan))),
    ("connections", |_| Arc::new(connections::Connections)),
    ("coincidences", |_| Arc::new(coincidences::Coincidences)),
    ("flood", |_| Arc::new(contention::Contention::Flood)),
    ("tries", |_| Arc::new(contention::Contention::Tries)),
    ("short-lived", |plan| Arc::new(short_lived::ShortLived::new(plan))),
    (nested::NAME, |_| Arc::new(nested::Nested::default())),
    ("counter", |_| Arc::new(counter::Counters::new())),
    ("damaged-counter", |_| Arc::new(counter::Counters::damaged())),
    (counter_queues::COUNTER, |_| Arc::new(counter::Counters::crowded())),
    ("many-keys", |_| Arc::new(many_keys::ManyKeys::new())),
    ("unique-numbers", |_| Arc::new(unique_numbers::UniqueNumbers::default())),
    ("striped-counter", |_| Arc::new(striped_counter::StripedCounters::new())),
    ("window-counter", |plan| Arc::new(window_counter::WindowCounters::new(plan))),
    (counter_queues::WINDOW_COUNTER, |plan| Arc::new(window_counter::WindowCounters::crowded(plan))),
    ("value", |_| Arc::new(value::Values::new())),
    ("rate-limiter", |plan| Arc::new(rate_limiter::RateLimiters::new(plan))),
    ("paid-api", |plan| Arc::new(paid_api::PaidApi::new(plan))),
    (crowds::RATE_LIMITER, |plan| Arc::new(rate_limiter::RateLimiters::new(plan))),
    (crowds::PAID_API, |plan| Arc::new(paid_api::PaidApi::new(plan))),
    ("miss-guard", |plan| Arc::new(miss_guard::MissGuards::new(plan))),
    ("group", |_| Arc::new(groups::Groups::new())),
    ("watches", |_| Arc::new(watches::Watches)),
    ("once", |plan| Arc::new(once::Jobs::new(plan))),
    ("shards", |plan| Arc::new(shards::Shards::new(plan))),
    ("shards-run", |plan| Arc::new(run_loops::RunLoops::new(run_loops::Recipe::Shards, plan))),
    ("election-run", |plan| Arc::new(run_loops::RunLoops::new(run_loops::Recipe::Election, plan))),
    ("once-run", |_| Arc::new(job_outcomes::JobOutcomes::new())),
    ("once-serve", |plan| Arc::new(served_jobs::ServedJobs::new(plan))),
    ("once-control", |plan| Arc::new(controlled_jobs::ControlledJobs::new(plan))),
];

/// Returns the workload with a name, or all.
pub fn named(name: Option<&str>) -> Result<Vec<Choice>, String> {
    if name == Some(year::NAME) {
        return Ok(vec![(year::NAME, |_| Arc::new(year::Year))]);
    }
    let found: Vec<_> = ALL.iter().filter(|(own, _)| name.is_none_or(|name| name == *own)).copied().collect();
    let names = || ALL.iter().map(|(name, _)| *name).collect::<Vec<_>>().join(", ");
    if found.is_empty() { Err(format!("the workloads are {}", names())) } else { Ok(found) }
}
