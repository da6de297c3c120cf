//! Waits for the results of a limiter's calls, and applies their deadlines. A call that times out while a server is answering is
//! refused, because contention must not lift the limit. Otherwise it gets an error that `on_unreachable` may replace. Either way a try
//! that times out is *degraded*, because it has not learned whether permits are free.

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
use crate::locks::acquire::{TRY_TIMEOUT_DIVISOR, try_once, try_while_connected};
use crate::op::{Answer, Deadline, answered, spawned};

pub(super) fn peek(
    driver: Arc<Driver>,
    context: &Arc<Context>,
    call: Call,
    deadline: Deadline,
    choice: OnUnreachable,
    refusal: impl FnOnce() -> Result<Decision> + Send + 'static,
) -> Result<Answer<Decision>> {
    context.check_open()?;
    if let Some(decision) = driver.peek(context, call)? {
        return Ok(answered(Ok(decision)));
    }
    choice.check_reachable(context)?;
    let (seen, given) = (driver.read(context, call.limit)?, context.clone());
    let decision = then(context, seen, move |seen| match seen {
        // Report `CONNECTION_LOST` instead of `INDETERMINATE`. A peek acquires no permits and writes only to renew this client's
        // offered limit, so the caller need not care whether the write was applied.
        Err(error) if error.code() == ErrorCode::Indeterminate => given.check_open().and(Err(no_server())),
        seen => Ok(driver.peek_at(&given, call.permits, seen?)),
    });
    Ok(bound_single_try(context.clone(), deadline, choice, decision, |_| refusal()))
}

/// Asks for permits without waiting for them to become free. `caller` decides the form of the answer, and `refusal` gives the
/// answer of a call that loses to other clients until its timeout.
pub(super) fn try_acquire<T: Send + 'static>(
    driver: Arc<Driver>,
    context: Arc<Context>,
    call: Call,
    deadline: Deadline,
    choice: OnUnreachable,
    caller: impl FnOnce(oneshot::Sender<Result<T>>) -> Caller,
    refusal: impl FnOnce() -> Result<T> + Send + 'static,
) -> Result<Answer<T>> {
    let (answer, verdict) = oneshot::channel();
    if !driver.enter(&context, call, WaitLimit::None, choice, caller(answer))? {
        return Ok(verdict.into());
    }
    Ok(bound_single_try(context, deadline, choice, verdict.into(), |_| refusal()))
}

/// Returns the answer to a call that tries once. If there is none in time, returns the `refusal`, or an error if no server is
/// answering.
pub(super) fn bound_single_try<T: Send + 'static>(
    context: Arc<Context>,
    deadline: Deadline,
    choice: OnUnreachable,
    verdict: Answer<T>,
    refusal: impl FnOnce(&Context) -> Result<T> + Send + 'static,
) -> Answer<T> {
    let runtime = context.runtime().clone();
    let timeout = match deadline {
        Deadline::At(_) => deadline.timeout(),
        Deadline::Never | Deadline::Once => context.supervisor().session_timeout() / TRY_TIMEOUT_DIVISOR,
    };
    let timed_out = move |context: &Context| {
        context.connected_now()?;
        if choice.is_answering(context, timeout) {
            return refusal(context);
        }
        let message = "the server did not answer within the timeout; no permits were acquired";
        Err(Error::new(choice.unanswered(), message).unreachable_if(true))
    };
    if let (OnUnreachable::Raise, Deadline::At(_)) = (choice, deadline)
        && context.supervisor().expects_connection()
    {
        // Only the deadline can end this wait, so it needs no task.
        return deadline.race_or_else(&runtime, verdict, move || timed_out(&context));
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
        verdict.map_or_else(|| timed_out(&context), Ok)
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
    match choice {
        OnUnreachable::Allow | OnUnreachable::Deny if link.is_late() => no_server(),
        // A call that waits for its slot has no request, so it is refused however slow the server is.
        _ if !driver.has_request() || context.is_answering(budget) => refused(driver, context, permits),
        OnUnreachable::Deny => no_server(),
        // Fail even with `Allow`, because one slow response must not lift the limit.
        OnUnreachable::Raise | OnUnreachable::Allow => no_response(),
    }
}

/// Returns the error of an acquire that is refused at its deadline.
pub(super) fn refused(driver: &Driver, context: &Context, permits: u64) -> Error {
    timed_out(Some(driver.decision(context, permits, false).retry_after))
}

pub(super) fn no_response() -> Error {
    Error::unanswered("timed out acquiring permits: no server responded, and none were acquired")
}

fn no_server() -> Error {
    Error::new(ErrorCode::ConnectionLost, "no server could be reached; no permits were acquired")
}
