//! Queueing at the gate of a semaphore. The attempt runs only steps 1 to 3 of the [recipe](super), and lists nothing. The semaphore
//! decides when its wait is over.

use std::sync::Arc;

use super::{Interruption, LockAttempt};
use crate::error::Result;
use crate::op::Retry;
use crate::session::{Created, Session};

/// What an attempt needs to queue at a gate.
pub(crate) struct Gate {
    /// The number of permits that the node's name states.
    pub(crate) permits: usize,
    /// The number of permits that the caller gives the semaphore, which the name states too.
    pub(crate) total: usize,
    pub(crate) on_sent: OnSent,
}

/// A callback that runs when a create has been sent, so that reads can follow it in the same round trip.
type OnSent = Box<dyn Fn(&Arc<Session>) + Send + Sync>;

impl LockAttempt {
    /// Creates the attempt's node, and returns it with its session.
    pub(crate) async fn join(&mut self) -> Result<(Arc<Session>, Created)> {
        loop {
            let place = self.enter_line().await?;
            let session = self.context.session(Retry::UntilDone).await?;
            match self.enqueue(&session, place).await {
                Ok((node, _)) => return Ok((session, node)),
                Err(Interruption::Requeue) => self.leave_in_background(),
                Err(Interruption::Fatal(error)) => return Err(error),
            }
        }
    }

    /// Forgets the attempt's node, because the transaction that created its permits has deleted it.
    pub(crate) fn forget_node(&mut self) {
        self.own_node = None;
        self.end_wait();
    }
}
