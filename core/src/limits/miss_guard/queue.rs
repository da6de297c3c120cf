//! What a lookup watches for while others are ahead in the key's queue: step 3.

use std::time::Duration;

use futures_util::future::join;
use tokio::sync::Notify;

use super::key::{Key, LastRead};
use crate::error::Result;
use crate::op::Retry;
use crate::session::{Fault, Refusal};

/// How much longer than `load_timeout` a holder may stay. A live holder leaves by itself meanwhile, so that only the next caller loads.
const RELEASE_MARGIN: Duration = Duration::from_millis(250);

/// Why a lookup leaves the queue without the lock.
pub(super) enum Outcome {
    Missed(LastRead),
    Found,
    /// The holder has exceeded `load_timeout` without releasing the lock.
    Overdue,
}

/// Waits until others are ahead in the queue, and there is no more reason to wait for them. `is_fresh` tells whether the
/// lookup has queued right after its `first_read`.
pub(super) async fn watch(
    key: &Key,
    behind: &Notify,
    first_read: &LastRead,
    is_fresh: bool,
    load_timeout: Duration,
) -> Result<Outcome> {
    behind.notified().await;
    tokio::select! {
        biased;
        outcome = wait_for_verdict(key, behind, first_read, is_fresh) => outcome,
        overdue = wait_until_overdue(key, load_timeout) => overdue.map(|()| Outcome::Overdue),
    }
}

async fn wait_for_verdict(
    key: &Key,
    behind: &Notify,
    first_read: &LastRead,
    is_fresh: bool,
) -> Result<Outcome> {
    // Don't compare with an old read, because the writes since then would add up to a signal.
    let mut before = is_fresh.then(|| first_read.clone());
    loop {
        let (watch, read) = key
            .request(Retry::UntilDone, |link| async move {
                // Set the watch before reading, so that a change right after the read is not missed.
                let (watch, read) = join(link.watch(key.path()), key.read_over(&link)).await;
                match watch {
                    Ok((_, watch)) => Ok((Some(watch), read?)),
                    Err(Fault::Refused(Refusal::NoNode)) => Ok((None, read?)),
                    Err(fault) => Err(fault),
                }
            })
            .await?;
        let read = read?;
        if read.answers(first_read) {
            return Ok(Outcome::Missed(read));
        }
        if before.is_some_and(|before| read.signals_hit(&before)) {
            return Ok(Outcome::Found);
        }
        before = Some(read);
        match watch {
            Some(mut watch) => drop(watch.wait().await),
            // The key's node is gone, and with it this lookup's node in the queue. Wait until the attempt has queued again.
            None => behind.notified().await,
        }
    }
}

async fn wait_until_overdue(key: &Key, load_timeout: Duration) -> Result<()> {
    let mut before = None;
    loop {
        let holder = key.contenders(Retry::UntilDone).await?.into_iter().next();
        if holder.is_some() && holder == before {
            return Ok(());
        }
        before = holder;
        tokio::time::sleep(load_timeout + RELEASE_MARGIN).await;
    }
}
