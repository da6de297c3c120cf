//! Waits for the results of a limiter's calls, applies their deadlines, and chooses the error when no server responds.

use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt;
use tokio::sync::oneshot;

use super::decision::Decision;
use super::local::{Call, Caller, Driver, timed_out};
use super::shared::WaitLimit;
use crate::context::Context;
use crate::error::{Error, ErrorCode, Result};
use crate::limits::on_unreachable::{OnUnreachable, then, unreachable};
use crate::locks::acquire::{try_once, try_while_connected};
use crate::op::{Answer, Deadline, answered, spawned};

/// A timeout is blamed on the server if a request has been pending for this long, or for half of the call's budget.
const UNRESPONSIVE_AFTER: Duration = Duration::from_secs(1);

pub(super) fn peek(
    driver: Arc<Driver>,
    context: &Arc<Context>,
    call: Call,
    deadline: Deadline,
    choice: OnUnreachable,
) -> Result<Answer<Decision>> {
    context.check_open()?;
    if let Some(decision) = driver.peek(context, call)? {
        return Ok(answered(Ok(decision)));
    }
    choice.check_reachable(context)?;
    let seen = bound_single_try(context.clone(), deadline, choice, driver.read(context, call.limit)?);
    let given = context.clone();
    Ok(then(context, seen, move |seen| match seen {
        // Report `CONNECTION_LOST` instead of `INDETERMINATE`. A peek acquires no permits and writes only to renew this client's
        // offered limit, so the caller need not care whether the write was applied.
        Err(error) if error.code() == ErrorCode::Indeterminate => given.check_open().and(Err(no_server())),
        seen => Ok(driver.peek_at(&given, call.permits, seen?)),
    }))
}

/// Asks for permits without waiting for them to become free. `caller` decides the form of the answer.
pub(super) fn try_acquire<T: Send + 'static>(
    driver: &Arc<Driver>,
    context: Arc<Context>,
    call: Call,
    deadline: Deadline,
    choice: OnUnreachable,
    caller: impl FnOnce(oneshot::Sender<Result<T>>) -> Caller,
) -> Result<Answer<T>> {
    let (answer, verdict) = oneshot::channel();
    let waits = driver.enter(&context, call, WaitLimit::None, choice, caller(answer))?;
    Ok(if waits { bound_single_try(context, deadline, choice, verdict.into()) } else { verdict.into() })
}

/// Returns the answer to a call that tries once, or an error if there is none in time or the connection is lost.
pub(super) fn bound_single_try<T: Send + 'static>(
    context: Arc<Context>,
    deadline: Deadline,
    choice: OnUnreachable,
    verdict: Answer<T>,
) -> Answer<T> {
    let runtime = context.runtime().clone();
    let message = "the server did not answer within the timeout; no permits were acquired";
    let unanswered = move || Error::new(choice.unanswered(), message).unreachable_if(true);
    if let (OnUnreachable::Raise, Deadline::At(_)) = (choice, deadline)
        && context.supervisor().expects_connection()
    {
        // Only the deadline can end this wait, so it needs no task.
        return deadline
            .race(&runtime, verdict, move || context.connected_now().err().unwrap_or_else(unanswered));
    }
    spawned(&runtime, async move {
        let verdict = verdict
            .map(|verdict| verdict.unwrap_or_else(|_| Err(Error::internal("a call was dropped unanswered"))));
        let verdict = match choice {
            OnUnreachable::Raise => try_once(&context, deadline, verdict).await?,
            OnUnreachable::Allow | OnUnreachable::Deny => {
                try_while_connected(&context, deadline, verdict).await?
            }
        };
        verdict.ok_or_else(unanswered)
    })
}

/// Returns the verdict, or an error when no server has been reachable for a while.
pub(super) fn while_reachable<T: Send + 'static>(context: Arc<Context>, verdict: Answer<T>) -> Answer<T> {
    let runtime = context.runtime().clone();
    spawned(&runtime, async move {
        tokio::select! {
            biased;
            verdict = verdict => verdict.unwrap_or_else(|_| Err(Error::internal("a call was dropped unanswered"))),
            () = unreachable(&context) => Err(no_server()),
        }
    })
}

/// Returns the error for an acquire that has waited for its whole timeout, `budget`. If the error is `CONNECTION_LOST`,
/// [`OnUnreachable::apply`] later turns it into a grant or a denial.
pub(super) fn deadline_error(
    driver: &Driver,
    context: &Context,
    permits: u64,
    budget: Duration,
    choice: OnUnreachable,
) -> Error {
    let Some(link) = context.connected_now().ok().and_then(|session| session.linked_now()) else {
        let message =
            "timed out acquiring permits: not connected to a server at the deadline, and none were acquired";
        return if choice == OnUnreachable::Raise { Error::unanswered(message) } else { no_server() };
    };
    // Blame the server only if the request has been pending for long and the link is waiting for a response. Neither is enough
    // alone: a busy limiter nearly always waits for some response, and under contention a request stays pending while it backs
    // off.
    let is_silent =
        driver.has_request_older_than((budget / 2).min(UNRESPONSIVE_AFTER)) && link.awaits_response();
    match choice {
        OnUnreachable::Allow | OnUnreachable::Deny if link.is_late() => no_server(),
        _ if !is_silent => timed_out(driver.retry_after(context, permits)),
        OnUnreachable::Deny => no_server(),
        // Fail even with `Allow`, because one slow response must not lift the limit.
        OnUnreachable::Raise | OnUnreachable::Allow => no_response(),
    }
}

pub(super) fn no_response() -> Error {
    Error::unanswered("timed out acquiring permits: no server responded, and none were acquired")
}

fn no_server() -> Error {
    Error::new(ErrorCode::ConnectionLost, "no server could be reached; no permits were acquired")
}
