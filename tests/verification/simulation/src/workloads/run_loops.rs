//! Services that call `run` of shards or of an election, with functions that return, fail, overrun and hang. A run ends by a leave, a
//! close or its cancellation. `functions.rs`, `holders.rs` and `tenures.rs` check each start; this file checks what follows each
//! end.

use std::collections::{BTreeMap, BTreeSet};
use std::pin::pin;
use std::sync::Arc;

use futures_util::FutureExt;
use futures_util::future::{BoxFuture, join};
use parking_lot::Mutex;
use tokio::time::timeout;
use zkcoord::{ErrorCode, Guard, Loss};
use zkcoord_memory_server::ensemble::Millis;
use zkcoord_world::{self as world, Host, sleep};

use super::functions::{Functions, Piece};
use super::groups::LATE_JOINS;
use super::guarded_writes::GuardedWrites;
use super::holders::{Claim, Holders};
use super::shards::{SHARDS, is_even};
use super::span::millis;
use super::tenures::Tenures;
use super::{Workload, crash_loop, stops};
use crate::caller::{Caller, Patience};
use crate::plan::Plan;
use crate::random::{chance, one_of, up_to};
use crate::stored::Period;

const PATH: &str = "/service";
const MIN_BACKOFF: Millis = 1000;
const MAX_BACKOFF: Millis = 30_000;

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Recipe {
    Shards,
    Election,
}

pub struct RunLoops {
    recipe: Recipe,
    /// The number of shards for runs that begin in the first half of the plan, and for later ones.
    counts: [u32; 2],
    /// Errors go to `on_error`.
    retries: bool,
    /// The function of shard 0 always fails.
    has_bad_shard: bool,
    /// The chance that a function ends while it has its lock.
    ends_early: f64,
    /// The longest time before a run is ended, and for which a function goes on after a loss.
    longest_stay: Millis,
    longest_end: Millis,
    services: Mutex<BTreeSet<Host>>,
    last_report: Mutex<Millis>,
    functions: Functions,
    tenures: Tenures,
    holders: Mutex<Holders>,
    writes: GuardedWrites,
}

/// The error of a function or of a run.
#[derive(Debug)]
pub enum Failure {
    /// The function with this number has failed.
    Own(u64),
    /// The same, because of an outage.
    Outage(u64, #[expect(dead_code, reason = "the core finds it in the error")] zkcoord::Error),
    Core(zkcoord::Error),
}

impl From<zkcoord::Error> for Failure {
    fn from(error: zkcoord::Error) -> Failure {
        Failure::Core(error)
    }
}

/// One call of `run`.
struct Run<'a> {
    workload: &'a RunLoops,
    caller: &'a Caller,
    count: u32,
    state: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    has_left: bool,
    /// A call with a short timeout may have gone unanswered, which looks like an outage.
    was_impatient: bool,
    unfinished: usize,
    /// The number of the function whose result or error must end the run.
    end: Option<Result<u64, u64>>,
    /// The errors that `on_error` has yet to get.
    unreported: BTreeSet<u64>,
    /// The times of each piece's failures in a row.
    failures: BTreeMap<u32, Vec<Millis>>,
}

impl RunLoops {
    pub fn new(recipe: Recipe, plan: &Plan) -> RunLoops {
        let (has_shards, retries) = (recipe == Recipe::Shards, chance(0.5));
        RunLoops {
            recipe,
            counts: if has_shards { one_of(&[[2, 2], [4, 4], [7, 7], [2, 4], [7, 3]]) } else { [1, 1] },
            retries,
            has_bad_shard: has_shards && retries && chance(0.5),
            ends_early: one_of(&[0.0, 0.1, 0.5]),
            longest_stay: plan.duration / one_of(&[2, 10]),
            longest_end: one_of(&[10, plan.grace_period(), plan.session_timeout, 3 * plan.session_timeout]),
            services: Mutex::default(),
            last_report: Mutex::default(),
            functions: Functions::default(),
            tenures: Tenures::default(),
            holders: Mutex::default(),
            writes: GuardedWrites::default(),
        }
    }

    async fn be_service(&self, caller: &Caller) {
        self.services.lock().insert(caller.host);
        while !caller.is_closing() {
            let count = self.counts[usize::from(world::now() > caller.plan.duration / 2)];
            Run { workload: self, caller, count, state: Mutex::default() }.run_and_end().await;
            if timeout(millis(100 + up_to(2000)), caller.retirement()).await.is_ok() {
                break;
            }
        }
        self.services.lock().remove(&caller.host);
    }
}

impl Workload for RunLoops {
    fn serve<'a>(&'a self, caller: &'a Caller) -> Option<BoxFuture<'a, ()>> {
        Some(self.be_service(caller).boxed())
    }

    fn step<'a>(&'a self, caller: &'a Caller) -> BoxFuture<'a, ()> {
        // The service does all the work. A step only keeps the program alive.
        sleep(caller.plan.duration / 50).boxed()
    }

    fn check_recovery(&self) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            sleep(3 * self.longest_end + MAX_BACKOFF).await;
            let services = self.services.lock();
            let shares: Vec<_> =
                services.iter().filter(|host| host.is_alive()).map(|host| self.functions.on(*host)).collect();
            let count = self.counts[1] as usize;
            if shares.is_empty() {
                // All have closed their clients.
            } else if self.has_bad_shard {
                check!(
                    BadShardStopsNoOther,
                    shares.iter().sum::<usize>() == count - 1,
                    "{shares:?} of {count}"
                );
                let reported = *self.last_report.lock();
                check!(BadShardIsRetried, world::now() < reported + MAX_BACKOFF + 1000, "last at {reported}");
            } else {
                check!(AllWorkResumes, is_even(&shares, count), "{shares:?} of {count}");
            }
        })
    }

    fn settling_time(&self) -> Millis {
        if self.recipe == Recipe::Shards { LATE_JOINS } else { 0 }
    }

    fn finish<'a>(&'a self, caller: &'a Caller) -> BoxFuture<'a, ()> {
        Box::pin(async move {
            self.writes.check(caller);
            if self.recipe == Recipe::Shards && chance(0.25) {
                crash_loop::check(caller).await;
            }
            stops::check(caller, self.recipe).await;
        })
    }
}

impl Run<'_> {
    async fn run_and_end(&self) {
        let Run { workload, caller, count, .. } = *self;
        let (shards, election) = (caller.client.shards(PATH, count), caller.client.election(PATH));
        let (work, lead) = (
            |shard, guard| self.function(shard, guard).map(|result| result.map(drop)),
            |guard| self.function(0, guard),
        );
        world::note(format_args!("runs with a count of {count}"));
        let mut run = pin!(async {
            let period = Period::begin(caller);
            let result = match (workload.recipe, workload.retries) {
                (Recipe::Shards, false) => shards.run(work).await.map(|()| None),
                (Recipe::Shards, true) => {
                    shards.run_retrying(work, |_, error| self.report(error)).await.map(|()| None)
                }
                (Recipe::Election, false) => election.run(lead).await,
                (Recipe::Election, true) => election.run_retrying(lead, |error| self.report(error)).await,
            };
            self.check_end(result, period);
        });
        let stay = fastrand::u64(..workload.longest_stay);
        let is_brief =
            count != workload.counts[1] || (chance(0.6) && world::now() + stay < caller.plan.duration);
        let closes = tokio::select! {
            biased;
            () = &mut run => return,
            () = sleep(stay), if is_brief => false,
            () = caller.retirement() => chance(0.6),
        };
        if closes {
            join(run, workload.functions.close(caller)).await;
        } else if chance(0.25) {
            world::note("cancels its run");
        } else {
            world::note("leaves");
            self.state.lock().has_left = true;
            match workload.recipe {
                Recipe::Shards => shards.leave(),
                Recipe::Election if chance(0.5) => election.leave(),
                Recipe::Election => _ = election.resign(),
            }
            run.await;
        }
    }

    fn function(&self, number: u32, guard: Guard) -> impl Future<Output = Result<u64, Failure>> {
        let state = self.state.lock();
        let is_ending = state.has_left || state.end.is_some() || self.caller.is_closing();
        check!(EndingRunStartsNothing, !is_ending, "{}: {state:?}", guard.node());
        self.work(number, Arc::new(guard))
    }

    async fn work(&self, number: u32, guard: Arc<Guard>) -> Result<u64, Failure> {
        let Run { workload, caller, .. } = *self;
        let (id, started) = (world::order(), world::now());
        world::note(format_args!("[{id}] starts under {}", guard.node()));
        workload.holders.lock().grant(caller, Claim::exclusive(caller, SHARDS[number as usize]), &guard);
        let running = workload.functions.start(caller, Piece { number, of: self.count });
        let tenure = workload.tenures.begin(caller, &guard, false);
        self.state.lock().unfinished += 1;
        self.check_backoff(number);
        if workload.has_bad_shard && number == 0 {
            return self.end(number, &guard, Err(Failure::Own(id)), false);
        }
        let time = up_to(workload.longest_stay.min(MAX_BACKOFF / 2));
        let ends_early = chance(workload.ends_early) && started + time < caller.plan.duration;
        let loss = tokio::select! {
            biased;
            loss = guard.lost() => loss.ok(),
            () = sleep(time), if ends_early => None,
        };
        if let Some(loss) = loss {
            world::note(format_args!("[{id}] is told to stop: {loss:?}"));
            running.stop();
            self.wind_down(&guard, loss, started).await;
        } else if !caller.is_closing() && chance(0.05) {
            // The close must not wait for this function.
            drop(running);
            workload.functions.close(caller).await;
        } else if chance(0.3)
            && let Some(cause) = self.write_in_outage(&guard).await
        {
            return self
                .end(number, &guard, Err(Failure::Own(id)), true)
                .map_err(|_| Failure::Outage(id, cause));
        }
        let is_lost = guard.loss().is_ok_and(|loss| loss.is_some_and(|loss| loss != Loss::Resigned));
        let is_quiet =
            caller.is_calm_since(started) && !caller.plan.has_sweeps && !self.state.lock().was_impatient;
        let result = match fastrand::u8(..3) {
            0 => Ok(id),
            1 if loss.is_some() => guard.check().map(|()| id).map_err(Failure::Core),
            _ if workload.retries || is_lost || is_quiet || workload.recipe == Recipe::Election => {
                Err(Failure::Own(id))
            }
            // `Shards::run` cannot look into an error, and may take another shard's outage for its cause.
            _ => Ok(id),
        };
        world::note(format_args!("[{id}] ends with {result:?}"));
        tenure.end();
        self.end(number, &guard, result, is_lost)
    }

    /// Returns the error of a guarded write that has failed because no server responded.
    async fn write_in_outage(&self, guard: &Guard) -> Option<zkcoord::Error> {
        let write = guard.create(format!("/checkpoint-{}", world::order()), "so far");
        let written = self.caller.call_with("checkpoint", write, Patience::Unlimited).await;
        written?.err().filter(|error| error.code() == ErrorCode::Indeterminate)
    }

    /// Stores a checkpoint, and goes on for a while.
    async fn wind_down(&self, guard: &Guard, loss: Loss, started: Millis) {
        let Run { workload, caller, .. } = *self;
        workload.holders.lock().check_loss(caller, guard, started);
        if chance(0.5) {
            let write = guard.create(format!("/checkpoint-{}", world::order()), "done");
            let written = caller.call_with("checkpoint", write, Patience::Unlimited).await;
            if caller.is_calm_since(started) {
                check!(
                    LastCheckpointIsStored,
                    matches!(written, Some(Ok(()))),
                    "after {loss:?}: {written:?}"
                );
            }
        }
        sleep(if chance(0.5) { up_to(workload.longest_end) } else { fastrand::u64(..workload.longest_end) })
            .await;
        if chance(0.3) {
            self.state.lock().was_impatient = true;
            workload.writes.write(caller, guard).await;
        }
    }

    /// The specification of what must follow the result of a function.
    fn end(
        &self,
        number: u32,
        guard: &Guard,
        result: Result<u64, Failure>,
        is_cut_off: bool,
    ) -> Result<u64, Failure> {
        let (mut state, leads) = (self.state.lock(), self.workload.recipe == Recipe::Election);
        let is_stopped = matches!(guard.loss(), Ok(Some(_))) || state.has_left || state.end.is_some();
        state.unfinished -= 1;
        let mut failures = state.failures.remove(&number).unwrap_or_default();
        match result {
            Ok(id) if leads && !is_stopped => state.end = Some(Ok(id)),
            Err(Failure::Own(_)) if is_stopped && !leads => {}
            Err(Failure::Own(id)) if self.workload.retries => {
                state.unreported.insert(id);
                failures.push(world::now());
                state.failures.insert(number, failures);
            }
            Err(Failure::Own(_)) if is_cut_off => {}
            Err(Failure::Own(id)) => state.end = Some(Err(id)),
            Ok(_) | Err(Failure::Core(_) | Failure::Outage(..)) => {}
        }
        result
    }

    fn report(&self, error: Failure) {
        *self.workload.last_report.lock() = world::now();
        let is_expected = matches!(error, Failure::Own(id) | Failure::Outage(id, _) if self.state.lock().unreported.remove(&id));
        check!(OnlyFailuresAreReported, is_expected, "{error:?}");
    }

    /// Checks the pause after failures in a row. It begins anew when a shard moves, so only those under the current plan count.
    fn check_backoff(&self, number: u32) {
        let failures = self.state.lock().failures.get(&number).cloned().unwrap_or_default();
        let is_steady = |time: &&Millis| {
            let period = Period::since(self.caller, time.saturating_sub(30 * self.caller.plan.round_trip()));
            self.caller.is_calm_since(period.from) && period.contents(PATH).len() == 1
        };
        if let streak @ 1.. = failures.iter().rev().take(6).take_while(is_steady).count() {
            let pause = world::now() - failures[failures.len() - 1];
            check!(
                RetryBacksOff,
                pause >= (MIN_BACKOFF << (streak - 1)).min(MAX_BACKOFF),
                "{pause} ms after {failures:?}"
            );
        }
    }

    fn check_end(&self, result: Result<Option<u64>, Failure>, period: Period) {
        world::note(format_args!("its run ends with {result:?}"));
        let (state, own_count) = (self.state.lock(), format!("{PATH}/workers/{}-", self.count));
        let is_right = match (&result, state.end) {
            (Ok(Some(id)), Some(Ok(expected))) | (Err(Failure::Own(id)), Some(Err(expected))) => {
                *id == expected
            }
            (Ok(None), None) => state.has_left,
            (Err(Failure::Core(error)), None) if error.code() == ErrorCode::InvalidArgument => period
                .entries(&format!("{PATH}/workers"))
                .iter()
                .any(|worker| !worker.path.starts_with(&own_count)),
            (Err(Failure::Core(error)), None) => {
                error.code() == ErrorCode::Closed && self.caller.is_closing()
            }
            _ => false,
        };
        check!(RunEndsForItsReason, is_right, "{result:?} after {state:?}");
        check!(EveryFailureIsReported, state.unreported.is_empty(), "{state:?}");
        check!(RunWaitsForItsFunctions, state.unfinished == 0, "{state:?}");
    }
}
