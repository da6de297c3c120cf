//! Decides the outcome of a rate limiter's or miss guard's call when no server responds.

use std::time::Duration;

use crate::context::Context;
use crate::error::{Error, ErrorCode, Result};
use crate::metrics::Instruments;
use crate::op::{Answer, answered, spawned};
use crate::util::time::Instant;

/// The servers count as unreachable once the client has been disconnected for the session timeout divided by this number.
const UNREACHABLE_TIMEOUT_DIVISOR: u32 = 4;

/// With `Allow`, a call is judged by at least this timeout, so that the ordinary delays of a healthy server do not lift the limit.
const MIN_TIMEOUT_TO_ALLOW: Duration = Duration::from_millis(200);

/// The minimum interval between two warnings for rate limiters, or miss guards, with the same metrics name.
const WARNING_INTERVAL: Duration = Duration::from_secs(60);

/// The outcome of a call when no server answers.
///
/// # Examples
/// ```no_run
/// # use std::time::Duration;
/// # fn example(client: zkcoord::Client) {
/// use zkcoord::OnUnreachable;
///
/// // An outage of the servers must not stop the service.
/// let limiter = client.rate_limiter("/limits/api", 100, Duration::from_secs(1)).on_unreachable(OnUnreachable::Allow);
/// # }
/// ```
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum OnUnreachable {
    /// The call fails, or waits for a connection as long as its timeout permits.
    #[default]
    Raise,
    /// The call is answered as if there were no limit.
    Allow,
    /// The call is answered as if the limit were exhausted.
    Deny,
}

impl OnUnreachable {
    /// Returns the choice with this name: `raise`, `allow` or `deny`.
    ///
    /// # Errors
    /// `INVALID_ARGUMENT` for any other name.
    ///
    /// # Examples
    /// ```
    /// use zkcoord::OnUnreachable;
    ///
    /// assert_eq!(OnUnreachable::from_name("allow").unwrap(), OnUnreachable::Allow);
    /// assert!(OnUnreachable::from_name("ignore").is_err());
    /// ```
    pub fn from_name(name: &str) -> Result<OnUnreachable> {
        match name {
            "raise" => Ok(OnUnreachable::Raise),
            "allow" => Ok(OnUnreachable::Allow),
            "deny" => Ok(OnUnreachable::Deny),
            _ => {
                let problem = "must be \"raise\", \"allow\" or \"deny\"";
                Err(Error::invalid_argument("on_unreachable", name, problem))
            }
        }
    }

    /// Fails with `CONNECTION_LOST` if the client is disconnected and a non-waiting call should not wait for a reconnect. `Allow`
    /// and `Deny` have a fallback answer, so they wait only through a brief interruption, and not for a late link.
    pub(super) fn check_reachable(self, context: &Context) -> Result<()> {
        let waits = match self {
            OnUnreachable::Raise => context.supervisor().expects_connection(),
            _ if context.supervisor().has_late_link() => {
                return Err(Error::new(ErrorCode::ConnectionLost, "the server responds too slowly"));
            }
            OnUnreachable::Allow | OnUnreachable::Deny => !context.supervisor().has_outage(),
        };
        match waits {
            true => Ok(()),
            false => context.connected_now().map(drop),
        }
    }

    /// Returns whether a server is answering, for a call whose `timeout` has just passed. Such a call is refused, whatever the choice.
    pub(super) fn is_answering(self, context: &Context, timeout: Duration) -> bool {
        context.is_answering(match self {
            // Halve it, because a call can need four round trips without any contention, and a slow server must not refuse it.
            OnUnreachable::Allow => (timeout / 2).max(MIN_TIMEOUT_TO_ALLOW),
            OnUnreachable::Raise | OnUnreachable::Deny => timeout,
        })
    }

    /// Returns the code of the error for a server that does not answer in time.
    pub(super) fn unanswered(self) -> ErrorCode {
        match self {
            OnUnreachable::Raise => ErrorCode::Timeout,
            OnUnreachable::Allow | OnUnreachable::Deny => ErrorCode::ConnectionLost,
        }
    }

    /// For `Allow` and `Deny`, replaces a `CONNECTION_LOST` error in `answer` with `otherwise(true)` and `otherwise(false)`
    /// respectively.
    pub(super) fn apply<T: Send + 'static>(
        self,
        context: &Context,
        answer: Result<Answer<T>>,
        otherwise: impl FnOnce(bool) -> Result<T> + Send + 'static,
    ) -> Result<Answer<T>> {
        if self == OnUnreachable::Raise {
            return answer;
        }
        let replace = move |outcome: Result<T>| match outcome {
            Err(error) if error.code() == ErrorCode::ConnectionLost => {
                otherwise(self == OnUnreachable::Allow)
            }
            outcome => outcome,
        };
        match answer {
            Ok(answer) => Ok(then(context, answer, replace)),
            Err(error) => replace(Err(error)).map(|outcome| answered(Ok(outcome))),
        }
    }
}

/// Counts a call that was answered without a server, and warns unless there was a warning lately.
pub(super) fn note_degraded(instruments: &Instruments, node: &str, allowed: bool) {
    note(instruments, node, allowed, "no server responded, so on_unreachable decided a call");
}

/// Like [`note_degraded`], for a try that has timed out although a server is answering.
pub(super) fn note_undecided(instruments: &Instruments, node: &str) {
    let why = "a call was refused because it timed out, although permits may be free; raise its timeout";
    note(instruments, node, false, why);
}

fn note(instruments: &Instruments, node: &str, allowed: bool, why: &str) {
    let total = instruments.count_degraded();
    let mut warned = instruments.warned.lock();
    if warned.is_none_or(|warned| warned.elapsed() >= WARNING_INTERVAL) {
        *warned = Some(Instant::now());
        drop(warned);
        tracing::warn!(node, allowed, total, "{why}");
    }
}

/// Maps the result of `answer` with `change`. Spawns a task only if the result is not ready yet.
pub(super) fn then<T: Send + 'static, U: Send + 'static>(
    context: &Context,
    mut answer: Answer<T>,
    change: impl FnOnce(Result<T>) -> Result<U> + Send + 'static,
) -> Answer<U> {
    if let Ok(outcome) = answer.try_recv() {
        return answered(change(outcome));
    }
    spawned(context.runtime(), async move {
        change(answer.await.unwrap_or_else(|_| Err(Error::internal("a call was dropped unanswered"))))
    })
}

/// Waits until the client has been disconnected for a quarter of the session timeout, or its link is late. The time counts
/// from the start of the outage, so later callers do not wait at all.
pub(super) async fn unreachable(context: &Context) {
    let supervisor = context.supervisor();
    tokio::select! {
        biased;
        () = supervisor.disconnected_for(context.options().session_timeout / UNREACHABLE_TIMEOUT_DIVISOR) => {}
        () = supervisor.late_link() => {}
    }
}
