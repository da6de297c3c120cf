//! What follows when a function has ended.

use std::time::Duration;

/// How the function of a [`Work`](crate::Work) ended. The error itself stays with the caller; the texts are for the log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum WorkOutcome {
    /// It returned.
    Returned,
    /// It failed with `LOCK_LOST` or a cancellation, possibly wrapped in another error. That is a failure only if its own lock is
    /// still held.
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
    /// The loop ends.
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

impl Verdict {
    /// `was_stopped` means that the lock was lost or the loop was ending.
    pub(super) fn of(recipe: Recipe, on_error: OnError, outcome: &WorkOutcome, was_stopped: bool) -> Verdict {
        use WorkOutcome::{Aborted, Failed, Interrupted, Returned};
        match (outcome, recipe, was_stopped) {
            (Aborted, ..) => Verdict::Raise,
            (Returned, Recipe::Election, false) => Verdict::Return,
            (Returned, ..) | (Interrupted(_), _, true) => Verdict::Continue,
            // Shards move in every deploy, and libraries replace a cancellation in too many ways to recognize it.
            (Failed(_), Recipe::Shards, true) => Verdict::Continue,
            (Failed(_) | Interrupted(_), ..) => match on_error {
                OnError::Stop => Verdict::Raise,
                OnError::Retry => Verdict::Report,
            },
        }
    }
}

/// The pause before one piece of work is retried.
#[derive(Debug, Default)]
pub(crate) struct Backoff(Duration);

impl Backoff {
    pub(crate) const MIN: Duration = Duration::from_secs(1);
    const MAX: Duration = Duration::from_secs(30);

    /// Returns the pause after a function that ran for this long.
    pub(super) fn after(&mut self, verdict: Verdict, ran_for: Duration) -> Duration {
        self.0 = match verdict {
            Verdict::Report if ran_for > Self::MAX => Self::MIN,
            Verdict::Report => (self.0 * 2).clamp(Self::MIN, Self::MAX),
            _ => Duration::ZERO,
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
        let mut after = |verdict, seconds| backoff.after(verdict, Duration::from_secs(seconds)).as_secs();
        assert_eq!([0; 7].map(|ran| after(Verdict::Report, ran)), [1, 2, 4, 8, 16, 30, 30]);
        assert_eq!([31, 0].map(|ran| after(Verdict::Report, ran)), [1, 2]);
        assert_eq!([Verdict::Continue, Verdict::Report].map(|verdict| after(verdict, 0)), [0, 1]);
    }
}
