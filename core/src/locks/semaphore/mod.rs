//! The public semaphore: a number of permits, shared by all clients, acquired one or several at a time. The steps are in
//! `attempt.rs`.

mod attempt;
mod callers;
mod count;
mod dispatcher;
mod request;
mod tries;

use std::sync::Arc;

use crate::context::{Context, SharedContext};
use crate::error::{Error, Result};
use crate::locks::acquire;
use crate::locks::guard::Guard;
use crate::locks::held::acquirer::Acquirer;
use crate::locks::labels::{Labels, keep_error};
use crate::locks::queue::inspect::Queue;
use crate::locks::why::Wanted;
use crate::metrics::Kind;
use crate::op::{CallOptions, Op, Retry};
use crate::path::ZnodePath;
use crate::ranges;
use crate::stats::{Call, Meters, WaitStats};
use crate::util::debug::debug_fields;

use attempt::PermitAttempt;
pub(crate) use count::LEASES;
use count::MAX_PERMITS_PER_ACQUIRE;
use request::Request;

/// A semaphore at a path. Made by [`Client::semaphore`](crate::Client::semaphore), without any request.
///
/// Callers get free permits side by side. A caller passes an earlier one only if enough permits are left for that one too, so a
/// caller that asks for many is never delayed by later callers that ask for few. On the same path it works with Curator's
/// `InterProcessSemaphoreV2`.
///
/// No caller takes permits beyond the number that its own handle gives, so a deploy can change that number. Callers with different
/// numbers are served strictly in order, and log a warning.
///
/// The guard's token is unique, and grows in the order in which the callers have queued. Callers that hold permits at the same time
/// may be granted in another order.
///
/// # Examples
/// ```no_run
/// # async fn example(client: zkcoord::Client) -> zkcoord::Result<()> {
/// let downloads = client.semaphore("/limits/downloads", 10);
/// let slot = downloads.acquire(1).await?;
/// slot.release().await?;
/// # Ok(()) }
/// ```
#[derive(Clone)]
pub struct Semaphore {
    context: SharedContext,
    path: Result<ZnodePath>,
    permits: usize,
    labels: Labels,
    meters: Arc<Meters>,
}

debug_fields!(Semaphore, path, permits);

impl Semaphore {
    pub(crate) fn new(context: SharedContext, path: Result<ZnodePath>, permits: usize) -> Semaphore {
        let path = path.and_then(|path| ranges::SEMAPHORE_PERMITS.check(permits).map(|()| path));
        let meters = Meters::new(context.instruments(Kind::Semaphore));
        Semaphore { context, path, permits, labels: Labels::default(), meters }
    }

    /// Sets the text that others see in its nodes, as for [`Mutex::identity`](crate::Mutex::identity).
    ///
    /// # Examples
    /// ```no_run
    /// # fn example(client: zkcoord::Client) {
    /// let downloads = client.semaphore("/limits/downloads", 10).identity("deploy 4711");
    /// # }
    /// ```
    #[must_use]
    pub fn identity(mut self, identity: impl Into<String>) -> Semaphore {
        keep_error(&mut self.path, self.labels.set_identity(identity.into()));
        self
    }

    /// Sets its label in metrics, as for [`Mutex::name`](crate::Mutex::name).
    ///
    /// # Examples
    /// ```no_run
    /// # fn example(client: zkcoord::Client) {
    /// let downloads = client.semaphore("/limits/downloads", 10).name("report");
    /// # }
    /// ```
    #[must_use]
    pub fn name(mut self, name: impl Into<String>) -> Semaphore {
        let renamed = self.context.renamed(&self.meters.instruments, &name.into());
        keep_error(&mut self.path, renamed.map(|instruments| self.meters = Meters::new(instruments)));
        self
    }

    /// Returns the semaphore's directory, below the client's chroot.
    ///
    /// # Errors
    /// `INVALID_ARGUMENT` if the path or the number of permits is invalid, `FORKED` in a child of fork(). Every operation then
    /// fails with the same error.
    ///
    /// # Examples
    /// ```no_run
    /// # async fn example(client: zkcoord::Client) -> zkcoord::Result<()> {
    /// assert_eq!(client.semaphore("/limits/downloads", 10).path()?, "/limits/downloads");
    /// assert!(client.semaphore("/limits/downloads", 0).path().is_err());
    /// # Ok(()) }
    /// ```
    pub fn path(&self) -> Result<&str> {
        self.context.get()?;
        self.path.as_ref().map(ZnodePath::as_str).map_err(Clone::clone)
    }

    /// Waits until `permits` of them are acquired, all at once. None is held while waiting for more. Takes two round trips if
    /// they are free.
    ///
    /// # Errors
    /// `INVALID_ARGUMENT` if `permits` is 0, above 500, or more than the semaphore has; otherwise as for
    /// [`Mutex::acquire`](crate::Mutex::acquire). The message of a `TIMEOUT` names
    /// holders of permits.
    ///
    /// # Cancel safety
    /// As for [`Mutex::acquire`](crate::Mutex::acquire).
    ///
    /// # Examples
    /// ```no_run
    /// # use std::time::Duration;
    /// # async fn example(client: zkcoord::Client) -> zkcoord::Result<()> {
    /// let gpus = client.semaphore("/limits/gpus", 8);
    /// let two = gpus.acquire(2).timeout(Duration::from_secs(30)).await?;
    /// assert_eq!(two.tokens()?.len(), 2);
    /// # Ok(()) }
    /// ```
    #[track_caller]
    pub fn acquire(&self, permits: usize) -> Op<Guard> {
        Op::attempt(|| {
            let (context, path) = self.parts(permits)?;
            Ok(acquire::acquire(
                context,
                Call::new(&self.meters, &path.as_str()),
                Some(Acquirer::current()),
                self.attempt(context, path, permits),
            ))
        })
        .recorded(&self.context, self.wanted(permits), |guard| Some(guard))
    }

    /// Acquires `permits` of them if they are free and no other caller waits for permits. Returns `None` otherwise. Callers that
    /// are being served at this moment do not count: of a crowd that tries at once, as many succeed as there are permits.
    ///
    /// # Errors
    /// As for [`acquire`](Semaphore::acquire) and [`Mutex::try_acquire`](crate::Mutex::try_acquire).
    ///
    /// # Cancel safety
    /// As for [`Mutex::acquire`](crate::Mutex::acquire).
    ///
    /// # Examples
    /// ```no_run
    /// # async fn example(client: zkcoord::Client) -> zkcoord::Result<()> {
    /// let downloads = client.semaphore("/limits/downloads", 10);
    /// match downloads.try_acquire(1).await? {
    ///     Some(slot) => slot.release().await?,
    ///     None => println!("too many downloads, try later"),
    /// }
    /// # Ok(()) }
    /// ```
    #[track_caller]
    pub fn try_acquire(&self, permits: usize) -> Op<Option<Guard>> {
        Op::attempt(|| {
            let (context, path) = self.parts(permits)?;
            Ok(acquire::try_acquire(
                context,
                Call::new(&self.meters, &path.as_str()),
                Some(Acquirer::current()),
                self.attempt(context, path, permits),
            ))
        })
        .recorded(&self.context, self.wanted(permits), |guard| Some(guard.as_ref()?))
    }

    /// Reads the holders of permits, one entry for each permit, and after them the callers that wait. A warning tells if the
    /// semaphore has another number of permits than this handle. A missing directory is empty.
    ///
    /// # Errors
    /// As for [`Mutex::inspect`](crate::Mutex::inspect).
    ///
    /// # Cancel safety
    /// Safe: it changes nothing.
    ///
    /// # Examples
    /// ```no_run
    /// # async fn example(client: zkcoord::Client) -> zkcoord::Result<()> {
    /// let queue = client.semaphore("/limits/downloads", 10).inspect().await?;
    /// for holder in queue.iter().filter(|contender| contender.is_holder) {
    ///     println!("a permit is held by {}, queued at {:?}", holder.identity, holder.waiting_since);
    /// }
    /// # Ok(()) }
    /// ```
    pub fn inspect(&self) -> Op<Queue> {
        let total = self.permits;
        self.context.op(self.path.clone(), move |context, path, deadline| async move {
            context.bounded(deadline).answer(count::inspect(&context, &path, total, deadline.retry())).await
        })
    }

    /// Returns how long this handle and its clones waited for permits and held them. Costs no round trip.
    ///
    /// # Examples
    /// ```no_run
    /// # async fn example(client: zkcoord::Client) -> zkcoord::Result<()> {
    /// let downloads = client.semaphore("/limits/downloads", 10);
    /// drop(downloads.acquire(1).await?);
    /// let stats = downloads.stats();
    /// println!("{} granted, {} timed out", stats.count, stats.timeouts);
    /// # Ok(()) }
    /// ```
    pub fn stats(&self) -> WaitStats {
        self.meters.stats()
    }

    fn wanted(&self, permits: usize) -> Option<Wanted> {
        Some(Wanted { permits: (permits, self.permits), ..Wanted::lock(self.path.clone().ok()?) })
    }

    fn attempt(
        &self,
        context: &Arc<Context>,
        path: &ZnodePath,
        wanted: usize,
    ) -> impl FnOnce(Retry, CallOptions) -> PermitAttempt + use<> {
        let (context, path, total) = (context.clone(), path.clone(), self.permits);
        let identity = self.labels.identity(&context);
        move |retry, options| {
            PermitAttempt::new(context, path, total, Request::new(wanted, identity, retry, options))
        }
    }

    fn parts(&self, wanted: usize) -> Result<(&Arc<Context>, &ZnodePath)> {
        let (context, path) = (self.context.get()?, self.path.as_ref().map_err(Clone::clone)?);
        let max = self.permits.min(MAX_PERMITS_PER_ACQUIRE);
        if wanted == 0 || wanted > max {
            return Err(Error::invalid_argument("permits", wanted, format!("must be from 1 to {max}")));
        }
        Ok((context, path))
    }
}
