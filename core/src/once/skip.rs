//! The reasons for which a client does not run a job.

use std::time::SystemTime;

use super::OnceRun;
use crate::error::{Error, ErrorCode, Result};
use crate::op::Deadline;
use crate::path::ZnodePath;

/// The answer to a client that is not to run a job. Returned by [`Once::begin`](super::Once::begin).
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Skip {
    /// The reason.
    pub why: SkipReason,
    /// The identity of the client that began the last run, or that paused the job. Empty if
    /// [`max_delay`](super::Once::max_delay) skips a job that has failed or never run, or if a standby ends before it has learned
    /// who runs the job.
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
    /// The last run has failed or ended a long series of planned stops, and its next attempt is not due yet.
    BackingOff,
    /// All [attempts](super::Once::attempts) have failed.
    GivenUp,
}

impl Skip {
    /// Checks that the caller of a job that does not recur may go on without running it. A call that tries once has chosen not to wait
    /// for a run that is still to come.
    ///
    /// # Errors
    /// `NOT_DONE` if it may not.
    pub(super) fn check_done(&self, job: &ZnodePath, deadline: Deadline) -> Result<()> {
        let by = if self.by.is_empty() { "another client".to_owned() } else { format!("{:?}", self.by) };
        let why = match self.why {
            SkipReason::Done => return Ok(()),
            SkipReason::Running | SkipReason::BackingOff if deadline.is_once() => return Ok(()),
            SkipReason::Running => format!("it is still running on {by}"),
            SkipReason::BackingOff => {
                format!("it has failed on {by}, and is backing off before its next attempt")
            }
            SkipReason::Paused => format!("it was paused by {by}; resume it"),
            SkipReason::GivenUp => {
                format!("it is given up, because its last attempt has failed on {by}; trigger another")
            }
        };
        Err(Error::new(ErrorCode::NotDone, format!("job {} is not done: {why}", job.as_str())))
    }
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
