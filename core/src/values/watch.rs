//! Follows a value.

use std::fmt;
use std::sync::Arc;

use super::watcher::Watcher;
use super::{Stored, Value};
use crate::op::Op;
use crate::runtime::ProcessBound;

/// Follows a value. Returned by [`Value::watch`].
///
/// It has at most one watch on the server, which is removed when the `ValueWatch` is dropped.
///
/// # Examples
/// ```no_run
/// # async fn example(client: zkcoord::Client) -> zkcoord::Result<()> {
/// let paused = client.value("/config/paused").watch();
/// while paused.next().await?.is_some() {}
/// # Ok(()) }
/// ```
pub struct ValueWatch {
    value: Value,
    watcher: ProcessBound<Arc<Watcher<Option<Stored>>>>,
}

impl ValueWatch {
    pub(super) fn new(value: Value) -> ValueWatch {
        ValueWatch { value, watcher: ProcessBound::new(Watcher::new("value")) }
    }

    /// Waits until the bytes or the version differ from those returned before, and returns them; `None` if the node is missing. The
    /// first call returns the current value at once.
    ///
    /// Values that follow each other faster than the calls are skipped; the latest value never is. The watch continues across lost
    /// connections and expired sessions.
    ///
    /// # Errors
    /// `TIMEOUT` if the value does not change before the deadline; `NOT_AUTHORIZED`, `CLOSED`, `FORKED`.
    ///
    /// # Cancel safety
    /// Safe: the next call returns a value that a cancelled call did not deliver.
    ///
    /// # Examples
    /// ```no_run
    /// # async fn example(client: zkcoord::Client) -> zkcoord::Result<()> {
    /// let primary = client.value("/config/primary").watch();
    /// let (first, second) = (primary.next().await?, primary.next().await?);
    /// assert_ne!(first, second);
    /// # Ok(()) }
    /// ```
    pub fn next(&self) -> Op<Option<Stored>> {
        Op::attempt(|| {
            let (context, path) = self.value.checked()?;
            Ok(self.watcher.get()?.next(context, path, |_, entry| Ok(entry.map(Stored::of))))
        })
    }
}

impl fmt::Debug for ValueWatch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ValueWatch").field("value", &self.value).finish_non_exhaustive()
    }
}
