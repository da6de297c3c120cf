//! Shards: a number of pieces of work, spread evenly over the live workers.
//!
//! 1. A worker joins the group `<path>/workers`, under a new name in each session (`worker.rs`).
//! 2. The data of `<path>` is the plan, which assigns each shard to one worker. Every worker reads it, then lists the workers, and does so
//!    again after each change of either (`follow.rs`).
//! 3. If the plan is uneven or for other workers, find out which workers are alive (`roll_call.rs`), and compute the next plan,
//!    which moves as few shards as possible (`plan.rs`). Write it on condition of the version that was read. The list is newer
//!    than the plan, so no plan goes back to an older list. Each worker delays its write according to its rank by name, so that
//!    usually only one writes.
//! 4. If the plan has another count, fail if one of its workers is alive. Otherwise wait until no shard is held and no worker is
//!    draining, and replace it.
//! 5. Acquire the mutex `<path>/locks/<shard>` of each own shard, and offer it to the caller. Acquire it again when it is lost
//!    or released, but only after this client's last function for that shard has ended (`claims.rs`).
//! 6. Give up each shard that the plan has taken away: leave its queue, or report the loss of its guard. The node is deleted when the
//!    guard is released, or after the grace period.
//! 7. A worker that leaves while functions still run joins the group `<path>/draining` first, and stays there until they have ended.
//! 8. A worker whose function outlasts its node, as after `max_hold`, announces that, and all others queue for that shard until the
//!    function has ended (`stalled.rs`).
//!
//! Only the mutexes keep a shard from having two owners, so a worker with an old plan does no harm. Workers never wait for each other
//! in a circle: all come to read the last plan, and step 6 waits for no other worker.

mod claims;
mod follow;
mod plan;
#[cfg(any(test, fuzzing))]
pub(crate) mod property;
mod roll_call;
mod stalled;
mod worker;

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::sync::Arc;

use crate::context::SharedContext;
use crate::error::{Error, Result};
use crate::groups::{Group, Membership};
use crate::locks::labels::keep_error;
use crate::locks::owner::role::Role;
use crate::locks::queue::inspect::{self, Contender};
use crate::locks::{Guard, Mutex};
use crate::metrics::Kind;
use crate::op::Op;
use crate::path::ZnodePath;
use crate::runtime::ProcessBound;
use crate::util::debug::debug_fields;
use crate::work::{Loops, OnError, RunLoop, future};

use plan::MAX_COUNT;
pub(crate) use plan::{describe, is_plan};
pub use worker::ShardWorker;

/// The name of the child node that holds the group of workers.
pub(crate) const WORKERS: &str = "workers";

/// The name of the child node that holds the group of workers that have left, but whose functions are still running.
pub(crate) const DRAINING: &str = "draining";

/// The name of the child node that holds one mutex for each shard.
const LOCKS: &str = "locks";

/// Pieces of work, numbered from 0, that are spread evenly over the live workers of a path. Made by
/// [`Client::shards`](crate::Client::shards), without any request.
///
/// Each shard is a lock: it never has two owners, and its [`Guard`] has a fencing token and reports a loss in time. When a worker joins or
/// leaves, as few shards move as possible. The guard of a shard that moves is lost with [`Loss::Resigned`](crate::Loss::Resigned). The next
/// owner gets the shard when the function has ended.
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
#[derive(Clone)]
pub struct Shards {
    context: SharedContext,
    path: Result<ZnodePath>,
    count: u32,
    /// The template for the shards' mutexes. It has the options, or the error of an invalid one.
    mutex: Mutex,
    loops: Arc<ProcessBound<Loops>>,
}

debug_fields!(Shards, path, count);

impl Shards {
    pub(crate) fn new(context: SharedContext, mut path: Result<ZnodePath>, count: u32) -> Shards {
        if !(1..=MAX_COUNT).contains(&count) {
            let problem = format!("must be from 1 to {MAX_COUNT}");
            keep_error(&mut path, Err(Error::invalid_argument("count", count, problem)));
        }
        let loops = Arc::new(ProcessBound::new(Loops::default()));
        let mutex =
            Mutex::counted_in(context.instruments(Kind::Shard), context.clone(), path.clone(), Role::Mutex);
        Shards { context, path, count, mutex, loops }
    }

    async fn join(&self, group: &str, name: &str) -> Result<Membership> {
        let group = Group::new(self.context.clone(), Ok(self.path.clone()?.join(group)));
        group.join(name, &*self.mutex.labels().identity(self.context.get()?)).await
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
    pub async fn run<F, E>(&self, work: impl FnMut(u32, Guard) -> F) -> Result<(), E>
    where
        F: Future<Output = Result<(), E>>,
        E: From<Error>,
    {
        // Pass a classifier that always returns `None`, because `E` need not implement `Debug` and so cannot be inspected. Any
        // error after a loss is then assumed to be caused by that loss.
        future::run(self.run_loop(OnError::Stop)?, work, |_, _| None, |_, _| ()).await.map(drop)
    }

    /// Like [`run`](Shards::run), but an error of the work goes to `on_error(shard, error)`. That shard is retried after a
    /// [back-off](OnError::Retry), while the others go on.
    ///
    /// # Errors
    /// Those of [`ShardWorker::next`].
    ///
    /// # Cancel safety
    /// As for [`run`](Shards::run).
    ///
    /// # Examples
    /// ```no_run
    /// # async fn work(shard: u32, guard: zkcoord::Guard) -> zkcoord::Result<()> { Ok(()) }
    /// # async fn example(client: zkcoord::Client) -> zkcoord::Result<()> {
    /// let shards = client.shards("/orders/partitions", 64);
    /// shards.run_retrying(work, |shard, error| eprintln!("shard {shard}: {error}")).await
    /// # }
    /// ```
    pub async fn run_retrying<F, E>(
        &self,
        work: impl FnMut(u32, Guard) -> F,
        on_error: impl FnMut(u32, E),
    ) -> Result<(), E>
    where
        F: Future<Output = Result<(), E>>,
        E: From<Error> + Debug,
    {
        future::run(self.run_loop(OnError::Retry)?, work, future::classify, on_error).await.map(drop)
    }

    /// Starts the loop behind [`run`](Shards::run), which joins in the background. For programs that give each shard a thread or a task
    /// of its own. [`RunLoop`] has an example.
    ///
    /// # Errors
    /// Those of [`path`](Shards::path).
    pub fn run_loop(&self, on_error: OnError) -> Result<RunLoop> {
        worker::start(self, on_error)
    }

    /// Starts a worker, which joins in the background and hands out plain guards. Unlike a [`run_loop`](Shards::run_loop), it knows
    /// nothing of the caller's functions, so neither a close nor the next grant of a lost shard waits for them.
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
        self.run_loop(OnError::Stop).map(ShardWorker)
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
        if let Ok(loops) = self.loops.get() {
            loops.leave();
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
