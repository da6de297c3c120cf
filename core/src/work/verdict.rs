//! Decides how a loop continues after the user's function has ended.

use std::time::Duration;

/// How the function of a [`Work`](crate::Work) ended. The error itself stays with the caller; the texts describe it and its
/// causes. They are logged, and a failure is attributed to an outage if its text quotes the [`Error`](crate::Error) of an unanswered call.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum WorkOutcome {
    /// It returned.
    Returned,
    /// It failed with `LOCK_LOST` or a cancellation, possibly wrapped in another error. That is a failure only if its own lock is
    /// still held, or has exceeded its `max_hold`.
    Interrupted(String),
    /// It failed with any other error.
    Failed(String),
    /// It ended with something that no loop may swallow, such as a request to exit the process.
    Aborted,
}

/// What the caller does with the result or the error of a function. Returned by [`Work::complete`](crate::Work::complete).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// Discard it.
    Continue,
    /// Pass the error to the error handler. The work is retried after a back-off.
    Report,
    /// The loop is ending. Return the result once it has ended.
    Return,
    /// The loop is ending. Fail with the error once it has ended.
    Raise,
}

/// What a [`RunLoop`](crate::RunLoop) does when a function fails.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum OnError {
    /// The loop ends, unless an outage caused the failure. That error goes to stderr, and the work is retried.
    #[default]
    Stop,
    /// The loop goes on, and retries the work after 1 s. The pause doubles with each failure in a row, up to 30 s.
    Retry,
}

/// The recipe that a loop runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Recipe {
    Election,
    Shards,
    Job,
}

/// What had happened by the time a function ended.
#[derive(Clone, Copy, Debug)]
pub(super) struct Circumstances {
    /// The function's lock was lost, or its loop was ending.
    pub(super) was_stopped: bool,
    /// The function exceeded its `max_hold`.
    pub(super) was_overdue: bool,
    /// The function's error may have been caused by an outage.
    pub(super) may_be_outage: bool,
}

/// A verdict, and whether the function has failed. A failure with [`Verdict::Continue`] goes to stderr.
#[derive(Clone, Copy, Debug)]
pub(super) struct Ruling {
    pub(super) verdict: Verdict,
    pub(super) has_failed: bool,
}

impl Ruling {
    pub(super) fn of(
        recipe: Recipe,
        on_error: OnError,
        outcome: &WorkOutcome,
        at_end: Circumstances,
    ) -> Ruling {
        use WorkOutcome::{Aborted, Failed, Interrupted, Returned};
        let Circumstances { was_stopped, was_overdue, may_be_outage } = at_end;
        let (verdict, has_failed) = match (outcome, recipe, was_stopped) {
            (Aborted, ..) => (Verdict::Raise, false),
            (Returned, Recipe::Election, false) => (Verdict::Return, false),
            (Returned, ..) => (Verdict::Continue, was_overdue),
            _ if was_overdue && on_error == OnError::Retry => (Verdict::Report, true),
            (Interrupted(_), _, true) => (Verdict::Continue, was_overdue),
            // If a shard's function fails after it was told to stop, print the error but keep the loop running. The error may
            // just be a wrapped cancellation, and libraries wrap those in too many ways to recognize them.
            (Failed(_), Recipe::Shards, true) => (Verdict::Continue, true),
            _ if on_error == OnError::Retry => (Verdict::Report, true),
            _ if may_be_outage => (Verdict::Continue, true),
            _ => (Verdict::Raise, true),
        };
        Ruling { verdict, has_failed }
    }
}

/// The pause before one piece of work is retried.
#[derive(Debug, Default)]
pub(crate) struct Backoff(Duration);

impl Backoff {
    pub(crate) const MIN: Duration = Duration::from_secs(1);
    const MAX: Duration = Duration::from_secs(30);

    /// Updates and returns the delay before the next call. It doubles with each consecutive failure, and starts over after a
    /// success or a long run.
    pub(super) fn after(&mut self, has_failed: bool, ran_for: Duration) -> Duration {
        self.0 = match has_failed {
            true if ran_for > Self::MAX => Self::MIN,
            true => (self.0 * 2).clamp(Self::MIN, Self::MAX),
            false => Duration::ZERO,
        };
        self.0
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_pause_doubles_until_the_work_succeeds_or_lasts() {
        let mut backoff = Backoff::default();
        let mut after =
            |has_failed, seconds| backoff.after(has_failed, Duration::from_secs(seconds)).as_secs();
        assert_eq!([0; 7].map(|ran| after(true, ran)), [1, 2, 4, 8, 16, 30, 30]);
        assert_eq!([31, 0].map(|ran| after(true, ran)), [1, 2]);
        assert_eq!([false, true].map(|has_failed| after(has_failed, 0)), [0, 1]);
    }
}
