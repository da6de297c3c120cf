//! Follows the leader of an election.

use std::fmt;
use std::sync::Arc;

use futures_util::{Stream, stream};

use super::Election;
use crate::context::Context;
use crate::error::{Error, ErrorCode, Result};
use crate::locks::queue::inspect::{self, Contender};
use crate::locks::queue::node_name::ContenderName;
use crate::locks::queue::only_holder;
use crate::locks::queue::without_lookalikes;
use crate::op::deadline::ZERO_TIMEOUT_WAIT;
use crate::op::{Deadline, Op, Retry};
use crate::path::ZnodePath;
use crate::runtime::ProcessBound;
use crate::session::{Fault, Followed, Refusal, Watch};

/// Follows the leader of an election. Returned by [`Election::watch`].
///
/// It has at most one watch on the server, which is removed when the `LeaderWatch` is dropped.
///
/// # Examples
/// ```no_run
/// # async fn example(client: zkcoord::Client) -> zkcoord::Result<()> {
/// let leaders = client.election("/leader").watch();
/// while leaders.next().await?.is_none() {}
/// println!("there is a leader");
/// # Ok(()) }
/// ```
pub struct LeaderWatch {
    election: Election,
    followed: ProcessBound<Arc<Followed<Option<Leader>>>>,
}

/// A leader, compared by its node.
#[derive(Clone, Debug)]
struct Leader(Contender);

impl PartialEq for Leader {
    fn eq(&self, other: &Leader) -> bool {
        self.0.node == other.0.node
    }
}

impl LeaderWatch {
    pub(super) fn new(election: Election) -> LeaderWatch {
        LeaderWatch { election, followed: ProcessBound::new(Arc::default()) }
    }

    /// Waits until another candidate leads than the one returned before, or none, and returns it. The first call returns the current
    /// leader at once. Leaders that follow each other faster than the calls are skipped; the latest one never is.
    ///
    /// # Errors
    /// `TIMEOUT` if the leader does not change before the deadline; `SEQUENCE_EXHAUSTED` if the leader cannot be told because the
    /// numbers of the path are used up; `INVALID_ARGUMENT`, `NOT_AUTHORIZED`, `CLOSED`, `FORKED`.
    ///
    /// # Cancel safety
    /// Safe: the next call returns a leader that a cancelled call did not deliver.
    ///
    /// # Examples
    /// ```no_run
    /// # async fn example(client: zkcoord::Client) -> zkcoord::Result<()> {
    /// let leaders = client.election("/leader").watch();
    /// println!("{:?} leads", leaders.next().await?);
    /// # Ok(()) }
    /// ```
    pub fn next(&self) -> Op<Option<Contender>> {
        Op::attempt(|| {
            let (context, path) = (self.election.context.get()?.clone(), self.election.path.clone()?);
            let followed = self.followed.get()?.clone();
            let (runtime, recipient) = (context.runtime().clone(), followed.clone());
            let follow = move |deadline: Deadline| async move {
                let next = followed.next(|| read(&context, &path), deadline.retry());
                let outcome = deadline.with_timeout_if_once(ZERO_TIMEOUT_WAIT).run(next).await;
                let leader = outcome.transpose()?.flatten().ok_or_else(|| unchanged(&path))?;
                Ok(leader.map(|Leader(contender)| contender))
            };
            Ok(Op::new(&runtime, follow).observed(move |outcome, _| {
                if let Ok(leader) = outcome {
                    recipient.mark_delivered(&leader.clone().map(Leader));
                }
            }))
        })
    }

    /// Returns a stream of the leaders, which ends after the first error.
    pub(super) fn into_leaders(self) -> impl Stream<Item = Result<Option<Contender>>> + Send + 'static {
        stream::unfold(Some(self), |watch| async {
            let watch = watch?;
            let outcome = watch.next().await;
            let continues = outcome.is_ok();
            Some((outcome, continues.then_some(watch)))
        })
    }
}

/// Reads the leader, and sets a watch that fires when it may have changed.
async fn read(context: &Context, path: &ZnodePath) -> Result<(Option<Leader>, Watch)> {
    loop {
        let queue = inspect::inspect(context, path, Retry::UntilDone).await?;
        let leader = only_holder(path, queue)?;
        let session = context.session(Retry::UntilDone).await?;
        let Ok(link) = session.link().await else { continue };
        let watched = match &leader {
            Some(leader) => link.watch(&leader.node).await.map(|(_, watch)| Some(watch)),
            None => match link.watch_children(path.as_str()).await {
                Ok((names, watch)) => without_lookalikes(&link, path.as_str(), names).await.map(|names| {
                    let has_candidate = names.iter().any(|name| ContenderName::parse(name).is_some());
                    (!has_candidate).then_some(watch)
                }),
                Err(Fault::Refused(Refusal::NoNode)) => link
                    .watch_existence(path.as_str())
                    .await
                    .map(|(exists, watch)| (!exists).then_some(watch)),
                Err(fault) => Err(fault),
            },
        };
        match watched {
            Ok(Some(watch)) => return Ok((leader.map(Leader), watch)),
            // The queue has changed since it was read, or the session has ended, so read it again.
            Ok(None) | Err(Fault::Gone | Fault::Refused(Refusal::NoNode)) => {}
            Err(Fault::Unknown) => session.wait_reconnect(&link).await,
            Err(fault) => return Err(fault.into_error(&format!("watching the election {}", path.as_str()))),
        }
    }
}

fn unchanged(path: &ZnodePath) -> Error {
    let message = format!("timed out waiting for the leader of {} to change", path.as_str());
    Error::new(ErrorCode::Timeout, message)
}

impl fmt::Debug for LeaderWatch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("LeaderWatch").field("election", &self.election).finish_non_exhaustive()
    }
}
