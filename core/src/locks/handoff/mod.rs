//! Hand-over inside the process: the tasks of one client that wait for a mutex form a local queue, and one node stands in the
//! server's queue for all of them.
//!
//! 1. A task that asks joins the local queue. The first one starts a background task that queues at the server.
//! 2. That task queues at the server (`queue/`) for all local waiters, so a waiter that gives up does not lose the position of
//!    the others. If no waiter is left, it leaves the server's queue. Each waiter has its own deadline (`timeout.rs`).
//! 3. When the server grants the lock, the first local waiter gets it.
//! 4. When its guard ends, the next local waiter gets the lock, without any request. All these guards share one node and one
//!    token. The lock is not handed over if it was handed over as often as the guard's mutex allows, if another client asked
//!    for it, or if it is not certainly held.
//! 5. In these cases, and if no waiter is left, the lock is released at the server, unless it may [linger](linger). For the
//!    remaining waiters, go on at step 2: the new node is behind all contenders that have queued since the first node was created.
//!    The node of a lost lock is deleted by its session, and step 2 does not wait for that.

mod linger;
mod timeout;
mod waiters;

use std::fmt;
use std::future::poll_fn;
use std::pin::pin;
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Arc, OnceLock};

use parking_lot::Mutex;
use tokio::sync::Notify;

use crate::context::{Context, PerClient};
use crate::error::{Error, Result};
use crate::locks::acquire::{self, Attempt, limit_hold, lock_name};
use crate::locks::guard::{self, Guard};
use crate::locks::held::HeldNode;
use crate::locks::held::hold::{HandoffOptions, HandoffTarget};
use crate::locks::owner;
use crate::locks::queue::node_name::{Kind, Scheme};
use crate::locks::queue::{Blocker, LockAttempt};
use crate::op::Deadline;
use crate::path::ZnodePath;
use crate::runtime::guarded;
use crate::session::TrackedNode;
use crate::util::weak_map::WeakMap;

use linger::Linger;
pub(crate) use waiters::Waiter;
use waiters::Waiters;

/// The reason that a timeout gives if another task of this client holds the lock.
pub(crate) const HELD_IN_PROCESS: &str = "held by another task of this client";

/// The path, the scheme and the identity that the waiters of a local queue have in common, because one node stands for all of them.
pub(crate) type LocalQueueKey = (ZnodePath, Option<Scheme>, Arc<str>);

/// The local queues of one client.
#[derive(Debug, Default)]
pub(crate) struct LocalQueues(WeakMap<LocalQueueKey, LocalQueue>);

impl PerClient for LocalQueues {
    fn for_client(_: &Context) -> LocalQueues {
        LocalQueues::default()
    }
}

impl LocalQueues {
    pub(crate) fn local_queue(&self, key: LocalQueueKey) -> Arc<LocalQueue> {
        let (path, scheme, identity) = key.clone();
        self.0.get(key, |_| LocalQueue {
            path,
            scheme,
            identity,
            state: Mutex::default(),
            waiter_left: Notify::new(),
            left_server_queue: Notify::new(),
            became_idle: Notify::new(),
            handovers: AtomicU32::new(0),
            admission: OnceLock::new(),
        })
    }

    /// Returns a guard of the lock if the client has kept it for its next acquire.
    pub(crate) fn take_idle(
        &self,
        context: &Arc<Context>,
        key: &LocalQueueKey,
        handoff: HandoffOptions,
    ) -> Option<Guard> {
        let local_queue = self.0.find(key)?;
        let held_node = local_queue.take_idle()?;
        let Some(hold) = held_node.is_certain().then(|| held_node.join()).flatten() else {
            local_queue.grant_or_release(context, &held_node);
            return None;
        };
        hold.set_handoff_target(local_queue, handoff);
        Some(Guard::new(context.clone(), hold))
    }

    /// Returns whether a task of this client holds or waits for the lock through its local queue.
    pub(crate) fn is_in_use(&self, key: &LocalQueueKey) -> bool {
        self.0.find(key).is_some_and(|local_queue| local_queue.state.lock().is_in_use())
    }
}

/// The tasks of one client that hold or wait for one mutex.
pub(crate) struct LocalQueue {
    path: ZnodePath,
    scheme: Option<Scheme>,
    identity: Arc<str>,
    state: Mutex<State>,
    /// Notified when a waiter has timed out.
    waiter_left: Notify,
    /// Notified when this client's node has left the server's queue.
    left_server_queue: Notify,
    /// Wakes the linger task when the lock becomes idle and must be released before that task's next scheduled check.
    became_idle: Notify,
    /// The number of hand-overs since the server granted the lock.
    handovers: AtomicU32,
    admission: OnceLock<Arc<guard::Admission>>,
}

#[derive(Default)]
struct State {
    /// Keeps the client alive while there are waiters. It is `None` while the lock is idle, so that lingering does not prevent a
    /// close.
    client: Option<Arc<Context>>,
    waiters: Waiters,
    /// `true` while the background task runs.
    has_task: bool,
    /// The node that the server granted last.
    held_node: Option<Arc<HeldNode>>,
    /// The number of contenders at the server that wait before this client's node, once it is known. 0 while the client has the lock.
    ahead: Option<usize>,
    /// The contender that this client's node waits for.
    blocker: Arc<Blocker>,
    linger: Linger,
    /// Waiters that were refused for exceeding `max_waiters`, if that left the local queue empty. Their errors are held back
    /// until this client's node has left the server's queue.
    refused: Vec<(Waiter, Error)>,
}

impl State {
    fn is_in_use(&self) -> bool {
        self.waiters.has_waiter() || self.held_node.as_ref().is_some_and(|held_node| held_node.is_current())
    }
}

impl LocalQueue {
    /// Adds a waiter, and starts the background task if none runs (step 1).
    pub(crate) fn join(
        self: &Arc<LocalQueue>,
        context: &Arc<Context>,
        mut waiter: Waiter,
        deadline: Deadline,
    ) {
        let mut state = self.state.lock();
        // Skip the check of the queue's length if the lock is idle, because the waiter gets it at once.
        let ahead = state.ahead.filter(|_| !state.linger.is_idle());
        let checked = ahead.map(|ahead| state.waiters.check(&waiter, ahead, &lock_name(&self.path)));
        if let Some(Err(error)) = checked {
            drop(state);
            return waiter.fail(error);
        }
        if let Some(ahead) = ahead {
            waiter.wait.note_position(|| ahead + state.waiters.len() + 1);
        }
        state.client.get_or_insert_with(|| context.clone());
        let number = state.waiters.push(waiter);
        let had_task = std::mem::replace(&mut state.has_task, true);
        let lapsed = state.held_node.as_ref().filter(|held_node| held_node.has_lapsed()).cloned();
        drop(state);
        lapsed.into_iter().for_each(|held_node| held_node.note_own_waiter());
        if let Some(held_node) = self.take_idle() {
            self.grant_or_release(context, &held_node);
        } else if !had_task {
            let failing = self.clone();
            let on_panic = move || {
                failing.fail_all(&Error::internal("the task that queues for the lock panicked"));
                drop(failing.client_if_waiters());
            };
            context.spawn(guarded(Box::pin(self.clone().run()), Box::new(on_panic)));
        }
        if let Deadline::At(deadline) = deadline {
            self.set_deadline(context.runtime(), number, deadline);
        }
    }

    /// Grants the lock to the first waiter that was not cancelled. Returns whether there was one.
    fn grant(self: &Arc<LocalQueue>, context: &Arc<Context>, held_node: &Arc<HeldNode>) -> bool {
        while held_node.is_certain() {
            let Some(hold) = held_node.join() else { return false };
            let waiter = self.state.lock().waiters.pop();
            let Some(mut waiter) = waiter else {
                hold.end();
                return false;
            };
            hold.set_handoff_target(self.clone(), waiter.handoff);
            let guard = Guard::new(context.clone(), hold);
            guard.set_acquirer(waiter.acquirer.take());
            if let Err(closed) = self.admission.get_or_init(|| context.shared()).check(&guard) {
                drop(guard.into_held_node());
                waiter.fail(closed);
                continue;
            }
            owner::record_mutex(context, &self.path, waiter.requester, guard.holds());
            // Recorded before the guard is sent, because the waiter may read its statistics at once.
            if !waiter.is_cancelled() {
                guard.measure(waiter.wait.succeed(guard.token()));
            }
            // Ignore the error, which occurs only in a child of fork().
            let _forked = limit_hold(&guard, &waiter.options);
            match waiter.answer.send(Ok(guard)) {
                Ok(()) => return true,
                // The waiter was cancelled. End its hold with `into_held_node`, because dropping the guard would start a handoff
                // and call this function recursively.
                Err(returned) => drop(returned.map(Guard::into_held_node)),
            }
        }
        false
    }

    /// Grants the lock to the first waiter, or releases it if there is none. Returns whether there was one.
    fn grant_or_release(self: &Arc<LocalQueue>, context: &Arc<Context>, held_node: &Arc<HeldNode>) -> bool {
        let granted = self.grant(context, held_node);
        if !granted && held_node.close() {
            let _background = guard::delete(context, [held_node.clone()].into());
        }
        granted
    }

    /// Queues at the server and serves the local waiters, for as long as there are any (steps 2 to 5).
    async fn run(self: Arc<LocalQueue>) {
        while let Some(context) = self.client_if_waiters() {
            match self.queue(&context).await {
                Ok(Some(guard)) => self.serve(context, guard).await,
                Ok(None) => {}
                Err(error) => self.fail_all(&error),
            }
            // Yield, so that the delete of the released node is sent before the next create.
            tokio::task::yield_now().await;
        }
    }

    /// Resets the state for the next node, and returns the client if there are waiters. Otherwise the background task must end.
    fn client_if_waiters(&self) -> Option<Arc<Context>> {
        let mut state = self.state.lock();
        (state.held_node, state.ahead, state.linger) = (None, None, Linger::default());
        self.left_server_queue.notify_waiters();
        state.waiters.remove_cancelled();
        state.has_task = !state.waiters.is_empty();
        if state.has_task {
            return state.client.clone();
        }
        let unused = state.client.take();
        // Drop the client outside the lock, because the last reference closes it.
        drop(state);
        drop(unused);
        None
    }

    /// Queues at the server for all local waiters (step 2). Returns `None` if they all gave up.
    async fn queue(self: &Arc<LocalQueue>, context: &Arc<Context>) -> Result<Option<Guard>> {
        let local_queue = self.clone();
        let attempt = LockAttempt::new(context.clone(), self.path.clone(), self.scheme, Kind::Mutex);
        let mut attempt = attempt.on_behind(move |ahead| local_queue.check_position(ahead));
        attempt.identity = self.identity.clone();
        self.state.lock().blocker = attempt.blocker().clone();
        {
            let mut acquire = pin!(attempt.acquire());
            loop {
                tokio::select! {
                    biased;
                    () = poll_fn(|cx| self.state.lock().waiters.poll_abandoned(cx)) => break,
                    acquired = &mut acquire => match acquired {
                        Err(_) if !self.state.lock().refused.is_empty() => break,
                        acquired => return acquired,
                    },
                    () = self.waiter_left.notified() => {}
                }
            }
        }
        // Wait at most `LEAVE_LIMIT` for the node's deletion. After that, it continues in the background.
        let _result = tokio::time::timeout(acquire::LEAVE_LIMIT, attempt.leave()).await;
        let refused = std::mem::take(&mut self.state.lock().refused);
        fail_refused(refused);
        Ok(None)
    }

    /// Grants the lock to the first waiter, and waits until the node is released or lost (steps 3 to 5).
    async fn serve(self: &Arc<LocalQueue>, context: Arc<Context>, guard: Guard) {
        let Some(held_node) = guard.into_held_node() else { return };
        self.state.lock().held_node = Some(held_node.clone());
        self.handovers.store(0, Ordering::Relaxed);
        if !self.grant_or_release(&context, &held_node) {
            return;
        }
        // Let go of the client, so that only guards and waiters keep it alive.
        drop(context);
        // The first waiter has the lock now, so the others have moved up.
        let refused = self.set_ahead(&mut self.state.lock(), 0);
        fail_refused(refused);
        held_node.ended().await;
    }

    /// Records how many contenders wait ahead of this client's node at the server. Removes the local waiters whose `max_waiters`
    /// is now exceeded, and returns each with its error.
    fn set_ahead(&self, state: &mut State, ahead: usize) -> Vec<(Waiter, Error)> {
        state.ahead = Some(ahead);
        state.waiters.note_positions(ahead);
        state.waiters.check_all(ahead, &lock_name(&self.path))
    }

    /// Fails the waiters that exceed their `max_waiters`, now that `ahead` contenders wait at the server before this client.
    ///
    /// # Errors
    /// `TIMEOUT` if no waiter is left.
    fn check_position(&self, ahead: usize) -> Result<()> {
        let mut state = self.state.lock();
        state.linger.is_over = true;
        let refused = self.set_ahead(&mut state, ahead);
        if let Some((_, error)) = refused.first()
            && state.waiters.is_empty()
        {
            let error = error.clone();
            state.refused = refused;
            return Err(error);
        }
        drop(state);
        fail_refused(refused);
        Ok(())
    }

    fn fail_all(&self, error: &Error) {
        let waiting = self.state.lock().waiters.take_all();
        waiting.into_iter().for_each(|waiter| waiter.fail(error.clone()));
    }
}

fn fail_refused(refused: Vec<(Waiter, Error)>) {
    refused.into_iter().for_each(|(waiter, error)| waiter.fail(error));
}

impl HandoffTarget for LocalQueue {
    /// Gives the lock to the next local waiter (step 4), or else lets it linger.
    fn hand_over(
        self: Arc<LocalQueue>,
        context: &Arc<Context>,
        held_node: &Arc<HeldNode>,
        options: HandoffOptions,
    ) -> bool {
        // A separate load and store is safe, because only the lock's holder runs this code.
        let handovers = self.handovers.load(Ordering::Relaxed);
        let may_hand_over = handovers < options.max && !held_node.is_revoke_requested();
        if may_hand_over {
            self.handovers.store(handovers + 1, Ordering::Relaxed);
        }
        if may_hand_over && self.grant(context, held_node) {
            return true;
        }
        self.start_linger(context, held_node, options.linger)
    }
}

impl fmt::Debug for LocalQueue {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let state = self.state.lock();
        f.debug_struct("LocalQueue")
            .field("path", &self.path)
            .field("scheme", &self.scheme)
            .field("waiting", &state.waiters.len())
            .field("held_node", &state.held_node)
            .finish_non_exhaustive()
    }
}
