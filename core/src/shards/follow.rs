//! Follows the plan and keeps it up to date: steps 2 to 4 of the [recipe](super).

use std::collections::BTreeSet;
use std::convert::Infallible;
use std::time::Duration;

use tokio::sync::watch;
use tokio::time::{sleep, timeout};

use super::plan::Plan;
use super::{DRAINING, LOCKS, WORKERS, roll_call, stalled};
use crate::context::Context;
use crate::error::{Error, Result};
use crate::locks::queue::inspect::inspect_queues;
use crate::op::Retry;
use crate::path::ZnodePath;
use crate::session::{Fault, Link, Refusal, Session, Write};

/// A worker delays its write of the plan by this much for each worker whose name sorts before its own, so that usually only the
/// first one writes. If the plan is still unchanged then, those workers may be dead, and it writes the plan itself.
const WRITE_DELAY_PER_RANK: Duration = Duration::from_millis(50);

/// The maximum delay before a worker writes the plan, as a multiple of [`WRITE_DELAY_PER_RANK`].
const MAX_DELAY_RANK: usize = 10;

/// The pause between two reads in the rare states that no watch covers.
const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// Follows and updates the plan on behalf of one worker, for the duration of one session.
pub(super) struct PlanFollower<'a> {
    context: &'a Context,
    path: &'a ZnodePath,
    count: u32,
    /// The worker's name in the group: the shard count and a uuid. The count keeps workers with different counts out of each
    /// other's plans. The uuid is new in each session, so a worker that rejoins gets shards only through a new write of the plan.
    /// That write conflicts with any concurrent attempt to change the count (step 4).
    pub(super) name: String,
    /// `true` once this worker has rewritten its node to show that it is alive (`roll_call.rs`). It must do so at least once,
    /// because a worker that never has is always assumed to be alive.
    has_answered: bool,
    has_logged_wait: bool,
}

/// The reason why a round has ended early.
enum Failure {
    Fault(Fault),
    Fatal(Error),
}

impl From<Fault> for Failure {
    fn from(fault: Fault) -> Failure {
        Failure::Fault(fault)
    }
}

impl From<Error> for Failure {
    fn from(error: Error) -> Failure {
        Failure::Fatal(error)
    }
}

impl<'a> PlanFollower<'a> {
    pub(super) fn new(context: &'a Context, path: &'a ZnodePath, count: u32) -> PlanFollower<'a> {
        let name = format!("{count}-{}", context.uuids().next().simple());
        PlanFollower { context, path, count, name, has_answered: false, has_logged_wait: false }
    }

    /// Sends the worker's shards to `own` after each change. Returns only with an error. Once the session has ended, the future
    /// stays pending until it is dropped.
    pub(super) async fn follow(
        &mut self,
        session: &Session,
        own: &watch::Sender<BTreeSet<u32>>,
    ) -> Result<Infallible> {
        loop {
            let Ok(link) = session.caught_up_link().await else { return std::future::pending().await };
            match self.round(&link, own).await {
                Ok(()) | Err(Failure::Fault(Fault::Refused(Refusal::BadVersion))) => {}
                Err(Failure::Fault(Fault::Unknown | Fault::Gone)) => session.wait_reconnect(&link).await,
                // Another program has deleted the shards' nodes. Wait for this worker's membership to recreate them.
                Err(Failure::Fault(Fault::Refused(Refusal::NoNode))) => sleep(POLL_INTERVAL).await,
                Err(Failure::Fault(fault)) => {
                    return Err(fault.into_error(&format!("following the shards of {}", self.path.as_str())));
                }
                Err(Failure::Fatal(error)) => return Err(error),
            }
        }
    }

    /// Reads the plan and the workers, and rebalances the plan if needed (steps 2 to 4). Returns when either may have changed.
    async fn round(&mut self, link: &Link, own: &watch::Sender<BTreeSet<u32>>) -> Result<(), Failure> {
        let path = self.path.as_str();
        let (entry, mut plan_changed) = link.watch_entry(path).await?;
        // List the workers here, after reading the plan, instead of using a `GroupWatch`. Its list could be older than the plan,
        // and a new plan must never be based on an older list.
        let (members, mut workers_changed) = link.watch_children(&self.path.child(WORKERS)).await?;
        let plan = match Plan::decode(path, &entry.data)? {
            Some(plan) if plan.count == self.count => plan,
            Some(other) if !self.may_replace(link, &other, &members).await? => {
                if !std::mem::replace(&mut self.has_logged_wait, true) {
                    tracing::info!(path, "waiting for the functions of workers with the old count to end");
                }
                own.send_replace(BTreeSet::new());
                sleep(POLL_INTERVAL).await;
                return Ok(());
            }
            _ => Plan::empty(self.count),
        };
        let assigned = plan.workers.get(&self.name).into_iter().flatten().copied();
        own.send_replace(assigned.chain(stalled::shards(&plan, &members)).collect());
        let workers: BTreeSet<_> =
            members.into_iter().filter(|name| self.is_compatible_worker(name)).collect();
        let rank = workers.iter().position(|name| *name == self.name);
        if let Some(rank) = rank
            && let Some(next) = self.next_plan(link, &plan, &workers).await?
        {
            if rank > 0
                && timeout(WRITE_DELAY_PER_RANK * rank.min(MAX_DELAY_RANK) as u32, plan_changed.wait())
                    .await
                    .is_ok()
            {
                return Ok(());
            }
            let data = next.encode();
            let write = Write::Set { path, data: &data, version: Some(entry.version) };
            link.multi(&[write]).await.map_err(|failed| failed.fault)?;
        }
        tokio::select! {
            biased;
            _ = plan_changed.wait() => {}
            _ = workers_changed.wait() => {}
        }
        Ok(())
    }

    /// Computes the rebalanced plan (step 3). Returns `None` if the current plan needs no change.
    async fn next_plan(
        &mut self,
        link: &Link,
        plan: &Plan,
        workers: &BTreeSet<String>,
    ) -> Result<Option<Plan>, Fault> {
        if self.has_answered && plan.next(workers) == *plan {
            return Ok(None);
        }
        let silent = roll_call::silent_workers(link, &self.path.join(WORKERS), workers, &self.name).await?;
        self.has_answered = true;
        Ok(Some(plan.next_with_silent(workers, &silent)).filter(|next| next != plan))
    }

    /// Returns whether a member of the group is a worker with the same count.
    fn is_compatible_worker(&self, name: &str) -> bool {
        let uuid = name.strip_prefix(&format!("{}-", self.count));
        uuid.is_some_and(|uuid| uuid.bytes().all(|byte| byte.is_ascii_hexdigit()))
    }

    /// Returns whether a plan with another count may be replaced (step 4). Its workers may have left but still be working.
    async fn may_replace(&self, link: &Link, other: &Plan, members: &[String]) -> Result<bool, Failure> {
        if members.iter().any(|name| other.workers.contains_key(name)) {
            let (path, count) = (self.path.as_str(), other.count);
            let problem = format!(
                "the live workers of {path} have {count} shards; give that count, or stop them all first"
            );
            return Err(Error::invalid_argument("count", self.count, problem).into());
        }
        let draining = match link.children(&self.path.child(DRAINING)).await {
            Err(Fault::Refused(Refusal::NoNode)) => Vec::new(),
            names => names?,
        };
        if !draining.is_empty() {
            return Ok(false);
        }
        Ok(inspect_queues(self.context, &self.path.join(LOCKS), Retry::UntilDone).await?.is_empty())
    }
}
