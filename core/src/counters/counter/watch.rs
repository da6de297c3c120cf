//! Follows a counter's value.
//!
//! `session/followed.rs` has the loop. Each read sets a watch on the node, in the same request. If the node is missing, it watches for its
//! creation. The first read on a connection follows a fence, because another server may lag behind the previous one, or may be a leader
//! that has been replaced. A session refuses servers that lag, but the connection may belong to a new session.

use std::fmt;
use std::sync::{Arc, Weak};

use futures_util::future::{OptionFuture, join};
use futures_util::{Stream, stream};
use parking_lot::Mutex;

use super::{Counter, CounterFormat};
use crate::context::Context;
use crate::error::{Error, ErrorCode, Result};
use crate::op::Op;
use crate::op::deadline::ONE_ANSWER;
use crate::op::{Deadline, Retry};
use crate::path::ZnodePath;
use crate::runtime::ProcessBound;
use crate::session::{Connection, Fault, Followed, Refusal, Watch};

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
    watcher: ProcessBound<Arc<Watcher>>,
}

#[derive(Default)]
struct Watcher {
    followed: Followed<Seen>,
    /// The connection of the latest read. Later reads over the same connection never return older data.
    link: Mutex<Weak<Connection>>,
}

/// The counter that is followed.
struct Target {
    context: Arc<Context>,
    path: ZnodePath,
    format: CounterFormat,
    default: i64,
}

/// The value of the node, or `BAD_DATA`.
#[derive(Clone)]
struct Seen(Result<i64>);

impl PartialEq for Seen {
    fn eq(&self, other: &Seen) -> bool {
        // The message contains the bytes, so it differs if they do.
        self.0.as_ref().map_err(Error::message) == other.0.as_ref().map_err(Error::message)
    }
}

/// Returns whether an outcome is the content of the node.
fn is_content(outcome: &Result<i64>) -> bool {
    outcome.as_ref().err().is_none_or(|error| error.code() == ErrorCode::BadData)
}

impl CounterWatch {
    pub(super) fn new(counter: Counter) -> CounterWatch {
        CounterWatch { counter, watcher: ProcessBound::new(Arc::default()) }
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
    /// - `BAD_DATA` if the node holds something else than a counter. The next call waits until the node has changed.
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
            let (target, watcher) = self.target().and_then(|target| Ok((target, self.watcher.get()?)))?;
            let watcher = watcher.clone();
            let (runtime, recipient) = (target.context.runtime().clone(), watcher.clone());
            let follow = move |deadline: Deadline| async move {
                let next = watcher.followed.next(|| watcher.read(&target), deadline.retry());
                let outcome = deadline.once_within(ONE_ANSWER).run(next).await;
                outcome.transpose()?.flatten().ok_or_else(|| target.unchanged())?.0
            };
            Ok(Op::new(&runtime, follow).observed(move |outcome, _| {
                if is_content(outcome) {
                    recipient.followed.mark_delivered(&Seen(outcome.clone()));
                }
            }))
        })
    }

    /// Returns a stream of the values. It ends after the first error other than `BAD_DATA`.
    pub(super) fn into_values(self) -> impl Stream<Item = Result<i64>> + Send + 'static {
        stream::unfold(Some(self), |watch| async {
            let watch = watch?;
            let outcome = watch.next().await;
            let continues = is_content(&outcome);
            Some((outcome, continues.then_some(watch)))
        })
    }

    fn target(&self) -> Result<Target> {
        let (context, path) = self.counter.checked()?;
        let Counter { format, bounds, .. } = self.counter;
        Ok(Target { context: context.clone(), path: path.clone(), format, default: bounds.default })
    }
}

impl fmt::Debug for CounterWatch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("CounterWatch").field("counter", &self.counter).finish_non_exhaustive()
    }
}

impl Target {
    fn unchanged(&self) -> Error {
        let message = format!("timed out waiting for counter {} to change", self.path.as_str());
        Error::new(ErrorCode::Timeout, message)
    }
}

impl Watcher {
    /// Reads the node and sets a watch on it.
    async fn read(&self, target: &Target) -> Result<(Seen, Watch)> {
        let path = target.path.as_str();
        loop {
            let session = target.context.session(Retry::UntilDone).await?;
            let Ok(link) = session.link().await else { continue };
            match self.read_and_watch(&link, path).await {
                Ok((data, watch)) => {
                    let value = data.map_or(Ok(None), |data| target.format.decode(path, &data));
                    let value = value.map(|value| value.unwrap_or(target.default));
                    return Ok((Seen(value), watch));
                }
                // The node was created between the two requests.
                Err(Fault::Refused(Refusal::NodeExists)) | Err(Fault::Gone) => {}
                Err(Fault::Unknown) => session.wait_reconnect(&link).await,
                Err(fault) => return Err(fault.into_error(&format!("watching counter {path}"))),
            }
        }
    }

    /// Does that over one link. Returns the node's data, or `None` if the node is missing.
    async fn read_and_watch(
        &self,
        link: &Arc<Connection>,
        path: &str,
    ) -> Result<(Option<Vec<u8>>, Watch), Fault> {
        let same_link = Weak::ptr_eq(&self.link.lock(), &Arc::downgrade(link));
        let fence = if same_link { None } else { Some(link.send_fence().await.answer()) };
        let (fenced, read) = join(OptionFuture::from(fence), link.watch(path)).await;
        fenced.unwrap_or(Ok(()))?;
        *self.link.lock() = Arc::downgrade(link);
        match read {
            Ok((data, watch)) => Ok((Some(data), watch)),
            Err(Fault::Refused(Refusal::NoNode)) => match link.watch_existence(path).await? {
                (false, watch) => Ok((None, watch)),
                (true, _) => Err(Fault::Refused(Refusal::NodeExists)),
            },
            Err(fault) => Err(fault),
        }
    }
}
