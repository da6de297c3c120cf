//! The callers that ask for permits, and their answers.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::oneshot;

use crate::error::{Error, ErrorCode, Result};
use crate::limits::rate_limiter::decision::Decision;
use crate::limits::rate_limiter::shared::Slot;
use crate::stats::Recorder;
use crate::util::time::Instant;

/// A call that is asking for permits, with the channel on which it receives its result.
#[derive(Debug)]
pub(crate) enum Caller {
    Trying(oneshot::Sender<Result<bool>>),
    /// A caller of `check`, which tries once and wants the details.
    Checking {
        answer: oneshot::Sender<Result<Decision>>,
        permits: u64,
    },
    /// A caller of `acquire`. `budget` is how long it may wait.
    Waiting {
        answer: Recipient,
        permits: u64,
        since: Instant,
        budget: Duration,
        waits: Arc<Recorder>,
    },
}

/// The channel to a caller that waits.
#[derive(Debug)]
pub(crate) enum Recipient {
    Acquire(oneshot::Sender<Result<()>>),
    Reserve(oneshot::Sender<Result<Grant>>),
}

/// The permits of a reservation.
#[derive(Debug, Default)]
pub(crate) struct Grant {
    /// The slots in which the node counts the permits, latest first. Empty if the permits were granted while no server was
    /// reachable.
    pub(super) slots: Vec<Slot>,
    /// The client's count of server rollbacks at the time of the grant. If the count has changed since, the slots are no longer
    /// valid.
    pub(super) rollbacks: Option<u64>,
}

impl Grant {
    pub(crate) fn is_without_server(&self) -> bool {
        self.slots.is_empty()
    }
}

/// The answer to a call.
#[derive(Debug)]
pub(crate) enum Verdict {
    Granted,
    /// The permits were granted to a caller that [reserves](Caller::reserves).
    Reserved(Grant),
    /// No permits are free, or none become free in time.
    Refused,
    Failed(Error),
}

impl Caller {
    pub(crate) fn has_gone(&self) -> bool {
        match self {
            Caller::Trying(answer) => answer.is_closed(),
            Caller::Checking { answer, .. } => answer.is_closed(),
            Caller::Waiting { answer: Recipient::Acquire(answer), .. } => answer.is_closed(),
            Caller::Waiting { answer: Recipient::Reserve(answer), .. } => answer.is_closed(),
        }
    }

    /// Returns whether the caller settles its permits later.
    pub(crate) fn reserves(&self) -> bool {
        matches!(self, Caller::Waiting { answer: Recipient::Reserve(_), .. })
    }

    /// Sends the verdict. `retry_after` tells when a number of permits become free, and `decision` describes their grant or refusal.
    pub(crate) fn answer(
        self,
        verdict: Verdict,
        retry_after: impl FnOnce(u64) -> Option<Duration>,
        decision: impl FnOnce(u64, bool) -> Result<Decision>,
    ) {
        let outcome = match verdict {
            Verdict::Granted => Ok(Some(Grant::default())),
            Verdict::Reserved(grant) => Ok(Some(grant)),
            Verdict::Refused => Ok(None),
            Verdict::Failed(error) => Err(error),
        };
        // Ignore a failed send. If the caller was cancelled just now, its permits still count as used.
        match self {
            Caller::Trying(answer) => drop(answer.send(outcome.map(|grant| grant.is_some()))),
            Caller::Checking { answer, permits } => {
                drop(answer.send(outcome.and_then(|grant| decision(permits, grant.is_some()))));
            }
            Caller::Waiting { answer, permits, since, budget, waits } => {
                match outcome {
                    Ok(Some(_)) => waits.success(since.elapsed()),
                    // Record the whole budget as the wait, because the call may be refused early when no permits become free in
                    // time.
                    Ok(None) => waits.timeout(budget),
                    Err(_) => {}
                }
                let outcome = outcome.and_then(|grant| grant.ok_or_else(|| timed_out(retry_after(permits))));
                match answer {
                    Recipient::Acquire(answer) => drop(answer.send(outcome.map(drop))),
                    Recipient::Reserve(answer) => drop(answer.send(outcome)),
                }
            }
        }
    }
}

pub(crate) fn timed_out(retry_after: Option<Duration>) -> Error {
    let message = "timed out acquiring permits: none become free before the deadline, and none were acquired";
    Error::new(ErrorCode::Timeout, message).with_retry_after(retry_after)
}
