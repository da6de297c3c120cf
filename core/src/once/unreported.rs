//! Warns of a turn that ends although its caller has neither started it nor reported its end.
//!
//! Such a run counts as failed, so every host repeats it. That is right if the work was not done, and the client cannot know. But a
//! caller that has only forgotten the report would never find out. A run that counts from its start needs no report.

use std::sync::Arc;

use parking_lot::Mutex;

use crate::context::Context;
use crate::locks::held::{HeldNode, HoldState};
use crate::path::ZnodePath;
use crate::session::Loss;

/// The pending warning for one turn. It holds the job's path until the warning is given or no longer needed.
#[derive(Debug, Default)]
pub(super) struct Unreported(Mutex<Option<ZnodePath>>);

impl Unreported {
    /// Warns when `mutex` is released or the client is closed, unless [`dismiss`](Unreported::dismiss) is called first.
    pub(super) fn watch(self: &Arc<Unreported>, context: &Context, job: &ZnodePath, mutex: &Arc<HeldNode>) {
        *self.0.lock() = Some(job.clone());
        let (this, mutex, supervisor) = (self.clone(), mutex.clone(), context.supervisor().clone());
        context.spawn(async move {
            let ended = async {
                let state = mutex.ended().await;
                if state == HoldState::Lost(Loss::Resigned) {
                    // The caller may still report within the grace period of a close.
                    mutex.code_ended().await;
                }
                state
            };
            let state = tokio::select! {
                biased;
                () = supervisor.close_requested() => HoldState::Released,
                state = ended => state,
            };
            let job = this.0.lock().take();
            // Leave out a lost lock, which has a warning of its own, and ends the turn before its caller can report.
            if let (Some(job), HoldState::Released | HoldState::Lost(Loss::Resigned)) = (job, state) {
                let message = "a job's turn has ended without a report, so the run counts as failed and other hosts may repeat it; \
                               when the work succeeds, call the turn's succeed(), or in Python do the work inside \"with turn:\"";
                super::warn(&job, message);
            }
        });
    }

    pub(super) fn dismiss(&self) {
        self.0.lock().take();
    }
}
