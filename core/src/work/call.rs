//! One call of the caller's function: steps 2 to 4 of the [overview](super).

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::{oneshot, watch};

use super::running::{Function, Kind, Registration, Running};
use super::verdict::{Circumstances, OnError, Recipe, Ruling, Verdict, WorkOutcome};
use crate::context::Context;
use crate::locks::Guard;
use crate::locks::held::hold::{Attachment, Hold};
use crate::op::Op;
use crate::runtime::{OutageErrors, ProcessBound, callback, log};
use crate::session::{Loss, TrackedNode};
use crate::util::debug::debug_fields;
use crate::util::stderr;
use crate::util::time::Instant;

/// How long the end of a function waits for the servers to confirm the release, which then goes on in the background.
pub(crate) const RELEASE_TIMEOUT: Duration = Duration::from_secs(2);

/// The most characters of an error that go into the log.
const MAX_LOGGED_CHARS: usize = 1000;

/// The right to run a job once, with its own hold on the job's mutex. Dropping it before `accept` undoes the recorded start of
/// the run. Dropping it afterwards leaves the run as failed.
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
    /// Counts the running calls: each holds a receiver until its lock is released, so `closed()` waits for all of them.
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
pub struct Work {
    shard: Option<u32>,
    call: ProcessBound<Mutex<Option<Call>>>,
}

debug_fields!(Work, shard);

#[derive(Debug)]
pub(super) struct Call {
    pub(super) context: Arc<Context>,
    pub(super) control: Arc<Control>,
    pub(super) hold: Arc<Hold>,
    pub(super) started: Option<(Registration, watch::Receiver<()>)>,
    /// Resources that the recipe needs kept alive until the call ends, such as a shard's local mutex.
    pub(super) _kept: Attachment,
    pub(super) turn: Option<Box<dyn JobTurn>>,
    pub(super) offered: Instant,
    pub(super) outage_errors: Arc<OutageErrors>,
    pub(super) has_failed: oneshot::Sender<bool>,
}

/// The failure of a function, as the log describes it.
pub(crate) struct Failure<'a> {
    node: &'a str,
    message: &'static str,
    error: String,
}

impl Failure<'_> {
    pub(super) fn warn(&self) {
        tracing::warn!(node = self.node, error = ?self.error, "{}", self.message);
    }

    /// Returns the line that [`warn`](Failure::warn) would pass to the log's callback.
    pub(crate) fn line(&self) -> String {
        log::escaped(&format!("{} node={} error={:?}", self.message, self.node, self.error))
    }
}

impl Call {
    /// Returns the reason if the lock is lost. This is called when the function starts and ends, and turns a current lapse of the
    /// lease into a loss, because the outage may be what made the function end.
    fn loss(&self) -> Option<Loss> {
        if !self.hold.has_ended() {
            self.hold.held_node().lose_if_uncertain();
        }
        self.hold.peek_loss()
    }

    fn should_stop(&self) -> bool {
        self.loss().is_some() || *self.control.is_leaving.borrow()
    }

    fn circumstances(&self, outcome: &WorkOutcome) -> Circumstances {
        let loss = self.loss();
        let is_caused_by_outage = match outcome {
            WorkOutcome::Failed(error) | WorkOutcome::Interrupted(error) => {
                self.outage_errors.is_any_quoted(self.offered, error)
            }
            WorkOutcome::Returned | WorkOutcome::Aborted => false,
        };
        Circumstances {
            was_stopped: self.should_stop(),
            was_overdue: loss == Some(Loss::HeldTooLong),
            // Count a lapse too, because the outage may have hit the function's other connections even if its lock has survived.
            may_be_outage: matches!(loss, Some(Loss::LeaseEnded | Loss::SessionGone))
                || self.hold.held_node().has_lapsed()
                || is_caused_by_outage,
        }
    }

    fn release(&self, active: Option<watch::Receiver<()>>) {
        let guard = Guard::new(self.context.clone(), self.hold.clone());
        guard.release_after_function().on_done(move |_logged| drop(active));
    }

    fn end_turn(&mut self, outcome: &WorkOutcome) {
        // Don't charge an attempt to a job that is cancelled along with its loop, which is how many services shut down.
        if matches!(outcome, WorkOutcome::Interrupted(_) | WorkOutcome::Aborted)
            && *self.control.is_leaving.borrow()
        {
            self.hold.held_node().note_job_cut_short();
        }
        if let (Some(turn), Some((_, active)), WorkOutcome::Returned) =
            (self.turn.take(), &self.started, outcome)
        {
            let (active, node) = (active.clone(), self.hold.held_node().node().clone());
            let is_expected = matches!(self.loss(), Some(Loss::Resigned | Loss::HeldTooLong));
            let (session, (done, is_done)) =
                (self.hold.held_node().session().clone(), oneshot::channel::<()>());
            self.context.spawn(async move { session.keep_while_reachable(active, is_done).await });
            turn.succeed().on_done(move |recorded| {
                if let Err(error) = recorded {
                    let message = "a job has returned, but may be run again";
                    tracing::warn!(%error, "{message}");
                    if !is_expected {
                        callback::dispatch(move || stderr::print(&node, &format!("{message}: {error}")));
                    }
                }
                drop(done);
            });
        }
    }

    fn failure(&self, outcome: &WorkOutcome, verdict: Verdict, at_end: Circumstances) -> Failure<'_> {
        let error: String = match outcome {
            WorkOutcome::Failed(error) | WorkOutcome::Interrupted(error) => {
                error.chars().take(MAX_LOGGED_CHARS).collect()
            }
            WorkOutcome::Returned | WorkOutcome::Aborted => Loss::HeldTooLong.to_string(),
        };
        let message = match verdict {
            Verdict::Raise => "a function failed, which ends its run",
            _ if self.turn.is_some() => "a job failed",
            Verdict::Continue if at_end.was_stopped && !at_end.was_overdue => {
                "a function failed after it was told to stop"
            }
            _ => "a function failed and will be retried",
        };
        Failure { node: self.hold.held_node().node(), message, error }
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

    /// Announces that the function is about to run on this thread, so that closing the client waits for it. `scope` identifies the
    /// function to [`within`](crate::within); pass [`thread_owner`](crate::thread_owner) if it has the thread
    /// to itself.
    ///
    /// Returns `false` if the function must not be called, because the lock is lost or the loop is ending. The work is then complete.
    #[must_use]
    pub fn start(&self, scope: u64) -> bool {
        let Ok(slot) = self.call.get() else { return false };
        let Some(mut call) = slot.lock().take() else { return false };
        // Subscribe before the check, so that a loop that is ending either waits for this function or refuses it.
        let active = call.control.active.subscribe();
        call.hold.note_block(scope);
        match Function::new(Kind::Work, &call.hold, scope, true).register(&call.context) {
            Ok(registration)
                if !call.should_stop() && call.context.shared::<Running>().check_open().is_ok() =>
            {
                call.turn.iter().for_each(|turn| turn.accept());
                call.hold.replace_acquirer(None);
                call.hold.attach(Box::new(call.hold.held_node().open_block(&[])));
                call.started = Some((registration, active));
                *slot.lock() = Some(call);
                true
            }
            _ => {
                call.hold.held_node().set_in_use(false);
                call.release(Some(active));
                false
            }
        }
    }

    /// Reports how the function ended, releases the lock in the background, and returns what follows. Only the first call has an
    /// effect; later ones return [`Verdict::Continue`]. In a child of fork() the loop is over, and the verdict ends it.
    pub fn complete(&self, outcome: WorkOutcome) -> Verdict {
        self.complete_with(outcome, false, |failure| failure.warn())
    }

    /// Notes that the function is cancelled along with its loop. Does nothing if the work is complete.
    pub(super) fn note_cancelled(&self) {
        if let Ok(slot) = self.call.get()
            && let Some(call) = &*slot.lock()
        {
            call.hold.held_node().note_job_cut_short();
        }
    }

    /// Returns whether an outage error that was created during this call still exists. If so, the function's own error may wrap
    /// it. This is the fallback for error types that cannot be printed.
    pub(super) fn may_wrap_outage(&self) -> bool {
        let is_any_alive = |call: &Call| call.outage_errors.is_any_alive(call.offered);
        self.call.get().is_ok_and(|slot| slot.lock().as_ref().is_some_and(is_any_alive))
    }

    /// Like [`complete`](Work::complete). Set `may_be_loss` if the function's error may stem from a lost lock or an outage. The
    /// error is then reported, but does not end the loop. `log` is called if the function has failed.
    pub(crate) fn complete_with(
        &self,
        outcome: WorkOutcome,
        may_be_loss: bool,
        log: impl FnOnce(&Failure<'_>),
    ) -> Verdict {
        let Ok(slot) = self.call.get() else {
            return if outcome == WorkOutcome::Returned { Verdict::Return } else { Verdict::Raise };
        };
        let Some(mut call) = slot.lock().take() else { return Verdict::Continue };
        call.hold.held_node().lose_if_interrupted();
        let mut at_end = call.circumstances(&outcome);
        at_end.may_be_outage |= may_be_loss;
        let Ruling { verdict, has_failed } =
            Ruling::of(call.control.recipe, call.control.on_error, &outcome, at_end);
        if has_failed {
            let failure = call.failure(&outcome, verdict, at_end);
            log(&failure);
            if verdict == Verdict::Continue {
                stderr::print(failure.node, &format!("{}: {:?}", failure.message, failure.error));
            }
        }
        if verdict == Verdict::Return && call.hold.held_node().has_lapsed() {
            tracing::warn!(
                node = &**call.hold.held_node().node(),
                "the leader's function returned after an outage, so this client leaves the election; to campaign again, call run again"
            );
        }
        // Recording a job's success unregisters its function. A close must still wait for the release, which ends the block.
        let _ending = call.turn.is_some().then(|| Registration::write(&call.context));
        call.end_turn(&outcome);
        let (_registration, active) = call.started.take().unzip();
        // Release the lock before ending the loop below. Ending the loop resigns its locks, which would report this one as lost.
        call.release(active);
        if matches!(verdict, Verdict::Return | Verdict::Raise) {
            call.control.leave();
        }
        let _recipe_may_have_ended = call.has_failed.send(has_failed);
        verdict
    }
}
