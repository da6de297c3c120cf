//! Lingering: a released lock stays with its client for the next local acquire, while nobody else wants it.
//!
//! 1. A guard ends, and no local waiter is left. The lock becomes idle instead of being released. The first time, a task begins
//!    to watch for other contenders.
//! 2. The next local acquire takes the idle lock, without a request.
//! 3. The task ends the linger when another contender queues, when another client asks for the lock, when the node is deleted, when
//!    the connection is lost, or when the lock was idle for too long. An idle lock is released at once, and one in use at the end
//!    of its guard.
//!
//! An idle lock does not keep its client: once everything made from the client has been dropped, its session is closed.

use std::sync::{Arc, Weak};
use std::time::Duration;

use futures_util::future::join;

use super::LocalQueue;
use crate::context::Context;
use crate::locks::guard;
use crate::locks::held::HeldNode;
use crate::locks::queue::node_name::ContenderName;
use crate::locks::queue::without_lookalikes;
use crate::op::Deadline;
use crate::runtime::guarded;
use crate::session::{Fault, Loss, REVOCATIONS, Refusal, TrackedNode, WatchEvent};
use crate::util::time::Instant;

/// The lingering state of a local queue. It is reset for each new node.
#[derive(Default)]
pub(super) struct Linger {
    /// When the idle lock is released, according to the `linger` of the last guard. `None` while the lock is in use.
    idle_until: Option<Instant>,
    /// When the task next checks `idle_until`. It is woken only for an earlier time, so that frequent acquires do not wake it.
    next_check: Option<Instant>,
    /// `true` once the `watch_for_contenders` task has been started (step 3).
    is_watched: bool,
    /// `true` if the lock must not linger, because another client wants it. Also set if this client had to wait for the lock,
    /// which suggests that other clients will soon want it again.
    pub(super) is_over: bool,
}

impl Linger {
    pub(super) fn is_idle(&self) -> bool {
        self.idle_until.is_some()
    }
}

impl LocalQueue {
    /// Keeps the lock idle in this client for at most `time` (step 1). Returns `false` if it must be released instead.
    pub(super) fn start_linger(
        self: &Arc<LocalQueue>,
        context: &Arc<Context>,
        held_node: &Arc<HeldNode>,
        time: Duration,
    ) -> bool {
        let mut state = self.state.lock();
        let is_wanted = state.linger.is_over || state.waiters.has_waiter() || held_node.is_revoke_requested();
        if time.is_zero() || is_wanted || !held_node.is_certain() {
            return false;
        }
        state.client = None;
        let now = Instant::now();
        held_node.note_idle(now);
        let until = now + time;
        state.linger.idle_until = Some(until);
        if state.linger.next_check.is_none_or(|next_check| until < next_check) {
            state.linger.next_check = Some(until);
            self.became_idle.notify_one();
        }
        if !std::mem::replace(&mut state.linger.is_watched, true) {
            let client = Arc::downgrade(context);
            let (failing, given, lost) = (self.clone(), client.clone(), held_node.clone());
            let on_panic = move || failing.end_linger(&given, &lost);
            let watch_for_contenders = self.clone().watch_for_contenders(client, held_node.clone());
            context.spawn(guarded(Box::pin(watch_for_contenders), Box::new(on_panic)));
        }
        true
    }

    /// Takes the idle lock, if there is one (step 2). The caller must grant or release the returned node.
    pub(super) fn take_idle(&self) -> Option<Arc<HeldNode>> {
        let mut state = self.state.lock();
        state.linger.idle_until.take()?;
        state.held_node.clone()
    }

    /// Ends the linger when another client wants the lock, or it has been idle for too long (step 3).
    async fn watch_for_contenders(self: Arc<LocalQueue>, client: Weak<Context>, held_node: Arc<HeldNode>) {
        tokio::select! {
            _ = held_node.ended() => return,
            () = self.until_contended(&held_node) => {}
            () = self.wait_for_idle_timeout() => {}
        }
        self.end_linger(&client, &held_node);
    }

    fn end_linger(&self, client: &Weak<Context>, held_node: &Arc<HeldNode>) {
        let mut state = self.state.lock();
        if !state.held_node.as_ref().is_some_and(|current| Arc::ptr_eq(current, held_node)) {
            return;
        }
        state.linger.is_over = true;
        let was_idle = state.linger.idle_until.take().is_some();
        drop(state);
        // If the client is gone, no delete is needed: its session is being closed.
        if was_idle
            && held_node.close()
            && let Some(context) = client.upgrade()
        {
            let _background = guard::delete(&context, [held_node.clone()].into());
        }
    }

    /// Waits until another client wants the lock, or until that can no longer be observed, as after a lost connection.
    async fn until_contended(&self, held_node: &Arc<HeldNode>) {
        let Some(link) = held_node.session().linked_now() else { return };
        let (own, others) = join(link.watch(held_node.node()), link.watch_children(self.path.as_str())).await;
        if matches!(own, Err(Fault::Refused(Refusal::NoNode))) {
            return held_node.give_up(Loss::NodeDeleted);
        }
        let (Ok((data, mut own)), Ok((names, mut others))) = (own, others) else { return };
        let Ok(names) = without_lookalikes(&link, self.path.as_str(), names).await else { return };
        let contenders = names.iter().filter(|name| ContenderName::parse(name).is_some());
        if contenders.count() > 1 || REVOCATIONS.contains(&&*data) || held_node.is_revoke_requested() {
            return;
        }
        tokio::select! {
            // Poll the watch on the held node first. Deleting that node fires both watches, and must be reported as a loss.
            biased;
            event = own.wait() => if event == WatchEvent::Deleted {
                held_node.give_up(Loss::NodeDeleted);
            },
            _ = others.wait() => {}
        }
    }

    async fn wait_for_idle_timeout(&self) {
        loop {
            let until = {
                let linger = &mut self.state.lock().linger;
                linger.next_check = linger.idle_until;
                linger.idle_until
            };
            if until.is_some_and(|until| until <= Instant::now()) {
                return;
            }
            until.map_or(Deadline::Never, Deadline::At).run(self.became_idle.notified()).await;
        }
    }
}
