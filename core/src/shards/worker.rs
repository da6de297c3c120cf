//! A worker: its handle, and the task that works for it in one session after another (steps 1 and 7 of the [recipe](super)).

use std::collections::BTreeSet;
use std::convert::Infallible;
use std::time::Duration;

use tokio::sync::{oneshot, watch};
use tokio::time::timeout;

use super::claims::Claims;
use super::follow::PlanFollower;
use super::{DRAINING, Shards, WORKERS};
use crate::error::Result;
use crate::groups::Membership;
use crate::locks::Guard;
use crate::op::{Op, Retry};
use crate::runtime::spawn;
use crate::session::Session;
use crate::work::{OnError, Recipe, RunLoop};

/// The time for which a worker waits for the servers when it leaves. Then the rest goes on in the background.
const LEAVE_LIMIT: Duration = Duration::from_secs(1);

/// One worker of [`Shards`]. Returned by [`Shards::worker`]. It leaves when it is dropped, and joins again by itself after its session has
/// expired.
///
/// # Examples
/// ```no_run
/// # async fn example(client: zkcoord::Client) -> zkcoord::Result<()> {
/// let worker = client.shards("/orders/partitions", 64).worker()?;
/// while let Some((shard, guard)) = worker.next().await? {
///     tokio::spawn(async move { println!("shard {shard} was mine until {:?}", guard.lost().await) });
/// }
/// # Ok(()) }
/// ```
#[must_use = "a worker that is dropped leaves"]
#[derive(Debug)]
pub struct ShardWorker(pub(super) RunLoop);

impl ShardWorker {
    /// Waits until the worker gets a shard, and returns its number and its guard. Returns `None` when the worker has left.
    ///
    /// Work on the shard until the guard is lost, and drop the guard when the work has ended. A shard whose guard is released or lost
    /// while it belongs to this worker is returned again, with a new guard, at most once a second. Keep calling this: a shard that is not
    /// taken stays with the worker all the same.
    ///
    /// # Errors
    /// `TIMEOUT` if no shard comes before the deadline. After any other error the worker has left: `INVALID_ARGUMENT` if live workers have
    /// another count, `BAD_DATA` if the path holds other data, and the errors of [`Mutex::acquire`](crate::Mutex::acquire).
    ///
    /// # Cancel safety
    /// Safe: a shard that a cancelled call did not deliver is returned again.
    ///
    /// # Examples
    /// ```no_run
    /// # async fn example(worker: zkcoord::ShardWorker) -> zkcoord::Result<()> {
    /// if let Some((shard, guard)) = worker.next().await? {
    ///     println!("working on shard {shard} with fencing token {}", guard.token());
    /// }
    /// # Ok(()) }
    /// ```
    pub fn next(&self) -> Op<Option<(u32, Guard)>> {
        self.0.next_as(|(work, guard)| (work.shard().unwrap_or(0), guard))
    }

    /// Lets the worker leave, in the background: its guards are lost with [`Loss::Resigned`](crate::Loss::Resigned), and other workers get
    /// its shards. Then [`next`](ShardWorker::next) returns `None`. May be called again.
    ///
    /// # Examples
    /// ```no_run
    /// # async fn example(worker: zkcoord::ShardWorker) -> zkcoord::Result<()> {
    /// worker.leave();
    /// while worker.next().await?.is_some() {}
    /// # Ok(()) }
    /// ```
    pub fn leave(&self) {
        self.0.leave();
    }
}

/// Starts the task of a worker.
pub(super) fn start(shards: &Shards, on_error: OnError) -> Result<RunLoop> {
    shards.path()?;
    Ok(shards.loops.get()?.start(shards.context.get()?, Recipe::Shards, on_error, |dispatcher| {
        let claims = Claims { shards: shards.clone(), dispatcher, in_use: watch::Sender::new(()) };
        async move {
            let mut membership = None;
            let end = claims.dispatcher.run(work(&claims, &mut membership)).await;
            if let Some(membership) = membership {
                let (left, has_left) = oneshot::channel();
                spawn(leave(claims.shards, membership, claims.in_use, left));
                let _in_time = timeout(LEAVE_LIMIT, has_left).await;
            }
            end
        }
    }))
}

/// Runs the worker, and rejoins the group in each new session. The current membership is stored in `membership`, so that the
/// caller can leave the group and wait for that after cancelling this future.
async fn work(claims: &Claims, membership: &mut Option<Membership>) -> Result<Infallible> {
    loop {
        let session = claims.shards.context.get()?.session(Retry::UntilDone).await?;
        tokio::select! {
            biased;
            () = session.gone() => {}
            failed = work_in_session(&session, claims, membership) => return failed,
        }
        *membership = None;
    }
}

async fn work_in_session(
    session: &Session,
    claims: &Claims,
    membership: &mut Option<Membership>,
) -> Result<Infallible> {
    let shards = &claims.shards;
    let path = shards.path.clone()?;
    let mut follower = PlanFollower::new(shards.context.get()?, &path, shards.count);
    *membership = Some(shards.join(WORKERS, &follower.name).await?);
    let (own, name) = (watch::Sender::new(BTreeSet::new()), follower.name.clone());
    tokio::select! {
        biased;
        failed = follower.follow(session, &own) => failed,
        failed = claims.hold_all(session, &name, own.subscribe()) => failed,
    }
}

/// Leaves the group of workers, and stays in the draining group while functions run (step 7). Drops `left` once it has left.
async fn leave(shards: Shards, membership: Membership, in_use: watch::Sender<()>, left: oneshot::Sender<()>) {
    let _draining = tokio::select! {
        biased;
        () = in_use.closed() => None,
        joined = shards.join(DRAINING, membership.name()) => joined.ok(),
    };
    let _in_time = membership.leave().timeout(LEAVE_LIMIT).await;
    drop(left);
    in_use.closed().await;
}
