//! The deadline of a waiter in a local queue.
//!
//! Each waiter with a deadline owns a timer of the runtime. A task is spawned only if that timer fires.

use std::sync::Arc;

use super::waiters::Timer;
use super::{HELD_IN_PROCESS, LocalQueue};
use crate::locks::acquire::{self, LEAVE_LIMIT, lock_name};
use crate::locks::wait_reason::WaitReason;
use crate::runtime::{Deferred, Runtime};
use crate::util::time::Instant;

/// The function of a waiter's timer.
struct Timeout {
    runtime: Runtime,
    queue: Arc<LocalQueue>,
    waiter: u64,
}

impl Deferred for Timeout {
    fn run(self: Arc<Self>) {
        let _detached = self.runtime.spawn(self.queue.clone().time_out(self.waiter));
    }
}

impl LocalQueue {
    /// Starts the timer of the waiter with this number, unless it has left the queue.
    pub(super) fn set_deadline(self: &Arc<LocalQueue>, runtime: &Runtime, number: u64, deadline: Instant) {
        if let Some(waiter) = self.state.lock().waiters.get_mut(number) {
            let key = runtime.timer_key(deadline);
            waiter.timer = Some(Box::new(Timer { runtime: runtime.clone(), key }));
            runtime.set_timer(
                key,
                Arc::new(Timeout { runtime: runtime.clone(), queue: self.clone(), waiter: number }),
            );
        }
    }

    /// Fails the waiter with this number, unless it has left the queue.
    async fn time_out(self: Arc<LocalQueue>, number: u64) {
        let left_server_queue = self.left_server_queue.notified();
        let (mut waiter, ahead, reason, was_last_waiter) = {
            let mut state = self.state.lock();
            let Some((waiter, ahead)) = state.waiters.remove(number) else { return };
            let reason = match (&state.held_node, &state.client) {
                (None, Some(context)) => state.blocker.reason(context),
                _ => WaitReason::contended(HELD_IN_PROCESS),
            };
            (waiter, ahead, reason, state.held_node.is_none() && !state.waiters.has_waiter())
        };
        self.waiter_left.notify_one();
        if waiter.is_cancelled() {
            return;
        }
        waiter.wait.time_out();
        if was_last_waiter {
            // This was the last waiter, so wait for the client's node to be deleted. After `LEAVE_LIMIT`, the deletion continues
            // in the background.
            let _in_time = tokio::time::timeout(LEAVE_LIMIT, left_server_queue).await;
        }
        let reason = match ahead {
            0 => reason,
            1 => reason.map_text(|reason| format!("{reason}, 1 waiter ahead")),
            _ => reason.map_text(|reason| format!("{reason}, {ahead} waiters ahead")),
        };
        waiter.fail(acquire::timed_out(&lock_name(&self.path), &reason));
    }
}
