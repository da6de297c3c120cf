//! Fences that the reads of one moment share. See [`Link::fence`] for what a fence proves.
//!
//! 1. The first caller of a moment opens a group. The group waits while the tasks that are ready now have their turn, and while
//!    [`MAX_IN_FLIGHT`] fences are unanswered: a fence is a write, and many reads must not become as many writes.
//! 2. Callers that come meanwhile join the group.
//! 3. The group is closed, and its fence is sent: after the call of every caller that shares it began.
//! 4. Only then does each caller send its read, behind the fence. So fence and reads cost one round trip.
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

/// The number of unanswered fences above which further callers wait and share the next one.
const MAX_IN_FLIGHT: usize = 4;

type Boxed<T> = Pin<Box<dyn Future<Output = T> + Send>>;

/// A fence that was sent.
#[derive(Clone)]
pub(crate) struct Fence(Shared<Boxed<Result<(), Fault>>>);

/// The fences of one link.
#[derive(Debug)]
pub(super) struct Fences {
    /// One permit for each fence that may be sent.
    slots: Arc<Semaphore>,
    /// The group whose fence has not been sent yet. It is dropped with its last caller.
    open: Mutex<Option<WeakShared<Boxed<Fence>>>>,
    /// When the latest fence that the server has answered was sent.
    passed: Mutex<Option<BootInstant>>,
}

impl Default for Fences {
    fn default() -> Fences {
        let slots = Arc::new(Semaphore::new(MAX_IN_FLIGHT));
        Fences { slots, open: Mutex::default(), passed: Mutex::default() }
    }
}

impl Link {
    /// Sends a [fence](Link::fence) together with the other callers of this moment. A read that is sent after this has
    /// returned is behind the fence, and counts if the answer is `Ok`. Use it as in
    /// `join(link.send_fence().await.answer(), link.get(path))`.
    pub(crate) async fn send_fence(self: &Arc<Link>) -> Fence {
        let group = {
            let mut open = self.fences.open.lock();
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

    /// Reads a node behind a fence.
    pub(crate) async fn get_fenced(self: &Arc<Link>, path: &str) -> Result<Entry, Fault> {
        let (fenced, entry) = join(self.send_fence().await.answer(), self.get(path)).await;
        fenced.and(entry)
    }

    /// Returns whether the server has answered a fence that was sent no longer than `age` ago. It belonged to a quorum then.
    pub(crate) fn was_fenced_within(&self, age: Duration) -> bool {
        let passed = *self.fences.passed.lock();
        passed.is_some_and(|sent| sent.until(BootInstant::now()) < age)
    }
}

impl Fence {
    /// Waits for the answer.
    pub(crate) async fn answer(self) -> Result<(), Fault> {
        self.0.await
    }
}

/// Does steps 1 and 3.
fn send(link: Arc<Link>) -> Boxed<Fence> {
    Box::pin(async move {
        tokio::task::yield_now().await;
        let slot = link.fences.slots.clone().acquire_owned().await;
        *link.fences.open.lock() = None;
        let sent = BootInstant::now();
        let fence: Boxed<_> = Box::pin(async move {
            // Held until the answer.
            let _slot = slot;
            link.fence().await?;
            *link.fences.passed.lock() = Some(sent);
            Ok(())
        });
        let answer = fence.shared();
        // The first poll sends it. If the answer is there already, because the link has ended, the callers find it too.
        let _answer = poll!(answer.clone());
        Fence(answer)
    })
}
