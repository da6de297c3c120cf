//! Decides whether a call that is queued at the *gate*, the semaphore's internal mutex, would have to wait for permits.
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

use super::count::{StoredTotal, children, count_held, subject};
use crate::context::Context;
use crate::error::{Error, Result};
use crate::locks::queue::{Blocker, first_contender};
use crate::op::AcquireCall;
use crate::path::ZnodePath;
use crate::session::{BatchedLink, Fault, Names, Refusal, WatchEvent};

/// The state of the semaphore at a moment when the call would certainly have to wait for permits.
pub(super) struct Contention {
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
    /// Waits until it is certain that a `try_acquire` cannot get its permits without waiting. Returns the number of held permits.
    ///
    /// # Errors
    /// `INVALID_ARGUMENT` if the semaphore has another number of permits.
    pub(super) async fn until_taken(self) -> Result<usize> {
        // If the connection is lost, loop and wait again. After reconnecting, the attempt on the gate lists its queue and
        // notifies `others` again.
        loop {
            self.others.notified().await;
            let link = self.context.supervisor().session_now().and_then(|session| session.linked_now());
            if let Some(taken) = self.taken(link).await? {
                return Ok(taken.held);
            }
        }
    }

    /// Waits until it is certain that the call's `max_waiters` is exceeded, and returns the error for that. `blocker` is the
    /// call's predecessor at the gate.
    pub(super) async fn until_max_waiters_exceeded(self, options: &AcquireCall, blocker: &Blocker) -> Error {
        loop {
            self.others.notified().await;
            let link = self.context.supervisor().session_now().and_then(|session| session.linked_now());
            // `None` means that no server answered, so wait again. After reconnecting, the attempt on the gate lists its queue
            // and notifies `others` again.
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

    /// Waits until too few permits are free for this call, or the gate's holder is itself waiting for permits. Returns `None` if
    /// no server answers.
    async fn taken(&self, link: Option<Arc<BatchedLink>>) -> Result<Option<Contention>> {
        let Some(link) = link else { return Ok(None) };
        // Check the total first, because with a wrong total the permits may never seem to be taken.
        let Ok(stored) = StoredTotal::read(&link, &self.path).await else { return Ok(None) };
        stored.check(&self.path, self.total)?;
        Ok(self.wait_until_taken(&link).await.ok())
    }

    async fn wait_until_taken(&self, link: &Arc<BatchedLink>) -> Result<Contention, Fault> {
        loop {
            let (held, queue) = join(children(link, &self.leases), children(link, &self.gate)).await;
            let (held, queue) = (count_held(held?.as_ref()), queue?);
            if held + self.wanted > self.total {
                return Ok(Contention { held, queue });
            }
            let Some(first) = first_contender(&queue) else { continue };
            if is_waiting_for_permits(link, &self.gate.child(first)).await? {
                return Ok(Contention { held, queue });
            }
        }
    }
}

/// Signals that the gate's holder is waiting for more permits than are free, by rewriting its node to raise the version. The
/// `try_acquire` calls behind it see that and give up.
pub(super) async fn mark_as_waiting(link: &BatchedLink, gate_node: &str, identity: &str) {
    if let Err(fault) = link.set(gate_node, identity.as_bytes()).await {
        tracing::debug!(gate_node, ?fault, "cannot mark the gate of a semaphore");
    }
}

/// Watches the node of the gate's holder. Returns `true` once the holder signals that it is waiting for permits, or `false` once
/// its node is deleted.
async fn is_waiting_for_permits(link: &BatchedLink, node: &str) -> Result<bool, Fault> {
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
