//! Acquiring permits. The nodes are those of Curator's `InterProcessSemaphoreV2`:
//!
//! 1. Acquire the gate, a mutex at `<path>/locks` (`queue/`). Only its holder counts and acquires permits. The calls of one client
//!    go there together (`callers.rs`). Tries wait for callers that are only passing through (`behind.rs`).
//! 2. Delete the permits that this client has lost. List `<path>/leases` and watch it, and read the number of permits
//!    (`count.rs`). Every child is a permit that is held. No sync is needed: this link's server has shown the gate to be free,
//!    and earlier callers created their permits before they left the gate. A new link begins with a quorum sync
//!    (`Session::caught_up_link`). If the gate was free, step 1 may already have shown enough free permits: it has read both nodes
//!    (`queue/read_ahead.rs`), or has created the semaphore.
//! 3. If enough are free, create as many nodes `<path>/leases/_c_<uuid>-lease-` as wanted in one `multi`, which also checks that
//!    the gate's node still exists, and stores the number of permits if there is none. The server does all or nothing. If the next
//!    callers at the gate are of the same client, and there are permits for them too, the `multi` creates theirs, and deletes their
//!    nodes at the gate. Release the gate in the background.
//! 4. If too few are free, wait for a change of the list or of the number of permits, then go on at step 2. The gate stays held,
//!    so no other caller overtakes. If the stored total changes and no longer matches the caller's, the caller fails and leaves
//!    the gate. No permit is held while waiting for more. A caller that waits although some permits are free marks its node at
//!    the gate, so that the tries behind it give up.
//! 5. If the connection is lost, send a quorum sync over the new one, then look for the uuid. If it is found, the permits are acquired;
//!    if not, they were not created and never will be: go on at step 2. If the session or the gate's node is gone, go on at step 1.
//! 6. An attempt that gives up finds out whether its `multi` was applied. If so, it releases its own permits, and hands the other
//!    callers in the `multi` their permits. Then it releases the gate.

mod grant;
mod transaction;

use std::sync::Arc;
use std::sync::atomic::Ordering;

use tokio::sync::Notify;

use super::behind::GateObserver;
use super::callers::Caller;
use super::count::{self, LEASES};
use crate::context::Context;
use crate::error::Result;
use crate::locks::acquire::{Attempt, Explanation};
use crate::locks::guard::Guard;
use crate::locks::queue::node_name::{Kind, Scheme};
use crate::locks::queue::{LockAttempt, ReadAhead, first_contender, is_connected};
use crate::locks::standing::Standing;
use crate::locks::wait_reason::WaitReason;
use crate::op::{AcquireCall, CallOptions, Retry};
use crate::path::ZnodePath;
use crate::session::{Search, TrackedNode, Watch};
use grant::RoundOutcome;
use transaction::{PermitRequest, Transaction, resolve_transaction};

/// The number of directory levels that a new semaphore needs for its gate: `<path>` and `<path>/locks`.
const GATE_LEVELS: u8 = 2;

/// One attempt to acquire permits. Dropping it leaves the queue, in the background.
pub(super) struct PermitAttempt {
    context: Arc<Context>,
    path: ZnodePath,
    leases: ZnodePath,
    request: Arc<PermitRequest>,
    retry: Retry,
    options: CallOptions,
    gate_path: ZnodePath,
    gate_attempt: LockAttempt,
    /// Notified when other callers are ahead at the gate, and the call must not wait if they wait for permits.
    others: Arc<Notify>,
    caller: Arc<Caller>,
    gate: Option<Guard>,
    /// `true` once the attempt has rewritten its gate node, to show that it waits for permits (`behind.rs`).
    is_marked: bool,
    /// `true` once the attempt has waited for permits.
    was_full: bool,
    /// `false` if the server refused to store the number of permits.
    may_store_total: bool,
    /// The number of held permits at the latest count. Reset whenever the attempt queues for the gate.
    held_permits: Option<usize>,
    /// The watch on the semaphore's stored total, while the attempt waits for permits.
    total_watch: Option<Watch>,
    /// The transaction that has created permits, or may have.
    transaction: Option<Transaction>,
}

impl Attempt for PermitAttempt {
    async fn acquire(&mut self) -> Result<Option<Guard>> {
        loop {
            if !self.enter_gate().await? {
                return Ok(self.request.granted.lock().take());
            }
            match Box::pin(self.take_permits()).await? {
                RoundOutcome::Granted(guard) => {
                    self.gate = None;
                    self.total_watch = None;
                    return Ok(Some(guard));
                }
                RoundOutcome::Full(_) if self.retry.is_never() => return Ok(None),
                RoundOutcome::Full(watch) => {
                    self.was_full = true;
                    self.options.iter().for_each(|options| options.report(1));
                    self.await_change(watch).await;
                }
                // Drop the failed transaction. That wakes the other attempts whose permits it included, and they list the gate's
                // queue again.
                RoundOutcome::Again => self.transaction = None,
                RoundOutcome::GateLost => self.leave_in_background(),
            }
        }
    }

    async fn leave(&mut self) {
        let permits = resolve_transaction(&mut self.transaction).await;
        let permits = permits.inspect_err(|fault| {
            tracing::warn!(path = self.leases.as_str(), ?fault, "could not release permits");
        });
        self.gate_attempt.leave().await;
        // Release the permits that the gate's holder may just have granted to this attempt.
        let served = self.request.granted.lock().take();
        for guard in [permits.ok().flatten(), served, self.gate.take()].into_iter().flatten() {
            if let Err(error) = guard.release().await {
                tracing::warn!(%error, "the gate or permits of a semaphore were not released");
            }
        }
    }

    fn subject(&self) -> String {
        count::subject(&self.path, self.request.total, self.request.wanted)
    }

    fn wait_reason(&self) -> WaitReason {
        match self.held_permits {
            Some(_) if !is_connected(&self.context) => WaitReason::NOT_CONNECTED,
            Some(held_permits) => {
                WaitReason::contended(count::describe_held(held_permits, self.request.total))
            }
            None if self.caller.is_behind() && is_connected(&self.context) => {
                WaitReason::contended("queued behind an earlier call of this client")
            }
            None => self.gate_attempt.blocker().queue_reason(&self.context),
        }
    }

    fn first_position(&self) -> usize {
        self.gate_attempt.blocker().first_ahead() + usize::from(self.was_full)
    }

    fn explanation(&self) -> Option<Explanation> {
        // Ask the server who holds the permits only if it has responded to this attempt before. Otherwise the timeout is reported
        // as caused by the server.
        let is_known = self.held_permits.is_some() || self.gate_attempt.blocker().is_known();
        let queued =
            (self.held_permits.is_none()).then(|| self.gate_attempt.blocker().queue_reason(&self.context));
        let holders = count::describe_holders(self.context.clone(), self.leases.clone(), self.request.total);
        let explanation = async move {
            let holders = holders.await?;
            Some(queued.map_or(holders.clone(), |queued| format!("{holders}; {queued}")))
        };
        is_known.then(|| Box::pin(explanation) as Explanation)
    }

    fn is_behind(&self) -> bool {
        let is_known = self.gate_attempt.blocker().is_known();
        self.gate.is_none() && (is_known || self.caller.is_behind())
    }
}

impl PermitAttempt {
    pub(super) fn new(
        context: Arc<Context>,
        path: ZnodePath,
        total: usize,
        wanted: usize,
        identity: Arc<str>,
        retry: Retry,
        options: CallOptions,
    ) -> PermitAttempt {
        let (gate_path, leases, others) = (path.join("locks"), path.join(LEASES), Arc::new(Notify::new()));
        let (is_claimed, granted) = Default::default();
        let request = Arc::new(PermitRequest { total, wanted, identity, is_claimed, granted });
        let caller = Arc::new(Caller::new(&context, &path, total, wanted, retry.is_never()));
        // Queue for the gate even in a `try_acquire`, because the callers ahead may get their permits and release the gate right
        // away (`behind.rs`).
        let mut gate_attempt =
            LockAttempt::new(context.clone(), gate_path.clone(), Some(Scheme::Curator), Kind::Mutex);
        gate_attempt.identity = request.identity.clone();
        gate_attempt.search = Search::new(GATE_LEVELS);
        gate_attempt.read_ahead = Some(Box::new(ReadAhead::new(path.clone(), leases.clone())));
        let on_standing = {
            let (caller, request, others, options) =
                (caller.clone(), request.clone(), others.clone(), options.clone());
            move |Standing { waiters, follows_own }| {
                caller.set_blocked(!follows_own);
                request.is_claimed.store(false, Ordering::Relaxed);
                // Count the holder of the gate as a waiter, because it waits for permits too.
                let ahead = waiters + 1;
                options.iter().for_each(|options| options.report(ahead + 1));
                if retry.is_never() || options.as_ref().is_some_and(|options| !options.accepts(ahead)) {
                    others.notify_one();
                }
                Ok(())
            }
        };
        let gate_attempt = gate_attempt.delegate(request.clone()).on_standing(options.clone(), on_standing);
        PermitAttempt {
            context,
            path,
            leases,
            request,
            retry,
            options,
            gate_path,
            gate_attempt,
            others,
            caller,
            gate: None,
            is_marked: false,
            was_full: false,
            may_store_total: true,
            held_permits: None,
            total_watch: None,
            transaction: None,
        }
    }

    /// Acquires the gate, unless it is held already (step 1). Returns `false` if a try would have to wait, or if the previous
    /// holder of the gate has granted this attempt's permits.
    async fn enter_gate(&mut self) -> Result<bool> {
        if self.gate.as_ref().is_some_and(Guard::nodes_still_exist) {
            return Ok(true);
        }
        // A lost gate is dropped first: its node may still exist, and the new one would queue behind it.
        self.gate = None;
        self.is_marked = false;
        self.held_permits = None;
        self.total_watch = None;
        self.gate = match self.retry {
            Retry::UntilDone => {
                Box::pin(self.caller.admit(&self.gate_observer(), self.gate_attempt.blocker())).await;
                match self.options.clone() {
                    None => self.gate_attempt.acquire().await?,
                    Some(options) => Box::pin(self.acquire_gate_within_max_waiters(&options)).await?,
                }
            }
            Retry::Never => Box::pin(self.try_gate()).await?,
        };
        self.caller.set_blocked(false);
        // Mark the gate as provisional, so that it is not lost when the lease ends. That is safe because the transaction that
        // creates the permits checks the gate's node at the server (step 3).
        self.gate.iter().for_each(|gate| gate.set_provisional(true));
        Ok(self.gate.is_some())
    }

    /// Acquires the gate, or gives up once it is certain that the try would have to wait for permits.
    async fn try_gate(&mut self) -> Result<Option<Guard>> {
        let observer = self.gate_observer();
        tokio::select! {
            biased;
            held = self.caller.shortage() => {
                self.held_permits = Some(held);
                return Ok(None);
            }
            () = self.caller.admit(&observer, self.gate_attempt.blocker()) => {}
        }
        let refusal = async {
            loop {
                self.others.notified().await;
                // A claimed call waits for its permits, which may be the very ones that were counted as held.
                if self.caller.observe(&observer).await?.is_some()
                    && !self.request.is_claimed.load(Ordering::Relaxed)
                {
                    return Ok(None);
                }
            }
        };
        tokio::select! {
            biased;
            gate = self.gate_attempt.acquire() => gate,
            refusal = refusal => refusal,
        }
    }

    /// Acquires the gate, or fails once more than `max_waiters` callers ahead are known to be waiting for permits.
    async fn acquire_gate_within_max_waiters(&mut self, options: &AcquireCall) -> Result<Option<Guard>> {
        let (observer, blocker) = (self.gate_observer(), self.gate_attempt.blocker().clone());
        let refusal = async {
            loop {
                self.others.notified().await;
                if let Some(taken) = observer.taken().await?
                    && !self.request.is_claimed.load(Ordering::Relaxed)
                {
                    let subject = count::subject(&self.path, self.request.total, self.request.wanted);
                    // The gate's holder is no waiter if it has taken the last permits, and is about to leave.
                    let is_passing =
                        first_contender(&taken.queue).is_some_and(|it| self.caller.is_passing(it));
                    options
                        .check(blocker.ahead_in(&taken.queue).saturating_sub(is_passing.into()), &subject)?;
                }
            }
        };
        tokio::select! {
            biased;
            gate = self.gate_attempt.acquire() => gate,
            refusal = refusal => refusal,
        }
    }

    fn gate_observer(&self) -> GateObserver {
        GateObserver {
            context: self.context.clone(),
            path: self.path.clone(),
            leases: self.leases.clone(),
            gate: self.gate_path.clone(),
            total: self.request.total,
            wanted: self.request.wanted,
        }
    }

    /// Waits until the held permits or their total change, or the gate is lost (step 4).
    async fn await_change(&mut self, mut watch: Watch) {
        let Some(Ok(gate)) = self.gate.as_ref().map(Guard::hold) else { return };
        gate.held_node().session().note_waiter_in(&self.leases);
        let total_watch = self.total_watch.as_mut();
        let has_new_total = async {
            match total_watch {
                Some(total_watch) => drop(total_watch.wait().await),
                None => std::future::pending().await,
            }
        };
        tokio::select! {
            _ = watch.wait() => {}
            () = has_new_total => self.total_watch = None,
            _ = gate.lost() => {}
        }
    }

    fn leave_in_background(&mut self) {
        self.gate = None;
        let mut transaction = self.transaction.take();
        if transaction.is_some() {
            self.context.spawn(async move { drop(resolve_transaction(&mut transaction).await) });
        }
    }
}

impl Drop for PermitAttempt {
    fn drop(&mut self) {
        self.caller.end();
        self.leave_in_background();
    }
}
