//! Holders that never look at their guard, or only between long steps.
//!
//! 1. While such a holder's session lives and it has not seen a loss, it keeps its nodes and nobody else enters. That ends only with its
//!    `max_hold`, a close, or the grace period after it has asked to stop.
//! 2. Once it has seen the loss or released its guard, or that time is over, its nodes go promptly.
//! 3. A job that finishes under rule 1 is recorded. One that has seen the loss is not.

use std::collections::BTreeMap;

use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use zkcoord::{ErrorCode, Guard, OnError, OnceRun, RunLoop, Turn, WorkOutcome, unique_owner};
use zkcoord_ensemble::{Millis, SessionId};
use zkcoord_world as world;

use super::Workload;
use super::groups::LATE_JOINS;
use super::span::{millis, value};
use crate::caller::{Caller, Patience};
use crate::random::{chance, one_of};
use crate::stored::Period;

const PATH: &str = "/untold";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Recipe {
    Mutex,
    Handoff,
    Reentrant,
    Write,
    Semaphore,
    Several,
    Election,
    Shard,
    Job,
}

pub struct Untold {
    recipe: Recipe,
    /// The holders that are working and have not seen a loss.
    working: Mutex<BTreeMap<u64, Holder>>,
}

#[derive(Clone)]
struct Holder {
    caller: Caller,
    path: String,
    nodes: Vec<String>,
    session: SessionId,
    /// The end of its `max_hold` or grace period.
    limit: Millis,
}

impl Holder {
    fn is_protected(&self) -> bool {
        // A host's clock may be fast.
        world::now() + 100 < self.limit
            && !self.caller.is_closing()
            && world::observe(|ensemble| ensemble.tree().has_session(self.session))
    }

    fn nodes_left(&self) -> usize {
        let nodes = self.nodes.iter().flat_map(|node| Period::begin(&self.caller).nodes(node));
        nodes.filter(|node| node.deleted.is_none()).count()
    }

    /// Checks rule 2.
    async fn check_gone_after(&self, time: Millis) {
        let (began, caller) = (world::now(), &self.caller);
        world::sleep(time + 100 + 10 * caller.plan.round_trip()).await;
        if caller.is_calm_since(began)
            && !caller.is_closing()
            && caller.client.session_id().is_ok_and(|id| id == self.session)
        {
            check!(ToldHolderBlocksNobody, self.nodes_left() == 0, "{:?} since {began}", self.nodes);
        }
    }
}

impl Untold {
    pub fn new() -> Untold {
        use Recipe::*;
        let recipe = one_of(&[Mutex, Handoff, Reentrant, Write, Semaphore, Several, Election, Shard, Job]);
        Untold { recipe, working: Default::default() }
    }

    async fn lock(&self, caller: &Caller) -> Option<Holder> {
        let (client, owner) = (&caller.client, unique_owner());
        let acquire = || match self.recipe {
            Recipe::Handoff => client.mutex(PATH).handoff(3).linger(millis(50)).acquire(),
            Recipe::Reentrant => client.reentrant_mutex(PATH).owned_by(owner).acquire(),
            Recipe::Write => client.rw_lock(PATH).write().acquire(),
            Recipe::Semaphore => client.semaphore(PATH, 3).acquire(2),
            Recipe::Several => client.multi_mutex([PATH, "/other"]).acquire(),
            _ => client.mutex(PATH).acquire(),
        };
        let mut guard = value(caller.call_with("acquire", acquire(), patience(caller)).await, &[])?;
        if matches!(self.recipe, Recipe::Handoff | Recipe::Reentrant) {
            // An earlier guard of the same node has listened, which tells this holder nothing.
            guard.on_lost(drop).ok()?;
            if self.recipe == Recipe::Handoff {
                guard.release().on_done(drop);
            }
            guard = value(caller.call_with("again", acquire(), patience(caller)).await, &[])?;
        }
        self.work(caller, PATH, &guard, None).await
    }

    async fn lead(&self, caller: &Caller) -> Option<Holder> {
        // A shard has one worker, so that it moves only when that worker leaves.
        let path =
            if self.recipe == Recipe::Shard { format!("{PATH}/{}", world::order()) } else { PATH.into() };
        let run_loop = match self.recipe {
            Recipe::Shard => caller.client.shards(&path, 1).run_loop(OnError::Retry).ok()?,
            _ => caller.client.election(&path).run_loop(OnError::Retry).ok()?,
        };
        let (work, guard) = value(caller.call_with("next", run_loop.next(), patience(caller)).await, &[])??;
        // A `ShardWorker` hands out the guard alone.
        let work = (chance(0.7) && work.start(unique_owner())).then_some(work);
        let holder = self.work(caller, &path, &guard, Some(&run_loop)).await;
        work.map(|work| work.complete(WorkOutcome::Returned));
        holder
    }

    async fn job(&self, caller: &Caller) -> Option<Holder> {
        let path = format!("{PATH}/{}", world::order());
        let Turn::Run(run) = caller.client.once(&path).key("ship").begin().await.ok()? else { return None };
        run.start(unique_owner(), true).ok()?;
        let holder = self.work(caller, &path, run.guard(), None).await;
        record(caller, &run, holder.as_ref()).await;
        holder
    }

    /// Works under a guard. Returns `None` if it has seen a loss.
    async fn work(
        &self,
        caller: &Caller,
        path: &str,
        guard: &Guard,
        run_loop: Option<&RunLoop>,
    ) -> Option<Holder> {
        guard.check().ok()?;
        let (plan, key, looks) = (&caller.plan, world::order(), chance(0.5));
        let session = Period::begin(caller).nodes(guard.node()).first()?.owner;
        let nodes = guard.tokens().ok()?.into_iter().map(|(node, _)| node).collect();
        let mut holder =
            Holder { caller: caller.clone(), path: path.into(), nodes, session, limit: Millis::MAX };
        for other in self.working.lock().values().filter(|other| other.path == path) {
            check!(
                NobodyJoinsAnUntoldHolder,
                !other.is_protected(),
                "{} beside {:?}",
                guard.node(),
                other.nodes
            );
        }
        // The next owner of a shard waits for its function after any loss.
        let wind_down = if self.recipe == Recipe::Shard { plan.session_timeout * 3 / 8 } else { 0 };
        self.working.lock().insert(key, holder.clone());
        for _ in 0..fastrand::u8(1..3) {
            world::sleep(fastrand::u64(..2 * plan.session_timeout)).await;
            if holder.is_protected() {
                check!(
                    UntoldHolderKeepsItsNodes,
                    holder.nodes_left() == holder.nodes.len(),
                    "{}",
                    guard.node()
                );
            }
            if looks && !guard.is_held() {
                self.working.lock().remove(&key);
                holder.check_gone_after(wind_down).await;
                return None;
            }
        }
        if chance(0.3) {
            let (time, latest) = match run_loop.filter(|_| chance(0.7)) {
                Some(run_loop) => {
                    run_loop.leave();
                    // An outage shortens a grace period to the default.
                    (plan.grace_period().min(plan.session_timeout * 3 / 8), plan.grace_period())
                }
                None => guard.max_hold(millis(1000)).map(|()| (1000, 1000 + wind_down)).ok()?,
            };
            holder.limit = world::now() + time;
            self.working.lock().insert(key, holder.clone());
            holder.check_gone_after(latest).await;
        }
        self.working.lock().remove(&key)
    }
}

/// Holds are long, so a whole queue could not be served by the end of the run.
fn patience(caller: &Caller) -> Patience {
    Patience::Timeout(2 * caller.plan.session_timeout)
}

/// Checks rule 3.
async fn record(caller: &Caller, run: &OnceRun, untold: Option<&Holder>) {
    let (began, outcome) = (world::now(), run.succeed().await.map_err(|error| error.code()));
    let has_timed_out = world::now() + 100 >= began + caller.plan.session_timeout;
    match untold {
        Some(holder) if holder.is_protected() && !has_timed_out => {
            check!(UntoldJobIsRecorded, outcome.is_ok(), "{}: {outcome:?}", holder.path);
        }
        None if !caller.is_closing() => {
            check!(ToldJobDoesNotCount, outcome == Err(ErrorCode::LockLost), "{outcome:?}");
        }
        _ => {}
    }
}

impl Workload for Untold {
    fn step<'a>(&'a self, caller: &'a Caller) -> BoxFuture<'a, ()> {
        async move {
            let released = match self.recipe {
                Recipe::Election | Recipe::Shard => self.lead(caller).await,
                Recipe::Job => self.job(caller).await,
                _ => self.lock(caller).await,
            };
            // Another task may have taken the node over.
            if let Some(holder) = released.filter(|_| self.recipe != Recipe::Handoff) {
                holder.check_gone_after(0).await;
            }
        }
        .boxed()
    }

    /// A worker whose join had no response watches for its late node.
    fn settling_time(&self) -> Millis {
        LATE_JOINS
    }

    fn finish<'a>(&'a self, _: &'a Caller) -> BoxFuture<'a, ()> {
        Box::pin(async {})
    }
}
