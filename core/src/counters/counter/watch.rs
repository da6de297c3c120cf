//! Follows a counter's value, with the watcher of `values/watcher.rs`.

use std::fmt;
use std::sync::Arc;

use super::Counter;
use crate::error::Result;
use crate::op::Op;
use crate::runtime::ProcessBound;
use crate::values::Watcher;

/// Follows the value of a counter. Returned by [`Counter::watch`].
///
/// It has at most one watch on the server, which is removed when the `CounterWatch` is dropped.
///
/// # Examples
/// ```no_run
/// # use std::time::Duration;
/// # async fn example(client: zkcoord::Client) -> zkcoord::Result<()> {
/// let phase = client.counter("/deployment/phase").watch();
/// println!("phase {}", phase.next().await?);
/// let next = phase.next().timeout(Duration::from_secs(60)).await?;   // fails with `TIMEOUT` if the phase stays the same
/// println!("now phase {next}");
/// # Ok(()) }
/// ```
pub struct CounterWatch {
    counter: Counter,
    watcher: ProcessBound<Arc<Watcher<i64>>>,
}

impl CounterWatch {
    pub(super) fn new(counter: Counter) -> CounterWatch {
        CounterWatch { counter, watcher: ProcessBound::new(Watcher::new("counter")) }
    }

    /// Returns the path of the counter's node, below the client's chroot.
    ///
    /// # Errors
    /// Those of [`Counter::path`].
    ///
    /// # Examples
    /// ```no_run
    /// # async fn example(client: zkcoord::Client) -> zkcoord::Result<()> {
    /// let watch = client.counter("/counters/jobs").watch();
    /// println!("{} is now {}", watch.path()?, watch.next().await?);
    /// # Ok(()) }
    /// ```
    pub fn path(&self) -> Result<&str> {
        self.counter.path()
    }

    /// Waits until the value differs from the one returned before, and returns it. The first call returns the current value at
    /// once.
    ///
    /// Values that follow each other faster than the calls are skipped; the latest value never is. A missing or deleted node has
    /// the counter's default value. The watch continues across lost connections and expired sessions.
    ///
    /// # Errors
    /// - `BAD_DATA` if the node holds something other than a counter. The next call waits until the node has changed.
    /// - `TIMEOUT` if the value does not change before the deadline.
    /// - `NOT_AUTHORIZED`, `CLOSED`, `FORKED`.
    ///
    /// # Cancel safety
    /// Safe: the next call returns a value that a cancelled call did not deliver.
    ///
    /// # Examples
    /// ```no_run
    /// # async fn example(client: zkcoord::Client) -> zkcoord::Result<()> {
    /// let jobs = client.counter("/counters/jobs").watch();
    /// while jobs.next().await? > 0 {}
    /// println!("all done");
    /// # Ok(()) }
    /// ```
    pub fn next(&self) -> Op<i64> {
        Op::attempt(|| {
            let (context, path) = self.counter.checked()?;
            let Counter { encoding, bounds, .. } = self.counter;
            Ok(self.watcher.get()?.next(context, path, move |path, entry| {
                let value = entry.map_or(Ok(None), |entry| encoding.decode(path, &entry))?;
                Ok(value.unwrap_or(bounds.default))
            }))
        })
    }
}

impl fmt::Debug for CounterWatch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("CounterWatch").field("counter", &self.counter).finish_non_exhaustive()
    }
}
