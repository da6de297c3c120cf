//! The options of a sweep.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use super::SweepReport;

type OnPath = Arc<dyn Fn(&str) + Send + Sync>;

/// Options of [`Client::sweep`](crate::Client::sweep).
///
/// # Examples
/// ```no_run
/// # use zkcoord::SweepOptions;
/// # async fn example(client: zkcoord::Client) -> zkcoord::Result<()> {
/// let options = SweepOptions::new().dry_run(true).on_progress(|so_far| println!("{} examined", so_far.examined));
/// println!("{} can be deleted", client.sweep("/", options).await?.deleted);
/// # Ok(()) }
/// ```
#[derive(Clone, Default)]
pub struct SweepOptions {
    pub(super) dry_run: bool,
    pub(super) once_older_than: Option<Duration>,
    pub(super) empty_directories: bool,
    pub(super) on_path: Option<OnPath>,
    pub(super) on_progress: Option<Arc<dyn Fn(SweepReport) + Send + Sync>>,
}

impl SweepOptions {
    /// Returns the defaults, which delete only what has certainly expired.
    ///
    /// # Examples
    /// See [`SweepOptions`].
    pub fn new() -> SweepOptions {
        SweepOptions::default()
    }

    /// Only counts what would be deleted. [`on_path`](SweepOptions::on_path) lists it.
    ///
    /// # Examples
    /// See [`SweepOptions`].
    pub fn dry_run(mut self, dry_run: bool) -> SweepOptions {
        self.dry_run = dry_run;
        self
    }

    /// Also deletes the [keys of jobs](crate::Once::key) that do not run, and whose record has not been written for `age`. The job of
    /// such a key runs again if a client asks for it. `None`, the default, keeps all keys. Jobs without a key are always kept.
    ///
    /// # Examples
    /// ```
    /// # use std::time::Duration;
    /// let options = zkcoord::SweepOptions::new().once_older_than(Duration::from_secs(90 * 24 * 3600));
    /// ```
    pub fn once_older_than(mut self, age: impl Into<Option<Duration>>) -> SweepOptions {
        self.once_older_than = age.into();
        self
    }

    /// Also deletes the nodes below the path that have no data, and no children any more, such as the directories of free locks.
    ///
    /// The servers do not reveal which program created such a node, so set this only if no other program needs one below the
    /// path. ZooKeeper deletes zkcoord's directories by itself, 10,000 a minute by default. If it has already picked one, it
    /// deletes whatever replaces that node, so do not set this where values, counters or limiters are stored at the paths of
    /// former directories.
    ///
    /// Avoid it on a directory that has its own quota, too.
    ///
    /// # Examples
    /// ```
    /// let options = zkcoord::SweepOptions::new().empty_directories(true);
    /// ```
    pub fn empty_directories(mut self, delete: bool) -> SweepOptions {
        self.empty_directories = delete;
        self
    }

    /// Calls `callback` with the path of each object that is deleted, or would be in a dry run.
    ///
    /// The callback runs on the callback thread, and the sweep waits for it. It must not make waiting calls.
    ///
    /// # Examples
    /// ```
    /// let options = zkcoord::SweepOptions::new().dry_run(true).on_path(|path| println!("{path}"));
    /// ```
    pub fn on_path(mut self, callback: impl Fn(&str) + Send + Sync + 'static) -> SweepOptions {
        self.on_path = Some(Arc::new(callback));
        self
    }

    /// Calls `callback` with the counts so far, at most five times a second.
    ///
    /// The callback runs on the callback thread, perhaps when the sweep has ended already. It must not make waiting calls.
    ///
    /// # Examples
    /// See [`SweepOptions`].
    pub fn on_progress(mut self, callback: impl Fn(SweepReport) + Send + Sync + 'static) -> SweepOptions {
        self.on_progress = Some(Arc::new(callback));
        self
    }
}

impl fmt::Debug for SweepOptions {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("SweepOptions")
            .field("dry_run", &self.dry_run)
            .field("once_older_than", &self.once_older_than)
            .field("empty_directories", &self.empty_directories)
            .finish_non_exhaustive()
    }
}
