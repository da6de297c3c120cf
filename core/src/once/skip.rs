//! The reasons for which a client does not run a job.

use std::time::SystemTime;

use super::OnceRun;

/// The answer to a client that is not to run a job. Returned by [`Once::begin`](super::Once::begin).
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Skip {
    /// The reason.
    pub why: SkipReason,
    /// The identity of the client that began the last run, or that paused the job. Empty if
    /// [`max_delay`](super::Once::max_delay) skips a job that has failed or never run.
    pub by: String,
    /// The time at which it did so, or the skipped time if `by` is empty.
    pub since: SystemTime,
}

/// The reason for a [`Skip`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum SkipReason {
    /// Another client is running the job.
    Running,
    /// No run is due.
    Done,
    /// The job is [paused](super::Once::pause).
    Paused,
    /// The last run has failed or ended a long series of planned stops, and the next of its [attempts](super::Once::attempts) is not due yet.
    BackingOff,
    /// All [attempts](super::Once::attempts) have failed.
    GivenUp,
}

impl SkipReason {
    /// Returns the name that the other languages use: `running`, `done`, `paused`, `backing_off` or `given_up`.
    ///
    /// # Examples
    /// ```
    /// assert_eq!(zkcoord::SkipReason::GivenUp.name(), "given_up");
    /// ```
    pub fn name(self) -> &'static str {
        match self {
            SkipReason::Running => "running",
            SkipReason::Done => "done",
            SkipReason::Paused => "paused",
            SkipReason::BackingOff => "backing_off",
            SkipReason::GivenUp => "given_up",
        }
    }
}

/// The outcome of a call that asks for the turn.
pub(super) type Answer = Result<OnceRun, Skip>;
