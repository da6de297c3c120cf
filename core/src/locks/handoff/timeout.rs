//! The deadline of a waiter in a local queue.
//!
//! Each waiter with a deadline has its own timer task. A grant goes straight to the caller, and the timer task then just exits.

use std::sync::Arc;

use tokio::sync::oneshot;

use super::{HELD_IN_PROCESS, LocalQueue};
use crate::locks::acquire::{self, LEAVE_LIMIT, lock_name};
use crate::locks::wait_reason::WaitReason;
use crate::op::Deadline;

impl LocalQueue {
    /// Fails the waiter with this number at its deadline, unless it has left the queue by then, which closes `timer`.
    pub(super) async fn time_out(
        self: Arc<LocalQueue>,
        number: u64,
        deadline: Deadline,
        mut timer: oneshot::Sender<()>,
    ) {
        if deadline.run(timer.closed()).await.is_some() {
            return;
        }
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
