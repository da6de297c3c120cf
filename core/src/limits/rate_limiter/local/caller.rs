//! The callers that ask for permits, and their answers.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::oneshot;

use crate::error::{Error, ErrorCode, Result};
use crate::stats::Recorder;
use crate::util::time::Instant;

/// The receiver of an answer.
#[derive(Debug)]
pub(crate) enum Caller {
    Trying(oneshot::Sender<Result<bool>>),
    /// A caller of `acquire`. `budget` is how long it may wait.
    Waiting {
        answer: oneshot::Sender<Result<()>>,
        since: Instant,
        budget: Duration,
        waits: Arc<Recorder>,
    },
}

/// The answer to a call.
#[derive(Debug)]
pub(crate) enum Verdict {
    Granted,
    /// No permits are free, or none become free in time.
    Refused,
    Failed(Error),
}

impl Caller {
    pub(crate) fn has_gone(&self) -> bool {
        match self {
            Caller::Trying(answer) => answer.is_closed(),
            Caller::Waiting { answer, .. } => answer.is_closed(),
        }
    }

    pub(crate) fn answer(self, verdict: Verdict) {
        let outcome = match verdict {
            Verdict::Granted => Ok(true),
            Verdict::Refused => Ok(false),
            Verdict::Failed(error) => Err(error),
        };
        // If the caller has just gone, its permits still count as used.
        match self {
            Caller::Trying(answer) => drop(answer.send(outcome)),
            Caller::Waiting { answer, since, budget, waits } => {
                match outcome {
                    Ok(true) => waits.success(since.elapsed()),
                    // Record the whole budget as the wait, because the call may be refused early when no permits become free in
                    // time.
                    Ok(false) => waits.timeout(budget),
                    Err(_) => {}
                }
                let granted = |granted| if granted { Ok(()) } else { Err(timed_out()) };
                drop(answer.send(outcome.and_then(granted)));
            }
        }
    }
}

pub(crate) fn timed_out() -> Error {
    Error::new(
        ErrorCode::Timeout,
        "timed out acquiring permits: none become free before the deadline, and none were acquired",
    )
}
