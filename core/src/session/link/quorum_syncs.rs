//! QuorumSyncs that the reads of one moment share. See [`Link::quorum_sync`] for what a quorum sync proves.
//!
//! 1. The first caller of a moment opens a group. The group waits while the tasks that are ready now have their turn, and while
//!    [`MAX_IN_FLIGHT`] quorum syncs are unanswered: a quorum sync is a write, and many reads must not become as many writes.
//! 2. Callers that come meanwhile join the group.
//! 3. The group is closed, and its quorum sync is sent: after the call of every caller that shares it began.
//! 4. Only then does each caller send its read, behind the quorum sync. So quorum sync and reads cost one round trip.
//!
//! The callers drive the group together, and any of them may stop waiting.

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

/// The number of unanswered quorum syncs above which further callers wait and share the next one.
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
    passed: Mutex<Option<BootInstant>>,
}

impl Default for QuorumSyncs {
    fn default() -> QuorumSyncs {
        let slots = Arc::new(Semaphore::new(MAX_IN_FLIGHT));
        QuorumSyncs { slots, open: Mutex::default(), passed: Mutex::default() }
    }
}

impl Link {
    /// Sends a [quorum sync](Link::quorum_sync) together with the other callers of this moment. A read that is sent after this has
    /// returned is behind the quorum sync, and counts if the answer is `Ok`. Use it as in
    /// `join(link.send_quorum_sync().await.answer(), link.get(path))`.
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

    /// Reads a node behind a quorum sync.
    pub(crate) async fn get_quorum_synced(self: &Arc<Link>, path: &str) -> Result<Entry, Fault> {
        let (quorum_synced, entry) = join(self.send_quorum_sync().await.answer(), self.get(path)).await;
        quorum_synced.and(entry)
    }

    /// Returns whether the server has answered a quorum sync that was sent no longer than `age` ago. It belonged to a quorum then.
    pub(crate) fn was_quorum_synced_within(&self, age: Duration) -> bool {
        let passed = *self.quorum_syncs.passed.lock();
        passed.is_some_and(|sent| sent.until(BootInstant::now()) < age)
    }
}

impl QuorumSync {
    /// Waits for the answer.
    pub(crate) async fn answer(self) -> Result<(), Fault> {
        self.0.await
    }
}

/// Does steps 1 and 3.
fn send(link: Arc<Link>) -> Boxed<QuorumSync> {
    Box::pin(async move {
        tokio::task::yield_now().await;
        let slot = link.quorum_syncs.slots.clone().acquire_owned().await;
        *link.quorum_syncs.open.lock() = None;
        let sent = BootInstant::now();
        let quorum_sync: Boxed<_> = Box::pin(async move {
            // Held until the answer.
            let _slot = slot;
            link.quorum_sync().await?;
            *link.quorum_syncs.passed.lock() = Some(sent);
            Ok(())
        });
        let answer = quorum_sync.shared();
        // The first poll sends it. If the answer is there already, because the link has ended, the callers find it too.
        let _answer = poll!(answer.clone());
        QuorumSync(answer)
    })
}
