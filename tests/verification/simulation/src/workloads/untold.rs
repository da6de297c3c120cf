//! Holders that never look at their guard, or only between long steps. A health check may look at it all the time.
//!
//! 1. While such a holder's session lives and it has not seen a loss, it keeps its nodes and nobody else enters. That ends only with its
//!    `max_hold`, a close, or the grace period after it has stopped a bare guard. `overruns.rs` has the holders that ignore a loss.
//! 2. Once it has released its guard, or that time is over, its nodes go promptly.
//! 3. A guard says that it is held only if nobody else has had the lock since its grant, and never after it has reported a loss. After
//!    an outage that nobody has seen, it says so again.
//! 4. A job that finishes under rule 1 on a healthy host is recorded. One that has seen the loss is not, nor is any that got `LOCK_LOST`.
//! 5. `is_leader` is never true after another client's grant. Under rule 1 on a healthy host, it is true even if the guard is lost.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::sync::atomic::{AtomicBool, Ordering};

use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use zkcoord::{
    Election, ErrorCode, Guard, OnError, OnceRun, RunLoop, Skip, SkipReason, WorkOutcome, unique_owner,
    within,
};
use zkcoord_memory_server::ensemble::{Millis, SessionId};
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
    /// The last holder of each path.
    last: Mutex<BTreeMap<String, u64>>,
    /// The jobs whose report has failed with `LOCK_LOST`.
    lost_jobs: Mutex<Vec<String>>,
}

/// A guard, and what it has said so far.
struct Watched<'a> {
    guard: &'a Guard,
    election: Option<&'a Election>,
    path: &'a str,
    key: u64,
    has_reported_loss: AtomicBool,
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
            check!(EndedHolderBlocksNobody, self.nodes_left() == 0, "{:?} since {began}", self.nodes);
        }
    }
}

impl Untold {
    pub fn new() -> Untold {
        use Recipe::*;
        let recipe = one_of(&[Mutex, Handoff, Reentrant, Write, Semaphore, Several, Election, Shard, Job]);
        Untold {
            recipe,
            working: Default::default(),
            last: Default::default(),
            lost_jobs: Default::default(),
        }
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
        let outcome = match self.recipe {
            Recipe::Handoff => caller.call_with("acquire", acquire(), patience(caller)).await,
            _ => caller.acquire("acquire", PATH, acquire(), patience(caller)).await,
        };
        let mut guard = value(outcome, &[])?;
        if matches!(self.recipe, Recipe::Handoff | Recipe::Reentrant) {
            // An earlier guard of the same node has listened, which tells this holder nothing.
            guard.on_lost(drop).ok()?;
            if self.recipe == Recipe::Handoff {
                guard.release().on_done(drop);
            }
            guard = value(caller.call_with("again", acquire(), patience(caller)).await, &[])?;
        }
        let block = chance(0.5).then_some(owner);
        if let Some(owner) = block {
            guard.start_block(owner, owner).ok()?;
        }
        self.work(caller, PATH, &guard, block, None, None).await
    }

    async fn lead(&self, caller: &Caller) -> Option<Holder> {
        // A shard has one worker, so that it moves only when that worker leaves.
        let path =
            if self.recipe == Recipe::Shard { format!("{PATH}/{}", world::order()) } else { PATH.into() };
        let election = caller.client.election(&path);
        let run_loop = match self.recipe {
            Recipe::Shard => caller.client.shards(&path, 1).run_loop(OnError::Retry).ok()?,
            _ => election.run_loop(OnError::Retry).ok()?,
        };
        let (work, guard) = value(caller.call_with("next", run_loop.next(), patience(caller)).await, &[])??;
        // A `ShardWorker` hands out the guard alone.
        let owner = unique_owner();
        let work = (chance(0.7) && work.start(owner)).then_some(work);
        let election = (self.recipe == Recipe::Election).then_some(&election);
        let holder = self
            .work(caller, &path, &guard, work.is_some().then_some(owner), Some(&run_loop), election)
            .await;
        work.map(|work| work.complete(WorkOutcome::Returned));
        holder
    }

    async fn job(&self, caller: &Caller) -> Option<Holder> {
        let path = format!("{PATH}/{}", world::order());
        let Ok(run) = caller.client.once(&path).key("ship").begin().await.ok()? else { return None };
        let owner = unique_owner();
        run.start(owner, true).ok()?;
        let holder = self.work(caller, &path, run.guard(), Some(owner), None, None).await;
        self.record(caller, path, &run, holder.as_ref()).await;
        holder
    }

    /// Looks at a guard in one of the possible ways, and checks rule 3. Returns whether it is held.
    fn look(&self, watched: &Watched) -> bool {
        let guard = watched.guard;
        let is_held = match fastrand::u8(..3) {
            0 => guard.is_held(),
            1 => guard.lease_remaining().is_ok_and(|remaining| !remaining.is_zero()),
            _ => guard.loss().is_ok_and(|loss| loss.is_none()),
        };
        if watched.has_reported_loss.fetch_or(!is_held, Ordering::Relaxed) {
            check!(LossIsFinal, !is_held, "{}", guard.node());
        }
        if is_held {
            check!(
                HeldLockHadNoOtherHolder,
                self.last.lock()[watched.path] == watched.key,
                "{}",
                guard.node()
            );
        }
        is_held
    }

    async fn check_health(&self, watched: &Watched<'_>, interval: Millis) -> Infallible {
        loop {
            world::sleep(interval).await;
            self.look(watched);
            self.check_latch(watched);
        }
    }

    /// Checks rule 5.
    fn check_latch(&self, &Watched { guard, election, path, key, .. }: &Watched) {
        let Some(leads) = election.map(Election::is_leader) else { return };
        if leads {
            check!(LeaderHadNoSuccessor, self.last.lock()[path] == key, "{}", guard.node());
        }
        if let Some(holder) = self.working.lock().get(&key)
            && holder.limit == Millis::MAX
            && holder.is_protected()
            && holder.caller.is_calm_since(world::now())
        {
            check!(LatchLeadsAgain, leads, "{}", guard.node());
        }
    }

    /// Works under a guard, in a block with this owner if there is one. Returns `None` if it has seen a loss.
    async fn work(
        &self,
        caller: &Caller,
        path: &str,
        guard: &Guard,
        block: Option<u64>,
        run_loop: Option<&RunLoop>,
        election: Option<&Election>,
    ) -> Option<Holder> {
        within(block, || guard.check()).ok()?;
        let watched =
            Watched { guard, election, path, key: world::order(), has_reported_loss: AtomicBool::new(false) };
        self.last.lock().insert(path.into(), watched.key);
        let interval = caller.plan.session_timeout / fastrand::u64(1..8);
        tokio::select! {
            biased;
            holder = self.take_steps(caller, &watched, block, run_loop) => holder,
            never = self.check_health(&watched, interval), if chance(0.3) => match never {},
        }
    }

    async fn take_steps(
        &self,
        caller: &Caller,
        watched: &Watched<'_>,
        block: Option<u64>,
        run_loop: Option<&RunLoop>,
    ) -> Option<Holder> {
        let (&Watched { guard, path, key, .. }, plan, looks) = (watched, &caller.plan, chance(0.5));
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
            let must_be_held = holder.is_protected()
                && caller.is_calm_since(world::now())
                && !watched.has_reported_loss.load(Ordering::Relaxed);
            let is_held = !looks || within(block, || self.look(watched));
            if looks && must_be_held {
                check!(UnseenLapseLosesNothing, is_held, "{}", guard.node());
            }
            if !is_held {
                self.working.lock().remove(&key);
                self.look(watched);
                return None;
            }
        }
        if chance(0.3) {
            let (time, latest) = match run_loop.filter(|_| block.is_none() && chance(0.7)) {
                Some(run_loop) => {
                    run_loop.leave();
                    // An outage shortens a grace period to the default.
                    (plan.grace_period().min(plan.session_timeout * 3 / 8), plan.grace_period())
                }
                None => guard.max_hold(millis(1000)).map(|()| (1000, 1000 + wind_down)).ok()?,
            };
            holder.limit = world::now() + time;
            self.working.lock().entry(key).and_modify(|working| working.limit = holder.limit);
            holder.check_gone_after(latest).await;
        }
        self.working.lock().remove(&key).filter(|_| !watched.has_reported_loss.load(Ordering::Relaxed))
    }

    /// Checks rule 4.
    async fn record(&self, caller: &Caller, path: String, run: &OnceRun, untold: Option<&Holder>) {
        let (began, outcome) = (world::now(), run.succeed().await.map_err(|error| error.code()));
        match untold {
            Some(holder) if holder.is_protected() && caller.is_calm_since(began) => {
                check!(UntoldJobIsRecorded, outcome.is_ok(), "{path}: {outcome:?}");
            }
            None if !caller.is_closing() => {
                check!(ToldJobDoesNotCount, outcome == Err(ErrorCode::LockLost), "{outcome:?}");
            }
            _ => {}
        }
        if outcome == Err(ErrorCode::LockLost) {
            self.lost_jobs.lock().push(path);
        }
    }
}

/// Holds are long, so a whole queue could not be served by the end of the run.
fn patience(caller: &Caller) -> Patience {
    Patience::Timeout(2 * caller.plan.session_timeout)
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

    fn finish<'a>(&'a self, caller: &'a Caller) -> BoxFuture<'a, ()> {
        Box::pin(async move {
            let paths = std::mem::take(&mut *self.lost_jobs.lock());
            for path in paths {
                let turn = caller.expect("begin", caller.client.once(&path).key("ship").begin()).await;
                check!(
                    LostJobIsNotRecorded,
                    !matches!(turn, Err(Skip { why: SkipReason::Done, .. })),
                    "{path}"
                );
            }
            // Shorter sessions leave no time for the servers' election.
            if self.recipe == Recipe::Election && caller.plan.session_timeout >= 10_000 {
                super::latch::stage(caller).await;
            }
        })
    }
}
