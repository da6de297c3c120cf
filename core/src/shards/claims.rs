//! Holds the locks of a worker's shards: steps 5, 6 and 8 of the [recipe](super).

use std::collections::{BTreeMap, BTreeSet};
use std::convert::Infallible;
use std::time::Duration;

use futures_util::future::{AbortHandle, abortable};
use futures_util::stream::{FuturesUnordered, StreamExt};
use tokio::sync::{Mutex, watch};
use tokio::time::sleep;

use super::{LOCKS, Shards, WORKERS, stalled};
use crate::context::{Context, PerClient};
use crate::error::Result;
use crate::path::ZnodePath;
use crate::session::Session;
use crate::util::time::{Instant, sleep_until};
use crate::util::weak_map::WeakMap;
use crate::work::{Backoff, Dispatcher};

/// The least time between two grants of one shard, so that work that ends at once does not keep the servers busy.
const MIN_GRANT_INTERVAL: Duration = Duration::from_secs(1);

/// A local mutex for each shard, held until the shard's function has ended. It keeps two calls from overlapping in one process,
/// where no fencing token protects their shared state.
#[derive(Default)]
struct LocalShardLocks(WeakMap<ZnodePath, Mutex<()>>);

impl PerClient for LocalShardLocks {
    fn for_client(_: &Context) -> LocalShardLocks {
        LocalShardLocks::default()
    }
}

/// The state that one worker needs to acquire and hold its shards. It outlives the worker's sessions.
pub(super) struct Claims {
    pub(super) shards: Shards,
    pub(super) dispatcher: Dispatcher,
    /// Counts the guards and pieces of work that the caller still has. Each holds a receiver, so `closed()` waits for all of
    /// them.
    pub(super) in_use: watch::Sender<()>,
}

impl Claims {
    /// Holds the locks of the shards in `own`, and follows changes to that set. Returns only with an error. Dropping the future
    /// gives up all shards.
    pub(super) async fn hold_all(
        &self,
        session: &Session,
        worker: &str,
        mut own: watch::Receiver<BTreeSet<u32>>,
    ) -> Result<Infallible> {
        let (mut claims, mut claimed) = (FuturesUnordered::new(), BTreeMap::<u32, AbortHandle>::new());
        loop {
            tokio::select! {
                biased;
                Ok(()) = own.changed() => {
                    let shards = own.borrow_and_update().clone();
                    claimed.iter().filter(|(shard, _)| !shards.contains(shard)).for_each(|(_, claim)| claim.abort());
                    claimed.retain(|_, claim| !claim.is_aborted());
                    for shard in shards {
                        claimed.entry(shard).or_insert_with(|| {
                            let (claim, handle) = abortable(self.hold(session, worker, shard));
                            claims.push(claim);
                            handle
                        });
                    }
                }
                Some(ended) = claims.next() => if let Ok(failed) = ended {
                    return failed;
                },
            }
        }
    }

    /// Acquires one shard and offers it to the caller, again and again (step 5). Dropping the future gives the shard up (step 6).
    async fn hold(&self, session: &Session, worker: &str, shard: u32) -> Result<Infallible> {
        let path = self.shards.path.clone()?.join(&format!("{LOCKS}/{shard}"));
        let turn =
            self.shards.context.get()?.shared::<LocalShardLocks>().0.get(path.clone(), |_| Mutex::new(()));
        let (mutex, mut backoff) = (self.shards.mutex.at(path), Backoff::default());
        loop {
            let turn = tokio::select! {
                biased;
                turn = turn.clone().lock_owned() => turn,
                never = self.announce_stall_after(sleep(session.grace()), worker, shard) => match never {},
            };
            let guard = mutex.acquire().await?;
            // Keep the node after any loss, so that the next owner waits for the work to end.
            guard.hold()?.keep_after_loss();
            guard.hold()?.attach(Box::new(self.in_use.subscribe()));
            let (kept, again) =
                (Box::new((turn, self.in_use.subscribe())), Instant::now() + MIN_GRANT_INTERVAL);
            let node = guard.hold()?.held_node().clone();
            let grace = async {
                node.retention_ended().await;
                node.clone().grace_ended().await;
                node.code_ended().await;
            };
            let retry = tokio::select! {
                biased;
                retry = self.dispatcher.offer(Some(shard), guard, kept, &mut backoff) => retry?,
                never = self.announce_stall_after(grace, worker, shard) => match never {},
            };
            sleep_until(retry.max(again)).await;
        }
    }

    /// After `grace`, asks the other workers to serve the shard, until this future is dropped (step 8).
    async fn announce_stall_after(
        &self,
        grace: impl Future<Output = ()>,
        worker: &str,
        shard: u32,
    ) -> Infallible {
        grace.await;
        let notice = Box::pin(self.shards.join(WORKERS, &stalled::notice(worker, shard))).await;
        if let Err(error) = &notice {
            tracing::warn!(shard, %error, "could not ask other workers to serve a shard whose function hangs");
        }
        std::future::pending().await
    }
}
