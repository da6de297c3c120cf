//! One call of the caller's function: steps 2 to 4 of the [overview](super).

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::{oneshot, watch};

use super::running::{Registration, Running};
use super::verdict::{OnError, Recipe, Verdict, WorkOutcome};
use crate::context::Context;
use crate::locks::Guard;
use crate::locks::held::hold::{Attachment, Hold};
use crate::op::Op;
use crate::runtime::ProcessBound;
use crate::session::Tenant;

/// How long the end of a function waits for the servers to confirm the release, which then goes on in the background.
pub(crate) const RELEASE_TIMEOUT: Duration = Duration::from_secs(2);

/// The most characters of an error that go into the log.
const MAX_LOGGED_CHARS: usize = 1000;

/// The turn to run a job, with its own hold on the lock. If it is dropped, it is withdrawn, or has failed once it was accepted.
pub(crate) trait JobTurn: std::fmt::Debug + Send + Sync {
    /// Notes that the function is about to run.
    fn accept(&self);

    /// Records the success.
    fn succeed(&self) -> Op<()>;
}

/// The state that a loop shares with its calls.
#[derive(Debug)]
pub(super) struct Control {
    pub(super) recipe: Recipe,
    pub(super) on_error: OnError,
    pub(super) is_leaving: watch::Sender<bool>,
    /// Has a receiver for each call that has started, until its lock is released.
    pub(super) active: watch::Sender<()>,
}

impl Control {
    pub(super) fn leave(&self) {
        self.is_leaving.send_replace(true);
    }
}

/// One call of a function that a [`RunLoop`](crate::RunLoop) asks for: [`start`](Work::start) it, call the function, and
/// [`complete`](Work::complete) it. Work that is dropped along with its guard is offered again.
#[must_use = "work that is dropped is offered again"]
#[derive(Debug)]
pub struct Work {
    shard: Option<u32>,
    call: ProcessBound<Mutex<Option<Call>>>,
}

#[derive(Debug)]
pub(super) struct Call {
    pub(super) context: Arc<Context>,
    pub(super) control: Arc<Control>,
    pub(super) hold: Arc<Hold>,
    pub(super) started: Option<(Registration, watch::Receiver<()>)>,
    /// What the recipe keeps for as long as the call lasts.
    pub(super) _kept: Attachment,
    pub(super) turn: Option<Box<dyn JobTurn>>,
    pub(super) verdict: oneshot::Sender<Verdict>,
}

impl Call {
    fn is_stopped(&self) -> bool {
        self.hold.loss().is_some() || *self.control.is_leaving.borrow()
    }

    fn release(&self, active: Option<watch::Receiver<()>>) {
        let guard = Guard::new(self.context.clone(), self.hold.clone());
        guard.release().timeout(RELEASE_TIMEOUT).on_done(move |_logged| drop(active));
    }

    fn end_turn(&mut self, outcome: &WorkOutcome) {
        if let (Some(turn), Some((_, active)), WorkOutcome::Returned) =
            (self.turn.take(), &self.started, outcome)
        {
            let active = active.clone();
            turn.succeed().on_done(move |recorded| {
                if let Err(error) = recorded {
                    tracing::warn!(%error, "a job has returned, but may be run again");
                }
                drop(active);
            });
        }
    }

    fn log(&self, outcome: &WorkOutcome, verdict: Verdict) {
        let (WorkOutcome::Failed(error) | WorkOutcome::Interrupted(error)) = outcome else { return };
        let error: String = error.chars().take(MAX_LOGGED_CHARS).collect();
        let node = &**self.hold.held_node().node();
        match (verdict, outcome) {
            (Verdict::Continue, WorkOutcome::Interrupted(_)) => {}
            (Verdict::Continue, _) => {
                tracing::warn!(node, ?error, "a function failed after it was told to stop");
            }
            (Verdict::Report, _) if self.turn.is_some() => tracing::warn!(node, ?error, "a job failed"),
            (Verdict::Report, _) => tracing::warn!(node, ?error, "a function failed and will be retried"),
            _ => tracing::warn!(node, ?error, "a function failed, which ends its run"),
        }
    }
}

impl Work {
    pub(super) fn new(shard: Option<u32>, call: Call) -> Work {
        Work { shard, call: ProcessBound::new(Mutex::new(Some(call))) }
    }

    /// Returns the number of the shard, or `None` for the work of a leader or a job.
    pub fn shard(&self) -> Option<u32> {
        self.shard
    }

    /// Announces that the function is about to run on this thread, so that closing the client waits for it. `owner` identifies the
    /// function to [`within`](crate::within); pass [`thread_owner`](crate::thread_owner) if it has the thread
    /// to itself.
    ///
    /// Returns `false` if the function must not be called, because the lock is lost or the loop is ending. The work is then complete.
    #[must_use]
    pub fn start(&self, owner: u64) -> bool {
        let Ok(slot) = self.call.get() else { return false };
        let Some(mut call) = slot.lock().take() else { return false };
        // Taken before the check, so that a loop that ends either waits for the function or refuses it.
        let active = call.control.active.subscribe();
        match Registration::function(&call.context, &call.hold, owner, true) {
            Ok(registration)
                if !call.is_stopped() && call.context.shared::<Running>().check_open().is_ok() =>
            {
                call.turn.iter().for_each(|turn| turn.accept());
                call.started = Some((registration, active));
                *slot.lock() = Some(call);
                true
            }
            _ => {
                call.release(Some(active));
                false
            }
        }
    }

    /// Reports how the function ended, releases the lock in the background, and returns what follows. Only the first call has an
    /// effect; later ones return [`Verdict::Continue`]. In a child of fork() the loop is over, and the verdict ends it.
    pub fn complete(&self, outcome: WorkOutcome) -> Verdict {
        let Ok(slot) = self.call.get() else {
            return if outcome == WorkOutcome::Returned { Verdict::Return } else { Verdict::Raise };
        };
        let Some(mut call) = slot.lock().take() else { return Verdict::Continue };
        let verdict = Verdict::of(call.control.recipe, call.control.on_error, &outcome, call.is_stopped());
        call.log(&outcome, verdict);
        call.end_turn(&outcome);
        let (_registration, active) = call.started.take().unzip();
        // Before the loop leaves, which would report the lock as lost.
        call.release(active);
        if matches!(verdict, Verdict::Return | Verdict::Raise) {
            call.control.leave();
        }
        let _recipe_may_have_ended = call.verdict.send(verdict);
        verdict
    }
}
