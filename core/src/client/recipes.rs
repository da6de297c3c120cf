//! One method of the client for each recipe. None of them sends a request.

use std::time::Duration;

use super::Client;
use crate::counters::counter::Counter;
use crate::counters::striped_counter::StripedCounter;
use crate::counters::window_counter::WindowCounter;
use crate::election::Election;
use crate::groups::Group;
use crate::limits::miss_guard::MissGuard;
use crate::limits::rate_limiter::RateLimiter;
use crate::locks::multi_mutex::MultiMutex;
use crate::locks::mutex::Mutex;
use crate::locks::owner::role::Role;
use crate::locks::reentrant_mutex::ReentrantMutex;
use crate::locks::rw_lock::RwLock;
use crate::locks::semaphore::Semaphore;
use crate::once::Once;
use crate::path::ZnodePath;
use crate::shards::Shards;
use crate::values::Value;

impl Client {
    /// Returns a mutual exclusion lock at `path`. Sends no request.
    ///
    /// An invalid path is not reported here: every operation on the lock then fails with `INVALID_ARGUMENT`.
    ///
    /// # Examples
    /// ```no_run
    /// # async fn example(client: zkcoord::Client) -> zkcoord::Result<()> {
    /// let guard = client.mutex("/locks/report").acquire().await?;
    /// # Ok(()) }
    /// ```
    pub fn mutex(&self, path: impl AsRef<str>) -> Mutex {
        Mutex::new(self.context.clone(), ZnodePath::parse("path", path.as_ref()), Role::Mutex)
    }

    /// Returns a mutual exclusion lock at `path` that its owner, by default a thread, may acquire several times. Sends no
    /// request.
    ///
    /// An invalid path is reported by the operations, as for [`mutex`](Client::mutex).
    ///
    /// # Examples
    /// ```no_run
    /// # fn example(client: zkcoord::Client) -> zkcoord::Result<()> {
    /// let mutex = client.reentrant_mutex("/locks/report").owned_by(zkcoord::thread_owner());
    /// let outer = mutex.acquire().wait()?;
    /// let inner = mutex.acquire().wait()?; // at once: this thread already holds the lock
    /// # Ok(()) }
    /// ```
    pub fn reentrant_mutex(&self, path: impl AsRef<str>) -> ReentrantMutex {
        let path = ZnodePath::parse("path", path.as_ref());
        ReentrantMutex::new(Mutex::new(self.context.clone(), path, Role::Reentrant))
    }

    /// Returns a read/write lock at `path`. Sends no request.
    ///
    /// An invalid path is reported by the operations, as for [`mutex`](Client::mutex).
    ///
    /// # Examples
    /// ```no_run
    /// # async fn example(client: zkcoord::Client) -> zkcoord::Result<()> {
    /// let guard = client.rw_lock("/locks/catalog").read().acquire().await?;
    /// # Ok(()) }
    /// ```
    pub fn rw_lock(&self, path: impl AsRef<str>) -> RwLock {
        let path = ZnodePath::parse("path", path.as_ref());
        let side = |role| Mutex::new(self.context.clone(), path.clone(), role);
        RwLock::new(side(Role::Read), side(Role::Write))
    }

    /// Returns several mutexes that are acquired as one, all or none. Sends no request.
    ///
    /// Invalid paths, or an empty list, are reported by the operations, as for [`mutex`](Client::mutex).
    ///
    /// # Examples
    /// ```no_run
    /// # async fn example(client: zkcoord::Client) -> zkcoord::Result<()> {
    /// let both = client.multi_mutex(["/accounts/1", "/accounts/2"]).acquire().await?;
    /// # Ok(()) }
    /// ```
    pub fn multi_mutex<P: AsRef<str>>(&self, paths: impl IntoIterator<Item = P>) -> MultiMutex {
        let paths = paths.into_iter().map(|path| ZnodePath::parse("paths", path.as_ref())).collect();
        MultiMutex::new(self.context.clone(), paths)
    }

    /// Returns a semaphore at `path` with `permits` permits, from 1 to 2,147,483,647. Sends no request.
    ///
    /// Invalid arguments are reported by the operations, as for [`mutex`](Client::mutex).
    ///
    /// # Examples
    /// ```no_run
    /// # async fn example(client: zkcoord::Client) -> zkcoord::Result<()> {
    /// let slot = client.semaphore("/limits/downloads", 10).acquire(1).await?;
    /// # Ok(()) }
    /// ```
    pub fn semaphore(&self, path: impl AsRef<str>, permits: usize) -> Semaphore {
        Semaphore::new(self.context.clone(), ZnodePath::parse("path", path.as_ref()), permits)
    }

    /// Returns an election of one leader at `path`. Sends no request.
    ///
    /// An invalid path is reported by the operations, as for [`mutex`](Client::mutex).
    ///
    /// # Examples
    /// ```no_run
    /// # async fn example(client: zkcoord::Client) -> zkcoord::Result<()> {
    /// let guard = client.election("/services/billing/leader").campaign().await?;
    /// println!("leading with fencing token {}", guard.token());
    /// # Ok(()) }
    /// ```
    pub fn election(&self, path: impl AsRef<str>) -> Election {
        let path = ZnodePath::parse("path", path.as_ref());
        let mutex = Mutex::new(self.context.clone(), path.clone(), Role::Election);
        Election::new(self.context.clone(), path, mutex)
    }

    /// Returns the group of live members at `path`. Sends no request.
    ///
    /// An invalid path is reported by the operations, as for [`mutex`](Client::mutex).
    ///
    /// # Examples
    /// ```no_run
    /// # async fn example(client: zkcoord::Client) -> zkcoord::Result<()> {
    /// let membership = client.group("/workers").join("web-1", "10.0.0.7:8080").await?;
    /// # Ok(()) }
    /// ```
    pub fn group(&self, path: impl AsRef<str>) -> Group {
        Group::new(self.context.clone(), ZnodePath::parse("path", path.as_ref()))
    }

    /// Returns a job that runs at most once, per period or per key, over all clients. Its state is kept below `path`. Sends no
    /// request.
    ///
    /// An invalid path is reported by the operations, as for [`mutex`](Client::mutex).
    ///
    /// # Examples
    /// ```no_run
    /// # use std::time::Duration;
    /// # async fn example(client: zkcoord::Client) -> zkcoord::Result<()> {
    /// let nightly = client.once("/jobs/report").every(Duration::from_secs(24 * 3600));
    /// if let Ok(run) = nightly.begin().timeout(Duration::ZERO).await? {
    ///     println!("writing the report");
    ///     run.succeed().await?;
    /// }
    /// # Ok(()) }
    /// ```
    pub fn once(&self, path: impl AsRef<str>) -> Once {
        Once::new(self.context.clone(), ZnodePath::parse("path", path.as_ref()))
    }

    /// Returns a counter at `path`. Sends no request.
    ///
    /// An invalid path is reported by the operations, as for [`mutex`](Client::mutex).
    ///
    /// # Examples
    /// ```no_run
    /// # async fn example(client: zkcoord::Client) -> zkcoord::Result<()> {
    /// let runs = client.counter("/counters/runs").increment().await?;
    /// # Ok(()) }
    /// ```
    pub fn counter(&self, path: impl AsRef<str>) -> Counter {
        Counter::new(self.context.clone(), ZnodePath::parse("path", path.as_ref()))
    }

    /// Returns a guard against lookups of keys that do not exist, with its records below `path`. Sends no request.
    ///
    /// An invalid path is reported by the operations, as for [`mutex`](Client::mutex).
    ///
    /// # Examples
    /// ```no_run
    /// # async fn example(client: zkcoord::Client) -> zkcoord::Result<()> {
    /// let users = client.miss_guard("/misses/users").threshold(3);
    /// # Ok(()) }
    /// ```
    pub fn miss_guard(&self, path: impl AsRef<str>) -> MissGuard {
        MissGuard::new(self.context.clone(), ZnodePath::parse("path", path.as_ref()))
    }

    /// Returns a sum at `path` to which many clients add often. Sends no request.
    ///
    /// An invalid path is reported by the operations, as for [`mutex`](Client::mutex).
    ///
    /// # Examples
    /// ```no_run
    /// # async fn example(client: zkcoord::Client) -> zkcoord::Result<()> {
    /// let bytes = client.striped_counter("/counters/bytes");
    /// bytes.add(1500)?;
    /// # Ok(()) }
    /// ```
    pub fn striped_counter(&self, path: impl AsRef<str>) -> StripedCounter {
        StripedCounter::new(self.context.clone(), ZnodePath::parse("path", path.as_ref()))
    }

    /// Returns a counter at `path` of the events within the last `window`, which forgets `window / buckets` at a time. Sends
    /// no request.
    ///
    /// The window is from 1 ms to 100 years long, taken to the nearest microsecond, with at most one bucket per millisecond
    /// and 10,000 in all. Invalid arguments are reported by the operations, as for [`mutex`](Client::mutex).
    ///
    /// # Examples
    /// ```no_run
    /// # use std::time::Duration;
    /// # async fn example(client: zkcoord::Client) -> zkcoord::Result<()> {
    /// let logins = client.window_counter("/counters/logins", Duration::from_secs(60), 60);
    /// println!("{} logins within the last minute", logins.count().await?);
    /// # Ok(()) }
    /// ```
    pub fn window_counter(&self, path: impl AsRef<str>, window: Duration, buckets: u32) -> WindowCounter {
        WindowCounter::new(self.context.clone(), ZnodePath::parse("path", path.as_ref()), window, buckets)
    }

    /// Returns a rate limiter at `path` that grants at most `permits` (1 to 1,000,000) in any `per` (1 ms to 31 days), for
    /// all clients together. Sends no request.
    ///
    /// Invalid arguments are reported by the operations, as for [`mutex`](Client::mutex).
    ///
    /// # Examples
    /// ```no_run
    /// # use std::time::Duration;
    /// # async fn example(client: zkcoord::Client) -> zkcoord::Result<()> {
    /// let limiter = client.rate_limiter("/limits/api", 100, Duration::from_secs(1));
    /// limiter.acquire(1).await?;
    /// # Ok(()) }
    /// ```
    pub fn rate_limiter(&self, path: impl AsRef<str>, permits: u64, per: Duration) -> RateLimiter {
        RateLimiter::new(self.context.clone(), ZnodePath::parse("path", path.as_ref()), permits, per)
    }

    /// Returns `count` pieces of work, from 1 to 65,536, that are spread over the workers of `path`. All workers must give the same count.
    /// Sends no request.
    ///
    /// An invalid path or count is reported by the operations, as for [`mutex`](Client::mutex).
    ///
    /// # Examples
    /// ```no_run
    /// # async fn example(client: zkcoord::Client) -> zkcoord::Result<()> {
    /// let owners = client.shards("/orders/partitions", 64).owners().await?;
    /// println!("{} of 64 shards are being worked on", owners.len());
    /// # Ok(()) }
    /// ```
    pub fn shards(&self, path: impl AsRef<str>, count: u32) -> Shards {
        Shards::new(self.context.clone(), ZnodePath::parse("path", path.as_ref()), count)
    }

    /// Returns the value at `path`: a node with plain bytes. Sends no request.
    ///
    /// An invalid path is reported by the operations, as for [`mutex`](Client::mutex).
    ///
    /// # Examples
    /// ```no_run
    /// # async fn example(client: zkcoord::Client) -> zkcoord::Result<()> {
    /// client.value("/config/primary").set("db-2:5432").await?;
    /// # Ok(()) }
    /// ```
    pub fn value(&self, path: impl AsRef<str>) -> Value {
        Value::new(self.context.clone(), ZnodePath::parse("path", path.as_ref()))
    }
}
