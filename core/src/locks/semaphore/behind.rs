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

use super::count::{StoredTotal, children, count_held};
use crate::context::Context;
use crate::error::Result;
use crate::locks::queue::first_contender;
use crate::path::ZnodePath;
use crate::session::{BatchedLink, Fault, Names, Refusal, WatchEvent};

/// The state of the semaphore at a moment when the call would certainly have to wait for permits.
pub(super) struct Contention {
    /// The number of permits that are held.
    pub(super) held: usize,
    /// The contenders at the gate.
    pub(super) queue: Names,
}

/// Observes the gate for a call while others are ahead of it.
pub(super) struct GateObserver {
    pub(super) context: Arc<Context>,
    pub(super) path: ZnodePath,
    pub(super) leases: ZnodePath,
    pub(super) gate: ZnodePath,
    pub(super) total: usize,
    pub(super) wanted: usize,
}

impl GateObserver {
    /// Waits until too few permits are free for this call, or the gate's holder is itself waiting for permits. Returns `None` if
    /// the session has ended, or the nodes cannot be read.
    ///
    /// # Errors
    /// `INVALID_ARGUMENT` if the semaphore has another number of permits.
    pub(super) async fn taken(&self) -> Result<Option<Contention>> {
        let Some(session) = self.context.supervisor().session_now() else { return Ok(None) };
        loop {
            let Ok(link) = session.caught_up_link().await else { return Ok(None) };
            let taken = match StoredTotal::read(&link, &self.path).await {
                Ok(stored) => {
                    // Check the total first, because with a wrong total the permits may never seem to be taken.
                    stored.check(&self.path, self.total)?;
                    self.wait_until_taken(&link).await
                }
                Err(fault) => Err(fault),
            };
            match taken {
                Err(Fault::Unknown) => session.wait_reconnect(&link).await,
                taken => return Ok(taken.ok()),
            }
        }
    }

    /// Like [`taken`](GateObserver::taken), but also returns if the connection is lost.
    pub(super) async fn until_short(&self) {
        if let Some(link) = self.context.supervisor().session_now().and_then(|session| session.linked_now()) {
            drop(self.wait_until_taken(&link).await);
        }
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
