//! Shards: a number of pieces of work, spread evenly over the live workers.
//!
//! 1. A worker joins the group `<path>/workers`, under a new name in each session (`worker.rs`).
//! 2. The data of `<path>` is the plan, which assigns each shard to one worker. Every worker reads it, then lists the workers, and does so
//!    again after each change of either (`follow.rs`).
//! 3. If the plan is for other workers, compute the next one, which moves as few shards as possible (`plan.rs`). Write it on condition of
//!    the version that was read. The list is newer than the plan, so no plan goes back to an older list. Workers wait with the write
//!    in the order of their names, so that most often only the first one writes.
//! 4. If the plan has another count, fail if one of its workers is alive. Otherwise wait until no shard is held, and replace it.
//! 5. Acquire the mutex `<path>/locks/<shard>` of each own shard, and pass its guard to the caller. Acquire it again when it is lost
//!    or released (`claims.rs`).
//! 6. Give up each shard that the plan has taken away: leave its queue, or report the loss of its guard. The node is deleted when the
//!    guard is released, or after 3/8 of the session timeout.
//!
//! Only the mutexes keep a shard from having two owners, so a worker with an old plan does no harm. Workers never wait for each other
//! in a circle: all come to read the last plan, and step 6 waits for no other worker.

mod claims;
mod follow;
mod plan;
#[cfg(any(test, fuzzing))]
pub(crate) mod property;
mod worker;

use std::collections::BTreeMap;
use std::sync::Arc;

use futures_util::stream::{FuturesUnordered, StreamExt};

use crate::context::{Context, SharedContext};
use crate::error::{Error, Result};
use crate::locks::held::HoldState;
use crate::locks::labels::keep_error;
use crate::locks::owner::role::Role;
use crate::locks::queue::inspect::{self, Contender};
use crate::locks::{Guard, Mutex};
use crate::metrics::Kind;
use crate::op::Op;
use crate::path::ZnodePath;
use crate::runtime::ProcessBound;

use plan::MAX_COUNT;
pub(crate) use plan::{describe, is_plan};
use worker::Leaving;
pub use worker::ShardWorker;

/// The child of the path that is the group of the workers.
pub(crate) const WORKERS: &str = "workers";

/// The child of the path that has a mutex for each shard.
const LOCKS: &str = "locks";

/// Pieces of work, numbered from 0, that are spread evenly over the live workers of a path. Made by
/// [`Client::shards`](crate::Client::shards), without any request.
///
/// Each shard is a lock: it never has two owners, and its [`Guard`] has a fencing token and reports a loss in time. When a worker joins or
/// leaves, as few shards move as possible. The guard of a shard that moves is lost with [`Loss::Resigned`](crate::Loss::Resigned). The next
/// owner gets the shard when that guard has been released or dropped, and after 3/8 of the session timeout at the latest.
///
/// # Examples
/// ```no_run
/// # async fn example(client: zkcoord::Client) -> zkcoord::Result<()> {
/// let work = |shard, guard: zkcoord::Guard| async move {
///     println!("working on shard {shard} with fencing token {}", guard.token());
///     guard.lost().await.map(drop)
/// };
/// client.shards("/orders/partitions", 64).run(work).await
/// # }
/// ```
#[derive(Clone, Debug)]
pub struct Shards {
    context: SharedContext,
    path: Result<ZnodePath>,
    count: u32,
    /// The model of the mutexes of all shards. It has the options, and the error of an invalid one.
    mutex: Mutex,
    /// Tells the workers of this handle and its clones to leave.
    leaving: Arc<ProcessBound<Leaving>>,
}

impl Shards {
    pub(crate) fn new(context: SharedContext, mut path: Result<ZnodePath>, count: u32) -> Shards {
        if !(1..=MAX_COUNT).contains(&count) {
            let problem = format!("must be from 1 to {MAX_COUNT}");
            keep_error(&mut path, Err(Error::invalid_argument("count", count, problem)));
        }
        let leaving = Arc::new(ProcessBound::new(Leaving::new()));
        let mutex =
            Mutex::counted_in(context.instruments(Kind::Shard), context.clone(), path.clone(), Role::Mutex);
        Shards { context, path, count, mutex, leaving }
    }

    /// Sets the text by which [`owners`](Shards::owners) names its workers, such as an address. Otherwise as
    /// [`Mutex::identity`](crate::Mutex::identity).
    ///
    /// # Examples
    /// ```no_run
    /// # fn example(client: zkcoord::Client) {
    /// let shards = client.shards("/orders/partitions", 64).identity("10.0.0.7:8080");
    /// # }
    /// ```
    #[must_use]
    pub fn identity(mut self, identity: impl Into<String>) -> Shards {
        self.mutex = self.mutex.identity(identity);
        self
    }

    /// Sets its label in metrics, as for [`Mutex::name`](crate::Mutex::name).
    ///
    /// # Examples
    /// ```no_run
    /// # fn example(client: zkcoord::Client) {
    /// let shards = client.shards("/orders/partitions", 64).name("orders");
    /// # }
    /// ```
    #[must_use]
    pub fn name(mut self, name: impl Into<String>) -> Shards {
        self.mutex = self.mutex.name(name);
        self
    }

    /// Returns the directory of the shards, below the client's chroot.
    ///
    /// # Errors
    /// `INVALID_ARGUMENT` if the path, the count or an option is invalid, `FORKED` in a child of fork(). Every operation then fails with
    /// the same error.
    ///
    /// # Examples
    /// ```no_run
    /// # async fn example(client: zkcoord::Client) -> zkcoord::Result<()> {
    /// assert_eq!(client.shards("/orders/partitions", 64).path()?, "/orders/partitions");
    /// assert!(client.shards("/orders/partitions", 0).path().is_err());
    /// # Ok(()) }
    /// ```
    pub fn path(&self) -> Result<&str> {
        self.mutex.path()
    }

    /// Joins as a worker, and runs `work(shard, guard)` for each shard that it gets, all within this future. The work must end when its
    /// guard is lost; an error that it returns after the loss is ignored. Work that ends earlier is started again, at most once a second.
    /// The shard is kept until the work ends. Work that has dropped its guard cannot learn of a loss, and is dropped then.
    ///
    /// Returns after [`leave`](Shards::leave), when all work has ended.
    ///
    /// # Errors
    /// The first error of work whose guard is not lost, and those of [`ShardWorker::next`]. The worker leaves then, so that others take
    /// its shards, and waits for the rest of its work.
    ///
    /// # Cancel safety
    /// Dropping the future drops all work, and the worker leaves.
    ///
    /// # Examples
    /// ```no_run
    /// # use std::time::Duration;
    /// # async fn example(client: zkcoord::Client) -> zkcoord::Result<()> {
    /// let work = |shard, guard: zkcoord::Guard| async move {
    ///     loop {
    ///         guard.set_data(format!("/orders/progress/{shard}"), "...", None).await?;
    ///         tokio::time::sleep(Duration::from_millis(100)).await;
    ///     }
    /// };
    /// client.shards("/orders/partitions", 64).run(work).await
    /// # }
    /// ```
    pub async fn run<F, E>(&self, mut work: impl FnMut(u32, Guard) -> F) -> Result<(), E>
    where
        F: Future<Output = Result<(), E>>,
        E: From<Error>,
    {
        let (worker, context) = (self.worker()?, self.context.get()?);
        let (mut next, mut running, mut outcome) = (worker.next(), FuturesUnordered::new(), Ok::<(), E>(()));
        loop {
            tokio::select! {
                biased;
                Some(ended) = running.next() => if let Err(error) = ended {
                    worker.leave();
                    outcome = outcome.and(Err(error));
                },
                granted = &mut next => match granted {
                    Ok(Some((shard, guard))) => {
                        running.push(unless_lost(context, &mut work, shard, guard));
                        next = worker.next();
                    }
                    ended => {
                        running.count().await;
                        return outcome.and(ended.map(drop).map_err(E::from));
                    }
                },
            }
        }
    }

    /// Starts a worker, which joins in the background. For programs that give each shard a thread or a task of its own.
    ///
    /// # Errors
    /// Those of [`path`](Shards::path).
    ///
    /// # Examples
    /// ```no_run
    /// # fn example(client: zkcoord::Client) -> zkcoord::Result<()> {
    /// let worker = client.shards("/orders/partitions", 64).worker()?;
    /// while let Some((shard, guard)) = worker.next().wait()? {
    ///     std::thread::spawn(move || println!("shard {shard} was mine until {:?}", guard.lost().wait()));
    /// }
    /// # Ok(()) }
    /// ```
    pub fn worker(&self) -> Result<ShardWorker> {
        ShardWorker::start(self)
    }

    /// Lets all workers of this handle and its clones leave, as [`ShardWorker::leave`] does. Does not wait. If the handle has had no
    /// worker yet, its first one leaves at once.
    ///
    /// # Examples
    /// ```no_run
    /// # async fn example(client: zkcoord::Client) -> zkcoord::Result<()> {
    /// let shards = client.shards("/orders/partitions", 64);
    /// let worker = shards.worker()?;
    /// shards.leave();
    /// while worker.next().await?.is_some() {}
    /// # Ok(()) }
    /// ```
    pub fn leave(&self) {
        if let Ok(leaving) = self.leaving.get() {
            leaving.tell_all();
        }
    }

    /// Returns the owner of each shard that has one. It reads the queue of every shard, and is no snapshot.
    ///
    /// # Errors
    /// As for [`Mutex::inspect`](crate::Mutex::inspect).
    ///
    /// # Cancel safety
    /// Safe: it only reads.
    ///
    /// # Examples
    /// ```no_run
    /// # async fn example(client: zkcoord::Client) -> zkcoord::Result<()> {
    /// for (shard, owner) in client.shards("/orders/partitions", 64).owners().await? {
    ///     println!("shard {shard} is with {}", owner.identity);
    /// }
    /// # Ok(()) }
    /// ```
    pub fn owners(&self) -> Op<BTreeMap<u32, Contender>> {
        Op::attempt(|| {
            self.path()?;
            let (context, locks) = (self.context.get()?.clone(), self.path.clone()?.join(LOCKS));
            Ok(Op::new(&context.runtime().clone(), |deadline| async move {
                let listing = inspect::inspect_queues(&context, &locks, deadline.retry());
                let queues = context.bounded(deadline).answer(listing).await?;
                let owners = queues.into_iter().filter_map(|(name, queue)| {
                    Some((name.parse().ok()?, queue.contenders.into_iter().find(|one| one.is_holder)?))
                });
                Ok(owners.collect())
            }))
        })
    }
}

/// Starts the work of a shard, and ignores its error if the guard is lost.
fn unless_lost<W, F, E>(
    context: &Arc<Context>,
    work: &mut W,
    shard: u32,
    guard: Guard,
) -> impl Future<Output = Result<(), E>> + use<W, F, E>
where
    W: FnMut(u32, Guard) -> F,
    F: Future<Output = Result<(), E>>,
{
    let hold = guard.holds().first().cloned();
    // The future of the work need not keep its guard.
    let kept = hold.as_ref().and_then(|hold| hold.held_node().join()).inspect(|kept| kept.keep_after_loss());
    let kept = kept.map(|kept| Guard::new(context.clone(), kept));
    let started = hold.zip(kept).map(|(hold, kept)| (hold, kept, work(shard, guard)));
    async move {
        // Work whose shard is lost before its first step would not notice, if it drops its guard.
        let Some((hold, _kept, working)) = started.filter(|(_, kept, _)| kept.is_held()) else {
            return Ok(());
        };
        let is_lost_unheard = async {
            hold.held_node().ended().await;
            hold.state() == HoldState::Released
        };
        let outcome = tokio::select! {
            biased;
            outcome = working => outcome,
            true = is_lost_unheard => Ok(()),
        };
        if matches!(hold.held_node().state(), HoldState::Lost(_)) { Ok(()) } else { outcome }
    }
}
