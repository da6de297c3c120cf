//! Lets concurrent reads share one quorum sync. See [`Link::quorum_sync`] for what that proves.
//!
//! 1. The first caller opens a group. The group waits until all runnable tasks have run, and until fewer than [`MAX_IN_FLIGHT`]
//!    quorum syncs are in flight. The wait pays off because a quorum sync is a write, which is too expensive to send for every read.
//! 2. Callers that come meanwhile join the group.
//! 3. The group is closed, and its quorum sync is sent. It is thus later than the start of every call that shares it.
//! 4. Each caller then sends its read, without waiting for the response. So the quorum sync and the reads cost one round trip.
//!
//! A group is a shared future that any of its callers can poll, so cancelling one caller does not affect the others.

use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::{FutureExt, Shared, WeakShared, join};
use futures_util::poll;
use parking_lot::Mutex;
use tokio::sync::Semaphore;

use super::Link;
use crate::session::protocol::{Entry, Fault};
use crate::util::time::BootInstant;

/// The maximum number of quorum syncs in flight. Further callers wait, and share the next one.
const MAX_IN_FLIGHT: usize = 4;

type Boxed<T> = Pin<Box<dyn Future<Output = T> + Send>>;

/// A quorum sync that was sent.
#[derive(Clone)]
pub(crate) struct QuorumSync(Shared<Boxed<Result<(), Fault>>>);

/// The quorum syncs of one link.
#[derive(Debug)]
pub(super) struct QuorumSyncs {
    /// One permit for each quorum sync that may be sent.
    slots: Arc<Semaphore>,
    /// The group whose quorum sync has not been sent yet. It is dropped with its last caller.
    open: Mutex<Option<WeakShared<Boxed<QuorumSync>>>>,
    /// When the latest quorum sync that the server has answered was sent.
    last_success: Mutex<Option<BootInstant>>,
}

impl Default for QuorumSyncs {
    fn default() -> QuorumSyncs {
        let slots = Arc::new(Semaphore::new(MAX_IN_FLIGHT));
        QuorumSyncs { slots, open: Mutex::default(), last_success: Mutex::default() }
    }
}

impl Link {
    /// Sends a [quorum sync](Link::quorum_sync), shared with concurrent callers. A read that is sent after this returns is up to
    /// date if the quorum sync succeeds. Use it as in `join(link.send_quorum_sync().await.answer(), link.get(path))`.
    pub(crate) async fn send_quorum_sync(self: &Arc<Link>) -> QuorumSync {
        let group = {
            let mut open = self.quorum_syncs.open.lock();
            match open.as_ref().and_then(WeakShared::upgrade) {
                Some(group) => group,
                None => {
                    let group = send(self.clone()).shared();
                    *open = group.downgrade();
                    group
                }
            }
        };
        group.await
    }

    /// Sends a quorum sync and then reads the node, so that the result is up to date.
    pub(crate) async fn get_quorum_synced(self: &Arc<Link>, path: &str) -> Result<Entry, Fault> {
        let (quorum_synced, entry) = join(self.send_quorum_sync().await.answer(), self.get(path)).await;
        quorum_synced.and(entry)
    }

    /// Returns whether a quorum sync that was sent within the last `age` has succeeded, so that the server belonged to a quorum
    /// then.
    pub(crate) fn was_quorum_synced_within(&self, age: Duration) -> bool {
        let last_success = *self.quorum_syncs.last_success.lock();
        last_success.is_some_and(|sent| sent.until(BootInstant::now()) < age)
    }
}

impl QuorumSync {
    /// Waits for the answer.
    pub(crate) async fn answer(self) -> Result<(), Fault> {
        self.0.await
    }
}

/// Returns the future of a new group, which waits for more callers and then sends the quorum sync (steps 1 and 3).
fn send(link: Arc<Link>) -> Boxed<QuorumSync> {
    Box::pin(async move {
        tokio::task::yield_now().await;
        let slot = link.quorum_syncs.slots.clone().acquire_owned().await;
        *link.quorum_syncs.open.lock() = None;
        let sent = BootInstant::now();
        let quorum_sync: Boxed<_> = Box::pin(async move {
            // Keep the slot until the response arrives.
            let _slot = slot;
            link.quorum_sync().await?;
            *link.quorum_syncs.last_success.lock() = Some(sent);
            Ok(())
        });
        let answer = quorum_sync.shared();
        // Poll once to send the request. If that already completes it, `Shared` keeps the result for the callers.
        let _answer = poll!(answer.clone());
        QuorumSync(answer)
    })
}
