//! Code that goes on, whatever it is told: at a resign, a leave, a rebalance, a close or an outage. Other code checks its guard or
//! listens to it meanwhile. `tenures.rs` checks how long the nodes stay. Furthermore:
//!
//! 1. A session that outlasts its closed client keeps only the nodes of running code, and ends after the last.
//! 2. A bare mutex that was lost in a lapse yields to its own requester. One with a block does not. A reentrant one stays if its
//!    requester gives up before the lapse ends, because that may be a nested call whose caller still needs the lock.
//! 3. A release fails with `LOCK_LOST` only if the lock was lost before it or no server answers, and always if nothing else has reported a
//!    certain loss.

use std::convert::Infallible;

use futures_util::FutureExt;
use futures_util::future::{BoxFuture, join, join_all};
use zkcoord::{ErrorCode, Guard, Loss, OnError, Op, RunLoop, WorkOutcome, unique_owner, within};
use zkcoord_memory_server::ensemble::{Millis, SessionId};
use zkcoord_world::{self as world, sleep};

use super::Workload;
use super::groups::LATE_JOINS;
use super::span::{millis, value};
use super::tenures::{Tenure, Tenures, check_passed_on, existing, has_session, nodes_of, soon};
use crate::caller::{Caller, Patience};
use crate::faults::{self, Kind};
use crate::plan::Plan;
use crate::program;
use crate::random::{chance, one_of, up_to};
use crate::stored::Period;

const PATHS: [&str; 2] = ["/overruns/a", "/overruns/b"];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Recipe {
    Mutex,
    Handoff,
    Reentrant,
    Write,
    Semaphore,
    Several,
    Campaign,
    Leader,
    Shards,
    Job,
    ServedJob,
}

pub struct Overruns {
    recipe: Recipe,
    /// The chance that a step has a client of its own, and closes it.
    closes: f64,
    /// The chance that a step cuts its host off for about a session timeout.
    outages: f64,
    tenures: Tenures,
}

/// What has happened during a tenure.
struct Events {
    /// Something has checked the guard or listened to it.
    was_watched: bool,
    has_max_hold: bool,
}

impl Overruns {
    pub fn new(plan: &Plan) -> Overruns {
        use Recipe::*;
        let locks = [Mutex, Mutex, Handoff, Reentrant, Write, Semaphore, Several, Campaign];
        Overruns {
            recipe: if chance(0.5) { one_of(&locks) } else { one_of(&[Leader, Shards, Job, ServedJob]) },
            closes: one_of(&[0.0, 0.3, 1.0]),
            outages: if plan.faults.is_empty() { 0.0 } else { one_of(&[0.0, 0.1, 0.3]) },
            tenures: Tenures::default(),
        }
    }

    async fn work(&self, caller: &Caller) {
        match self.recipe {
            Recipe::Leader | Recipe::Shards | Recipe::ServedJob => self.take_work(caller).await,
            Recipe::Job => self.job(caller).await,
            _ => self.lock(caller).await,
        };
    }

    /// Works on a new client, and closes it at a random time.
    async fn work_and_close(&self, caller: &Caller) {
        let caller = &program::connect(&caller.plan, self.grace()).await;
        let (client, own) = (&caller.client, format!("/own/{}", world::order()));
        let _member =
            call(caller, "join", client.group("/members").join(world::order().to_string(), "")).await;
        let _bare = call(caller, "bare guard", client.mutex(format!("{own}/bare")).acquire()).await;
        // A block that runs until all else is over.
        let last = call(caller, "last block", client.mutex(format!("{own}/last")).acquire()).await;
        let last = last.filter(|guard| chance(0.7) && guard.peek_held());
        let tenure = last.as_ref().map(|guard| {
            guard.start_block(unique_owner(), unique_owner()).expect("the client is open");
            self.tenures.begin(caller, guard, false)
        });
        let closing = async {
            sleep(fastrand::u64(..2 * caller.plan.session_timeout)).await;
            let session = client.session_id().ok().filter(|id| *id != 0);
            value(caller.call_with("close", caller.close(), Patience::Unlimited).await, &[]);
            self.perhaps_cut_off(caller).await;
            session
        };
        let (session, _) = join(closing, join_all((0..fastrand::u8(1..=3)).map(|_| self.work(caller)))).await;

        let needed = last.as_ref().map(|guard| format!("{}{}", caller.plan.root(), guard.node()));
        let others =
            || Vec::from_iter(owned_by(session).into_iter().filter(|it| Some(it) != needed.as_ref()));
        check!(ClosedClientKeepsOnlyNodesInUse, soon(caller, || others().is_empty()).await, "{:?}", others());
        tenure.into_iter().for_each(Tenure::end);
        drop(last);
        let has_ended = soon(caller, || !session.is_some_and(has_session)).await;
        check!(SessionEndsAfterItsCode, has_ended, "{session:x?}");
    }

    async fn perhaps_cut_off(&self, caller: &Caller) {
        let Caller { host, plan, .. } = caller;
        if chance(self.outages) && world::now() < plan.duration + 4 * plan.session_timeout {
            let kind = one_of(&[Kind::StallConnections, Kind::StallConnections, Kind::ResetConnections]);
            let time = fastrand::u64(plan.session_timeout / 2..plan.session_timeout * 3 / 2);
            faults::fault(kind, *host, None, plan.servers.servers, time).await;
        }
    }

    async fn lock(&self, caller: &Caller) -> Option<()> {
        let (client, path, task) = (&caller.client, one_of(&PATHS), unique_owner());
        let election = client.election(path);
        let acquire = || match self.recipe {
            Recipe::Handoff => client.mutex(path).handoff(3).asked_by(task).acquire(),
            Recipe::Reentrant => client.reentrant_mutex(path).owned_by(task).acquire(),
            Recipe::Write => client.rw_lock(path).write().acquire(),
            Recipe::Semaphore => client.semaphore(path, 3).acquire(2),
            Recipe::Several => client.multi_mutex([path, "/overruns/c"]).asked_by(task).acquire(),
            Recipe::Campaign => election.campaign(),
            _ => client.mutex(path).asked_by(task).acquire(),
        };
        let guard = call(caller, "acquire", acquire()).await.filter(Guard::peek_held)?;
        let (owner, is_bare) = (unique_owner(), chance(0.3));
        let is_block = !is_bare && chance(0.7);
        if is_block {
            guard.start_block(owner, task).ok()?;
        } else if !is_bare {
            guard.start_function(owner, chance(0.5)).ok()?;
        }
        let tenure = self.tenures.begin(caller, &guard, is_bare);
        let resign = || {
            if self.recipe == Recipe::Campaign {
                if is_bare {
                    tenure.limit(0);
                }
                election.resign();
            }
        };
        let mut events = self.overrun(caller, &guard, owner, &tenure, resign).await;

        let can_yield = matches!(self.recipe, Recipe::Mutex | Recipe::Handoff | Recipe::Reentrant);
        if can_yield && matches!(guard.peek_loss(), Ok(Some(Loss::LeaseEnded))) && chance(0.5) {
            if is_bare {
                tenure.limit(0);
            }
            let again = caller.call_with("again", acquire(), Patience::Timeout(1000)).await;
            let has_given_up = matches!(&again, Some(Err(error)) if error.is_unreachable());
            drop(value(again, &[ErrorCode::WouldDeadlock, ErrorCode::LockLost]));
            if is_bare && !(self.recipe == Recipe::Reentrant && has_given_up) {
                let has_yielded = soon(caller, || existing(caller, &nodes_of(&guard)) == 0).await;
                check!(LostBareMutexYields, has_yielded, "{}", guard.node());
            }
            events.was_watched = true;
        }
        tenure.end();
        let nodes = nodes_of(&guard);
        if chance(0.7) {
            release(caller, &guard, &events, is_bare).await;
        }
        drop(guard);
        // Another task may have taken the node over.
        if self.recipe != Recipe::Handoff {
            check_passed_on(caller, &nodes).await;
        }
        Some(())
    }

    /// Runs one function of a loop. The loops of other steps take shards away from it.
    async fn take_work(&self, caller: &Caller) -> Option<()> {
        let (client, path) = (&caller.client, PATHS[0]);
        let election = client.election(path);
        let run_loop: RunLoop = match self.recipe {
            Recipe::Shards => client.shards(path, 3).run_loop(OnError::Retry),
            Recipe::ServedJob => client.once(path).every(millis(1000)).run_loop(),
            _ => election.run_loop(OnError::Retry),
        }
        .ok()?;
        let (work, guard) = call(caller, "next", run_loop.next()).await??;
        let owner = unique_owner();
        work.start(owner).then_some(())?;
        let tenure = self.tenures.begin(caller, &guard, false);
        let stop = || match self.recipe {
            Recipe::Leader if chance(0.5) => _ = election.resign(),
            _ => run_loop.leave(),
        };
        self.overrun(caller, &guard, owner, &tenure, stop).await;
        tenure.end();
        work.complete(WorkOutcome::Returned);
        drop(run_loop);
        check_passed_on(caller, &nodes_of(&guard)).await;
        Some(())
    }

    async fn job(&self, caller: &Caller) -> Option<()> {
        let begin = caller.client.once(one_of(&PATHS)).every(millis(1000)).begin();
        let outcome = caller.call_with("begin", begin, patience(caller)).await;
        let (run, owner) = (value(outcome, &[ErrorCode::Indeterminate])?.ok()?, unique_owner());
        run.start(owner, chance(0.5)).ok()?;
        let tenure = self.tenures.begin(caller, run.guard(), false);
        self.overrun(caller, run.guard(), owner, &tenure, || ()).await;
        tenure.end();
        let nodes = nodes_of(run.guard());
        if chance(0.5) {
            drop(run.succeed().await);
        }
        drop(run);
        check_passed_on(caller, &nodes).await;
        Some(())
    }

    /// Runs the code with the id `owner`, often for longer than the grace period. `stop` is a planned stop from elsewhere.
    async fn overrun(
        &self,
        caller: &Caller,
        guard: &Guard,
        owner: u64,
        tenure: &Tenure<'_>,
        stop: impl FnOnce(),
    ) -> Events {
        let plan = &caller.plan;
        world::note(format_args!("starts under {}", guard.node()));
        let (checks, listens, has_max_hold) = (chance(0.3), chance(0.3), chance(0.1));
        if listens {
            drop(guard.on_lost(drop));
        }
        if has_max_hold {
            let time = up_to(4 * plan.session_timeout);
            tenure.limit(time);
            guard.max_hold(millis(time)).expect("no fork");
        }
        let steps = async {
            sleep(up_to(plan.session_timeout)).await;
            self.perhaps_cut_off(caller).await;
            if chance(0.5) {
                stop();
            }
            sleep(fastrand::u64(..plan.grace_period() + plan.session_timeout)).await;
        };
        let checker = one_of(&[None, Some(owner)]);
        tokio::select! {
            biased;
            () = steps => {}
            never = keep_checking(guard, checker, plan.session_timeout / 8), if checks => match never {},
        }
        world::note(format_args!("ends under {}", guard.node()));
        Events { was_watched: checks || listens, has_max_hold }
    }
}

/// Checks a guard from inside the code with the id `owner`, or else as a health check does.
async fn keep_checking(guard: &Guard, owner: Option<u64>, interval: Millis) -> Infallible {
    loop {
        sleep(interval).await;
        within(owner, || guard.is_held());
    }
}

/// Checks rule 3.
async fn release(caller: &Caller, guard: &Guard, events: &Events, is_bare: bool) {
    let (nodes, was_certain, began) = (nodes_of(guard), guard.peek_held(), world::now());
    let session = Period::since(caller, 0).nodes(guard.node())[0].owner;
    let (had_nodes, had_session) = (existing(caller, &nodes) == nodes.len(), has_session(session));
    let was_stopped = matches!(guard.peek_loss(), Ok(Some(Loss::Resigned)));
    let can_know = caller.is_calm_since(began) || caller.client.session_id().is_ok_and(|id| id != session);
    // A host's clock may be fast.
    let grace = caller.plan.grace_period() * 999 / 1000;
    let is_freed_by_close = is_bare && caller.closed.get().is_some_and(|closed| began >= closed + grace);
    let outcome = caller.call_with("release", guard.release(), Patience::Unlimited).await;
    let reports_loss = matches!(&outcome, Some(Err(error)) if error.code() == ErrorCode::LockLost);
    let is_in_doubt = !caller.is_calm_since(began)
        && matches!(&outcome, Some(Err(error)) if error.message().contains("no server has answered"));
    value(outcome, &[ErrorCode::LockLost]);
    // Without a lease, a client cannot tell whether its session has expired just before the release or during it.
    if was_certain
        || had_nodes && has_session(session) && !events.has_max_hold && !is_freed_by_close && !is_in_doubt
    {
        check!(ReleaseInventsNoLoss, !reports_loss, "{}", guard.node());
    } else if !had_session && can_know && !events.was_watched && !caller.is_closing() {
        check!(ReleaseReportsAnUnseenLoss, reports_loss || was_stopped, "{}", guard.node());
    }
}

/// Returns the ephemeral nodes of a session, with the chroot.
fn owned_by(session: Option<SessionId>) -> Vec<String> {
    world::observe(|ensemble| {
        let nodes = ensemble.tree().nodes().iter().filter(|(_, node)| Some(node.stat.owner) == session);
        nodes.map(|(path, _)| path.clone()).collect()
    })
}

/// Holds are long, so a whole queue could not be served by the end of the run.
fn patience(caller: &Caller) -> Patience {
    Patience::Timeout(2 * caller.plan.session_timeout)
}

async fn call<T: std::fmt::Debug + Send + 'static>(caller: &Caller, what: &str, op: Op<T>) -> Option<T> {
    value(caller.call_with(what, op, patience(caller)).await, &[])
}

impl Workload for Overruns {
    fn step<'a>(&'a self, caller: &'a Caller) -> BoxFuture<'a, ()> {
        if chance(self.closes) { self.work_and_close(caller).boxed() } else { self.work(caller).boxed() }
    }

    /// That of a job's `begin`.
    fn grace(&self) -> Millis {
        1750
    }

    /// A worker whose join had no response watches for its late node.
    fn settling_time(&self) -> Millis {
        LATE_JOINS
    }

    fn finish<'a>(&'a self, caller: &'a Caller) -> BoxFuture<'a, ()> {
        super::lost_guards::stage(caller).boxed()
    }
}
