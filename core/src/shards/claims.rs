//! Holds the locks of a worker's shards: steps 5 and 6 of the [recipe](super).

use std::collections::{BTreeMap, BTreeSet};
use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::{AbortHandle, abortable};
use futures_util::stream::{FuturesUnordered, StreamExt};
use tokio::sync::{mpsc, watch};
use tokio::time::sleep_until;

use crate::error::Result;
use crate::locks::held::hold::Hold;
use crate::locks::{Guard, Mutex};
use crate::session::Loss;
use crate::util::time::Instant;

/// The least time between two grants of one shard, so that work that ends at once does not keep the servers busy.
const PAUSE: Duration = Duration::from_secs(1);

/// The channel by which the caller gets each shard with its guard.
pub(super) type Grants = mpsc::UnboundedSender<(u32, Guard)>;

/// Holds the shards that `own` names. Ends only with an error. Dropping it gives up all of them.
pub(super) async fn hold_all(
    mut own: watch::Receiver<BTreeSet<u32>>,
    mutex_of: impl Fn(u32) -> Mutex,
    grants: &Grants,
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
                        let (claim, handle) = abortable(hold(shard, mutex_of(shard), grants));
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

/// Step 5 for one shard. Dropping it is step 6.
async fn hold(shard: u32, mutex: Mutex, grants: &Grants) -> Result<Infallible> {
    loop {
        let guard = mutex.acquire().await?;
        let (owned, again) = (guard.holds().first().cloned().map(Owned::new), Instant::now() + PAUSE);
        // If the caller is gone, the worker is about to leave.
        drop(grants.send((shard, guard)));
        if let Some(owned) = owned {
            owned.0.held_node().ended().await;
        }
        sleep_until(again).await;
    }
}

/// A shard that the caller has. Dropping it gives the shard up.
struct Owned(Arc<Hold>);

impl Owned {
    fn new(hold: Arc<Hold>) -> Owned {
        // After any loss, the next owner waits for the end of the work. It may be this worker again.
        hold.keep_after_loss();
        Owned(hold)
    }
}

impl Drop for Owned {
    fn drop(&mut self) {
        // If the session is over, that is the reason of the loss.
        self.0.held_node().lose_if_uncertain();
        self.0.held_node().give_up(Loss::Resigned);
    }
}
