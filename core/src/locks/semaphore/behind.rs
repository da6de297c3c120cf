//! Decides whether a call that is behind others at the gate would have to wait for permits.
//!
//! A try, or a call with `max_waiters`, must not fail only because the gate is taken: the callers ahead may get their permits at
//! once. So it waits until one of these is certain:
//!
//! 1. Too few permits are free.
//! 2. The caller at the gate waits for more permits than are free. It shows that by rewriting the data of its gate node. (A
//!    caller that asks for one permit, as Curator's always do, need not: it waits only while none is free.)

use std::sync::Arc;

use futures_util::future::join;
use tokio::sync::Notify;

use super::count::{Stored, children, count_held, subject};
use crate::context::Context;
use crate::error::{Error, Result};
use crate::locks::queue::{Blocker, first_contender};
use crate::op::OneAcquire;
use crate::path::ZnodePath;
use crate::session::{BatchedLink, Fault, Names, Refusal, WatchEvent};

/// The callers at the gate, when it is certain that they have to wait for permits.
pub(super) struct Taken {
    /// The number of permits that are held.
    pub(super) held: usize,
    queue: Names,
}

/// Observes the gate for a try, or for a call with `max_waiters`, while others are ahead of it.
pub(super) struct GateObserver {
    pub(super) context: Arc<Context>,
    pub(super) path: ZnodePath,
    pub(super) leases: ZnodePath,
    pub(super) gate: ZnodePath,
    pub(super) total: usize,
    pub(super) wanted: usize,
    /// Notified when others are ahead at the gate.
    pub(super) others: Arc<Notify>,
}

impl GateObserver {
    /// Returns when the try must wait for others, with the number of permits that are held. Does not return as long as that is not
    /// certain.
    ///
    /// # Errors
    /// `INVALID_ARGUMENT` if the semaphore has another number of permits.
    pub(super) async fn until_taken(self) -> Result<usize> {
        // After a lost connection, the gate's attempt lists the queue again, and sends another notification.
        loop {
            self.others.notified().await;
            let link = self.context.supervisor().session_now().and_then(|session| session.linked_now());
            if let Some(taken) = self.taken(link).await? {
                return Ok(taken.held);
            }
        }
    }

    /// Returns when the call would have to wait behind too many others, with that error. `blocker` is its predecessor at the gate.
    pub(super) async fn until_too_many(self, options: &OneAcquire, blocker: &Blocker) -> Error {
        loop {
            self.others.notified().await;
            let link = self.context.supervisor().session_now().and_then(|session| session.linked_now());
            // After a lost connection, the gate's attempt lists the queue again, and sends another notification.
            let waiters = match self.taken(link).await {
                Ok(Some(taken)) => blocker.ahead_in(&taken.queue),
                Ok(None) => continue,
                Err(error) => return error,
            };
            if let Err(error) = options.check(waiters, &subject(&self.path, self.total, self.wanted)) {
                return error;
            }
        }
    }

    /// Returns when it is certain that the caller at the gate waits for permits. Returns `None` if no server answers.
    async fn taken(&self, link: Option<Arc<BatchedLink>>) -> Result<Option<Taken>> {
        let Some(link) = link else { return Ok(None) };
        // Check the total first, because with a wrong total the permits may never seem to be taken.
        let Ok(stored) = Stored::read(&link, &self.path).await else { return Ok(None) };
        stored.check(&self.path, self.total)?;
        Ok(self.wait_until_taken(&link).await.ok())
    }

    async fn wait_until_taken(&self, link: &Arc<BatchedLink>) -> Result<Taken, Fault> {
        loop {
            let (held, queue) = join(children(link, &self.leases), children(link, &self.gate)).await;
            let (held, queue) = (count_held(held?.as_ref()), queue?);
            if held + self.wanted > self.total {
                return Ok(Taken { held, queue });
            }
            let Some(first) = first_contender(&queue) else { continue };
            if waits(link, &self.gate.child(first)).await? {
                return Ok(Taken { held, queue });
            }
        }
    }
}

/// Rewrites the gate node of a caller that waits although some permits are free, so that tries behind it stop waiting.
pub(super) async fn mark(link: &BatchedLink, gate_node: &str, identity: &str) {
    if let Err(fault) = link.set(gate_node, identity.as_bytes()).await {
        tracing::debug!(gate_node, ?fault, "cannot mark the gate of a semaphore");
    }
}

/// Returns `true` if the caller that is first at the gate waits there for permits, and `false` when it is gone.
async fn waits(link: &BatchedLink, node: &str) -> Result<bool, Fault> {
    loop {
        match link.watch_entry(node).await {
            Ok((entry, _)) if entry.version > 0 => return Ok(true),
            Ok((_, mut watch)) => match watch.wait().await {
                WatchEvent::Deleted => return Ok(false),
                WatchEvent::Changed => {}
                WatchEvent::LinkEnded => return Err(Fault::Unknown),
            },
            Err(Fault::Refused(Refusal::NoNode)) => return Ok(false),
            Err(fault) => return Err(fault),
        }
    }
}
