//! Acquiring permits. The nodes are those of Curator's `InterProcessSemaphoreV2`: each child of `<path>/leases` is a permit that
//! is held, and callers queue at the *gate*, `<path>/locks`. Curator holds the gate like a mutex while it counts. Here a caller
//! may *pass* those ahead of it, if it leaves enough permits for them.
//!
//! 1. Create a node at the gate, whose name states the permits wanted and the total (`queue/`). A crowd of tries may wait for that
//!    (`tries.rs`). The client's [dispatcher](super::dispatcher) then runs the next steps, for all its calls together.
//! 2. List the gate, and then the leases. This is a *count*. It shares the
//!    round trip of step 1.
//! 3. Add up the leases, the own permits, and those that are wanted ahead. A node of Curator wants one. No caller passes any other
//!    node unless its name states the caller's own total. For those of zkcoord 0.3, the stored total counts.
//! 4. If the sum is within the total, one transaction deletes the node at the gate, and creates the nodes
//!    `<path>/leases/_c_<uuid>-lease-`.
//! 5. Otherwise wait for a change, and go on at step 2. No permit is held meanwhile. A try gives up instead, once it is certain
//!    that it would have to wait for a release.
//! 6. If the response to step 4 is lost, send a quorum sync, and look for the uuid. If the session or the node at the gate is gone,
//!    go on at step 1.
//!
//! No caller exceeds its own total, because it has counted all that queued before it: each was still at the gate, or had
//! its leases already. A lagging server does no harm, because the count follows the caller's own create, and a client's reads never
//! go backwards. A large request is never delayed, because whoever passes it has the same total, and leaves room for it.

use std::sync::Arc;

use tokio::sync::oneshot;

use super::callers::Callers;
use super::dispatcher::{Arrival, Message};
use super::request::{Request, Verdict};
use super::tries::Try;
use crate::context::Context;
use crate::error::{Error, Result};
use crate::locks::acquire::{Attempt, Explanation};
use crate::locks::guard::Guard;
use crate::locks::queue::node_name::{Kind, Scheme};
use crate::locks::queue::{BEHIND_OWN_CALL, Gate, LockAttempt, is_connected};
use crate::locks::wait_reason::WaitReason;
use crate::path::ZnodePath;
use crate::session::{Created, Search, Session};

/// The number of directory levels that a new semaphore needs for its gate: `<path>` and `<path>/locks`.
const GATE_LEVELS: u8 = 2;

/// One attempt to acquire permits. Dropping it leaves the queue, in the background.
pub(super) struct PermitAttempt {
    context: Arc<Context>,
    callers: Arc<Callers>,
    request: Arc<Request>,
    as_try: Option<Try>,
    gate: LockAttempt,
    queued: Option<Queued>,
}

/// A node at the gate that the dispatcher is responsible for.
struct Queued {
    session: Arc<Session>,
    node: Created,
    verdict: oneshot::Receiver<Verdict>,
}

impl PermitAttempt {
    pub(super) fn new(
        context: Arc<Context>,
        path: ZnodePath,
        total: usize,
        request: Request,
    ) -> PermitAttempt {
        let callers = Callers::of(&context, path, total);
        let as_try = request.is_try.then(|| Try::new(callers.tries.clone(), request.wanted));
        let mut gate = LockAttempt::new(
            context.clone(),
            callers.layout.gate.clone(),
            Some(Scheme::Curator),
            Kind::Mutex,
        );
        if let Some(options) = request.options.clone() {
            // The gate reports a standing only if the call is parked. The dispatcher reports all others.
            let subject = callers.layout.subject(request.wanted);
            gate = gate.on_standing(None, move |standing| options.queue(standing.waiters, &subject));
        }
        gate.identity = request.identity.clone();
        gate.search = Search::new(GATE_LEVELS);
        let (notified, needs_position) = (callers.clone(), request.is_try || request.options.is_some());
        let on_sent = move |session: &Arc<Session>| notified.post(session, Message::Sent { needs_position });
        gate.gate = Some(Box::new(Gate { permits: request.wanted, total, on_sent: Box::new(on_sent) }));
        PermitAttempt { context, callers, request: Arc::new(request), as_try, gate, queued: None }
    }

    /// Queues at the gate (step 1), and waits for the dispatcher's verdict.
    async fn queue(&mut self) -> Result<(Arc<Session>, Verdict)> {
        let (session, node) = Box::pin(self.gate.join()).await?;
        let (reply, verdict) = oneshot::channel();
        let is_new_semaphore = self.gate.created_directories >= GATE_LEVELS.into();
        let arrival = Arrival {
            node: node.path.clone(),
            token: node.czxid as u64,
            request: self.request.clone(),
            reply,
            is_new_semaphore,
        };
        self.callers.post(&session, Message::Arrived(arrival));
        let queued = self.queued.insert(Queued { session: session.clone(), node, verdict });
        let verdict = (&mut queued.verdict).await.unwrap_or_else(|_| match session.is_gone() {
            true => Verdict::Requeue,
            false => Verdict::Failed(Error::internal("the task that counts the permits panicked")),
        });
        self.queued = None;
        Ok((session, verdict))
    }

    /// Tells the dispatcher that the call has given up. This must precede the delete of its node, which would fail the
    /// transaction for the other calls too.
    fn withdraw(&mut self) -> Option<oneshot::Receiver<Verdict>> {
        self.as_try.iter_mut().for_each(Try::end);
        let Queued { session, node, verdict } = self.queued.take()?;
        self.callers.post(&session, Message::Left(node.path));
        Some(verdict)
    }

    /// Returns whether the call has waited for other tries, or waits for a count while earlier calls have found too few permits.
    fn is_behind_own_calls(&self) -> bool {
        let awaits_count = self.queued.is_some() && !self.request.is_being_served();
        self.as_try.as_ref().is_some_and(Try::has_met_contention)
            || awaits_count && self.callers.tries.are_permits_short()
    }
}

impl Attempt for PermitAttempt {
    async fn acquire(&mut self) -> Result<Option<Guard>> {
        if let Some(as_try) = &mut self.as_try
            && let Err(held) = Box::pin(as_try.admit()).await
        {
            self.request.note_shortage(held);
            return Ok(None);
        }
        loop {
            let (session, verdict) = self.queue().await?;
            match verdict {
                Verdict::Granted(guard) => {
                    self.gate.forget_node();
                    return Ok(Some(guard));
                }
                Verdict::Refused { held } => {
                    self.as_try.iter().for_each(|as_try| as_try.share_refusal(held));
                    return Ok(None);
                }
                Verdict::Failed(error) => return Err(error),
                Verdict::Requeue => self.gate.leave_in_background(),
                Verdict::StepAside => {
                    self.gate.leave_in_background();
                    let _confirmed_or_gone = Box::pin(session.confirm()).await;
                }
            }
        }
    }

    async fn leave(&mut self) {
        // Wait for a transaction that is in flight, because it may create permits for this call.
        if let Some(verdict) = self.withdraw().filter(|_| self.request.is_being_served())
            && let Ok(Verdict::Granted(guard)) = verdict.await
        {
            self.gate.forget_node();
            if let Err(error) = guard.release().await {
                tracing::warn!(%error, "the permits of a semaphore were not released");
            }
        }
        self.gate.leave().await;
    }

    fn subject(&self) -> String {
        self.callers.layout.subject(self.request.wanted)
    }

    fn wait_reason(&self) -> WaitReason {
        match self.request.standing() {
            _ if !is_connected(&self.context) => WaitReason::NOT_CONNECTED,
            Some(standing) => WaitReason::contended(standing.describe(self.callers.layout.total)),
            None if self.is_behind_own_calls() || self.gate.is_parked() => {
                WaitReason::contended(BEHIND_OWN_CALL)
            }
            None => WaitReason::NO_ANSWER,
        }
    }

    fn first_position(&self) -> usize {
        self.request.first_position()
    }

    fn explanation(&self) -> Option<Explanation> {
        // Ask the server who holds the permits only if the call has had to wait. Otherwise the server has caused the timeout.
        let standing = self.request.standing()?;
        Some(Box::pin(standing.explain(self.context.clone(), self.callers.layout.clone())))
    }

    fn is_behind(&self) -> bool {
        !self.request.is_being_served() && (self.request.standing().is_some() || self.is_behind_own_calls())
    }
}

impl Drop for PermitAttempt {
    fn drop(&mut self) {
        self.withdraw();
    }
}
