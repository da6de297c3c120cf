//! The public mutex that its owner may acquire several times. The steps are in `owned_attempt.rs`.

use crate::error::{Error, ErrorCode, Result};
use crate::locks::guard::Guard;
use crate::locks::mutex::Mutex;
use crate::locks::queue::inspect::Queue;
use crate::locks::queue::node_name::Scheme;
use crate::op::Op;
use crate::stats::WaitStats;

/// A mutual exclusion lock that its owner may acquire several times. Made by
/// [`Client::reentrant_mutex`](crate::Client::reentrant_mutex), without any request.
///
/// [`owned_by`](ReentrantMutex::owned_by) must name the owner. There is no default, because the tasks of one thread would hold the
/// lock together. While the owner holds the lock, it acquires it again at once, without any request, through any handle of the same
/// client: the guards share one node and one token. The lock is released when the last of them is released or dropped.
///
/// Re-entering a lost lock fails with `LOCK_LOST`. Once the owner knows of the loss, its next acquire queues again.
///
/// If the same owner holds the path through a plain [`Mutex`], an acquire fails with `WOULD_DEADLOCK` if that mutex knew its
/// [owner](Mutex::owned_by), and otherwise waits forever.
///
/// For other clients it is a mutex like any other: see [`Mutex`] for the libraries that it excludes.
///
/// # Examples
/// ```no_run
/// # fn example(client: zkcoord::Client) -> zkcoord::Result<()> {
/// let lock = client.reentrant_mutex("/locks/report").owned_by(zkcoord::thread_owner());
/// let outer = lock.acquire().wait()?;
/// let inner = lock.acquire().wait()?;
/// assert_eq!(inner.token(), outer.token());
/// # Ok(()) }
/// ```
#[derive(Clone, Debug)]
pub struct ReentrantMutex {
    mutex: Mutex,
}

impl ReentrantMutex {
    pub(crate) fn new(mutex: Mutex) -> ReentrantMutex {
        ReentrantMutex { mutex }
    }

    /// Sets the naming scheme of the nodes that it creates. All clients of the path must be able to read the names. Default
    /// [`Scheme::Curator`].
    ///
    /// # Examples
    /// ```no_run
    /// # use zkcoord::Scheme;
    /// # async fn example(client: zkcoord::Client) -> zkcoord::Result<()> {
    /// let guard = client.reentrant_mutex("/locks/report").scheme(Scheme::Kazoo).owned_by(7).acquire().await?;
    /// # Ok(()) }
    /// ```
    #[must_use]
    pub fn scheme(mut self, scheme: Scheme) -> ReentrantMutex {
        self.mutex = self.mutex.scheme(scheme);
        self
    }

    /// Sets the text that others see in its nodes, as for [`Mutex::identity`](crate::Mutex::identity).
    ///
    /// # Examples
    /// ```no_run
    /// # fn example(client: zkcoord::Client) {
    /// let mutex = client.reentrant_mutex("/locks/report").identity("deploy 4711");
    /// # }
    /// ```
    #[must_use]
    pub fn identity(mut self, identity: impl Into<String>) -> ReentrantMutex {
        self.mutex = self.mutex.identity(identity);
        self
    }

    /// Sets its label in metrics, as for [`Mutex::name`](crate::Mutex::name).
    ///
    /// # Examples
    /// ```no_run
    /// # fn example(client: zkcoord::Client) {
    /// let mutex = client.reentrant_mutex("/locks/report").name("report");
    /// # }
    /// ```
    #[must_use]
    pub fn name(mut self, name: impl Into<String>) -> ReentrantMutex {
        self.mutex = self.mutex.name(name);
        self
    }

    /// Sets the owner: a thread, a task, or anything else that does one thing at a time, by a number that is unique in this
    /// process. Numbers below 2^63 never equal a thread's.
    ///
    /// # Examples
    /// ```no_run
    /// # async fn example(client: zkcoord::Client) -> zkcoord::Result<()> {
    /// # let job_id = 17;
    /// // In async code: all tasks of one job share the lock, on whatever threads they run.
    /// let lock = client.reentrant_mutex("/locks/report").owned_by(job_id);
    /// let outer = lock.acquire().await?;
    /// let inner = lock.acquire().await?;
    /// # Ok(()) }
    /// ```
    #[must_use]
    pub fn owned_by(mut self, owner: u64) -> ReentrantMutex {
        self.mutex = self.mutex.owned_by(owner);
        self
    }

    /// Returns the lock's directory, below the client's chroot.
    ///
    /// # Errors
    /// `INVALID_ARGUMENT` if the path is invalid, `FORKED` in a child of fork(). Every operation then fails with the same error.
    ///
    /// # Examples
    /// ```no_run
    /// # async fn example(client: zkcoord::Client) -> zkcoord::Result<()> {
    /// assert_eq!(client.reentrant_mutex("/locks/report").path()?, "/locks/report");
    /// # Ok(()) }
    /// ```
    pub fn path(&self) -> Result<&str> {
        self.mutex.path()
    }

    /// Waits until the lock is acquired for the [owner](ReentrantMutex::owned_by). Returns at once if that holds the lock already.
    ///
    /// # Errors
    /// `INVALID_ARGUMENT` without an owner. `WOULD_DEADLOCK` if the owner holds the path through another kind of lock. Otherwise as
    /// for [`Mutex::acquire`].
    ///
    /// # Cancel safety
    /// As for [`Mutex::acquire`].
    ///
    /// # Examples
    /// ```no_run
    /// # use zkcoord::{ReentrantMutex, Result};
    /// fn transfer(lock: &ReentrantMutex) -> Result<()> {
    ///     let _guard = lock.acquire().wait()?;
    ///     withdraw(lock)
    /// }
    ///
    /// fn withdraw(lock: &ReentrantMutex) -> Result<()> {
    ///     let _guard = lock.acquire().wait()?; // no request: `transfer` holds the lock
    ///     Ok(())
    /// }
    /// ```
    #[track_caller]
    pub fn acquire(&self) -> Op<Guard> {
        match self.owned() {
            Ok(mutex) => mutex.acquire(),
            Err(error) => Op::failed(error),
        }
    }

    /// Acquires the lock if it is free or the owner holds it. Returns `None` otherwise.
    ///
    /// # Errors
    /// As for [`Mutex::try_acquire`].
    ///
    /// # Cancel safety
    /// As for [`Mutex::acquire`].
    ///
    /// # Examples
    /// ```no_run
    /// # async fn example(client: zkcoord::Client) -> zkcoord::Result<()> {
    /// let lock = client.reentrant_mutex("/locks/report").owned_by(7);
    /// if let Some(guard) = lock.try_acquire().await? {
    ///     assert!(lock.try_acquire().await?.is_some()); // for the same owner
    ///     guard.release().await?;
    /// }
    /// # Ok(()) }
    /// ```
    #[track_caller]
    pub fn try_acquire(&self) -> Op<Option<Guard>> {
        match self.owned() {
            Ok(mutex) => mutex.try_acquire(),
            Err(error) => Op::failed(error),
        }
    }

    /// Lists the holder and the waiters of the lock. See [`Mutex::inspect`].
    ///
    /// # Errors
    /// As for [`Mutex::inspect`].
    ///
    /// # Cancel safety
    /// Safe: it only reads.
    ///
    /// # Examples
    /// ```no_run
    /// # async fn example(client: zkcoord::Client) -> zkcoord::Result<()> {
    /// let queue = client.reentrant_mutex("/locks/report").inspect().await?;
    /// println!("{} contenders; an owner counts once", queue.len());
    /// # Ok(()) }
    /// ```
    pub fn inspect(&self) -> Op<Queue> {
        self.mutex.inspect()
    }

    /// Returns how long this handle and its clones waited for the lock and held it. Each guard counts for itself. Costs no round
    /// trip.
    ///
    /// # Examples
    /// ```no_run
    /// # async fn example(client: zkcoord::Client) -> zkcoord::Result<()> {
    /// let lock = client.reentrant_mutex("/locks/report").owned_by(7);
    /// drop(lock.acquire().wait()?);
    /// println!("held for {:?} on average", lock.stats().holds.mean);
    /// # Ok(()) }
    /// ```
    pub fn stats(&self) -> WaitStats {
        self.mutex.stats()
    }

    fn owned(&self) -> Result<&Mutex> {
        self.path()?;
        let message = "a reentrant mutex needs an owner: each task must call owned_by() with a number of its own, or each \
                       thread that only blocks with its thread_owner()";
        self.mutex
            .has_owner()
            .then_some(&self.mutex)
            .ok_or_else(|| Error::new(ErrorCode::InvalidArgument, message))
    }
}
