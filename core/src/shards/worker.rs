//! A worker: its handle, and the task that works for it in one session after another (step 1 of the [recipe](super)).

use std::collections::BTreeSet;
use std::convert::Infallible;
use std::fmt;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use tokio::sync::{Notify, mpsc, watch};

use super::claims::{self, Grants};
use super::follow::Follower;
use super::{LOCKS, Shards, WORKERS};
use crate::error::{Error, ErrorCode, Result};
use crate::groups::{Group, Membership};
use crate::locks::Guard;
use crate::op::{Op, Retry};
use crate::runtime::{ProcessBound, Runtime, guarded};
use crate::session::Session;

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
pub struct ShardWorker {
    runtime: Runtime,
    state: ProcessBound<Arc<State>>,
}

/// The state that a worker shares with its task.
struct State {
    leaving: Notify,
    /// Closed when the task has ended.
    grants: tokio::sync::Mutex<mpsc::UnboundedReceiver<(u32, Guard)>>,
    /// Set before the task ends, unless it panics.
    end: OnceLock<Result<()>>,
}

/// Tells all workers of a handle to leave.
#[derive(Debug)]
pub(super) struct Leaving {
    sender: watch::Sender<()>,
    /// The first worker also hears what was told before its start, as by a signal handler or by the thread that starts it.
    first: parking_lot::Mutex<Option<watch::Receiver<()>>>,
}

impl Leaving {
    pub(super) fn new() -> Leaving {
        let (sender, first) = watch::channel(());
        Leaving { sender, first: Some(first).into() }
    }

    pub(super) fn tell_all(&self) {
        self.sender.send_replace(());
    }

    fn subscribe(&self) -> watch::Receiver<()> {
        self.first.lock().take().unwrap_or_else(|| self.sender.subscribe())
    }
}

impl ShardWorker {
    pub(super) fn start(shards: &Shards) -> Result<ShardWorker> {
        shards.path()?;
        let (runtime, mut all_leave) =
            (shards.context.get()?.runtime().clone(), shards.leaving.get()?.subscribe());
        let (grants, receiver) = mpsc::unbounded_channel();
        let state = Arc::new(State { leaving: Notify::new(), grants: receiver.into(), end: OnceLock::new() });
        let (shards, shared) = (shards.clone(), state.clone());
        let task = async move {
            let mut membership = None;
            let end = tokio::select! {
                biased;
                () = shared.leaving.notified() => Ok(()),
                _ = all_leave.changed() => Ok(()),
                Err(error) = work(&shards, &mut membership, &grants) => Err(error),
            };
            // Shards that the caller has not taken need not wait for any work. A caller that is waiting drops them itself.
            if let Ok(mut untaken) = shared.grants.try_lock() {
                while untaken.try_recv().is_ok() {}
            }
            if let Some(membership) = membership {
                let _in_time = membership.leave().timeout(LEAVE_LIMIT).await;
            }
            drop(shared.end.set(end));
        };
        // A panic drops the membership, the claims and the channel, which tells everybody.
        runtime.spawn(guarded(Box::pin(task), Box::new(|| ())));
        Ok(ShardWorker { runtime, state: ProcessBound::new(state) })
    }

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
        Op::attempt(|| {
            let state = self.state.get()?.clone();
            Ok(Op::new(&self.runtime, |deadline| async move {
                let timed_out = || Error::new(ErrorCode::Timeout, "timed out waiting for another shard");
                deadline
                    .once_within(Duration::ZERO)
                    .run(state.next())
                    .await
                    .unwrap_or_else(|| Err(timed_out()))
            }))
        })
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
        if let Ok(state) = self.state.get() {
            state.leaving.notify_one();
        }
    }
}

impl Drop for ShardWorker {
    fn drop(&mut self) {
        self.leave();
    }
}

impl fmt::Debug for ShardWorker {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ShardWorker").finish_non_exhaustive()
    }
}

impl State {
    async fn next(&self) -> Result<Option<(u32, Guard)>> {
        let mut grants = self.grants.lock().await;
        while let Some((shard, guard)) = grants.recv().await {
            if guard.is_held() {
                return Ok(Some((shard, guard)));
            }
        }
        let panicked = || Err(Error::internal("the task of a worker panicked"));
        self.end.get().cloned().unwrap_or_else(panicked).map(|()| None)
    }
}

/// Works in one session after another. The caller keeps the membership, to wait for its end.
async fn work(shards: &Shards, membership: &mut Option<Membership>, grants: &Grants) -> Result<Infallible> {
    loop {
        let session = shards.context.get()?.session(Retry::UntilDone).await?;
        tokio::select! {
            biased;
            () = session.gone() => {}
            failed = work_in(&session, shards, membership, grants) => return failed,
        }
        *membership = None;
    }
}

async fn work_in(
    session: &Session,
    shards: &Shards,
    membership: &mut Option<Membership>,
    grants: &Grants,
) -> Result<Infallible> {
    let (context, path) = (shards.context.get()?, shards.path.clone()?);
    let follower = Follower::new(context, &path, shards.count);
    let group = Group::new(shards.context.clone(), Ok(path.join(WORKERS)));
    *membership = Some(group.join(&follower.name, &*shards.mutex.labels().identity(context)).await?);
    let mutex_of = |shard: u32| shards.mutex.at(path.join(&format!("{LOCKS}/{shard}")));
    let own = watch::Sender::new(BTreeSet::new());
    tokio::select! {
        biased;
        failed = follower.follow(session, &own) => failed,
        failed = claims::hold_all(own.subscribe(), mutex_of, grants) => failed,
    }
}
