//! The deadline of a call, on the monotonic clock.

use std::future::Future;
use std::time::Duration;

use futures_util::FutureExt;

use super::Answer;
use super::timed::Timed;
use crate::error::{Error, Result};

use crate::runtime::Runtime;
use crate::util::time::{Instant, timeout_at};

/// The time for which a close, a release or a similar call waits for the server's response if its timeout is 0.
pub(crate) const ZERO_TIMEOUT_WAIT: Duration = Duration::from_millis(250);

const CENTURY: Duration = Duration::from_secs(100 * 365 * 24 * 3600);

/// When a call gives up.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Deadline {
    /// The call waits forever.
    Never,
    /// The call gives up at this instant.
    At(Instant),
    /// The call tries once: it waits for one response from a connected server, but not for other clients or for a connection.
    Once,
}

/// Whether a call retries, and waits for other clients and for a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Retry {
    /// The call gives up as soon as it would have to wait for others or for a connection.
    Never,
    /// The call goes on until it is done or dropped.
    UntilDone,
}

impl Retry {
    pub(crate) fn is_never(self) -> bool {
        self == Retry::Never
    }
}

impl Deadline {
    /// Returns the deadline of a call that starts now. Zero tries once; a timeout that is too long for the clock waits forever.
    pub(crate) fn after(timeout: Option<Duration>) -> Deadline {
        match timeout {
            None => Deadline::Never,
            Some(Duration::ZERO) => Deadline::Once,
            // Treat more than a century as forever, because the timer's arithmetic would overflow.
            Some(timeout) if timeout > CENTURY => Deadline::Never,
            Some(timeout) => Instant::now().checked_add(timeout).map_or(Deadline::Never, Deadline::At),
        }
    }

    /// Turns `Once` into a deadline `bound` from now, for calls that would otherwise wait without limit.
    pub(crate) fn with_timeout_if_once(self, bound: Duration) -> Deadline {
        if self.is_once() { Deadline::At(Instant::now() + bound) } else { self }
    }

    /// Returns the time left, as a timeout for a nested call. An expired deadline gives 1 ns, because zero would mean "try once".
    pub(crate) fn remaining(self) -> Option<Duration> {
        match self {
            Deadline::Never => None,
            Deadline::At(end) => {
                Some(end.saturating_duration_since(Instant::now()).max(Duration::from_nanos(1)))
            }
            Deadline::Once => Some(Duration::ZERO),
        }
    }

    /// Returns the timeout of a call that starts now, which is the longest duration if there is no deadline.
    pub(crate) fn timeout(self) -> Duration {
        self.remaining().unwrap_or(Duration::MAX)
    }

    pub(crate) fn is_once(self) -> bool {
        self == Deadline::Once
    }

    /// Returns whether a call with this deadline tries again.
    pub(crate) fn retry(self) -> Retry {
        if self.is_once() { Retry::Never } else { Retry::UntilDone }
    }

    /// Runs `future`, which asks a server, until the deadline.
    ///
    /// # Errors
    /// `TIMEOUT` if the deadline passes first, and those of `future`.
    pub(crate) async fn answer<T>(self, future: impl Future<Output = Result<T>>) -> Result<T> {
        let timed_out = || Error::unanswered("the server did not answer within the timeout");
        self.run(future).await.unwrap_or_else(|| Err(timed_out()))
    }

    /// Runs `future` until the deadline. Returns `None` if the deadline passes first. Not an `async fn`, which would store the
    /// future twice.
    pub(crate) fn run<F: Future>(self, future: F) -> impl Future<Output = Option<F::Output>> {
        let end = match self {
            Deadline::At(end) => end,
            // Use a time that never comes, so that all cases return the same type of future.
            Deadline::Never | Deadline::Once => Instant::now() + CENTURY,
        };
        timeout_at(end, future).map(Result::ok)
    }

    /// Applies the deadline to `answer`. The returned receiver gets the outcome of `answer`, or the error from `timed_out` if
    /// the deadline passes first. `answer` is dropped at the deadline, or when the returned receiver is dropped.
    pub(crate) fn race<T: Send + 'static>(
        self,
        runtime: &Runtime,
        answer: Answer<T>,
        timed_out: impl FnOnce() -> Error + Send + 'static,
    ) -> Answer<T> {
        self.race_or_else(runtime, answer, || Err(timed_out()))
    }

    /// Like [`race`](Deadline::race), for a call whose timeout need not be an error.
    pub(crate) fn race_or_else<T: Send + 'static>(
        self,
        runtime: &Runtime,
        answer: Answer<T>,
        timed_out: impl FnOnce() -> Result<T> + Send + 'static,
    ) -> Answer<T> {
        match self {
            Deadline::At(end) => Answer::Timed(Timed::new(runtime, end, answer, timed_out)),
            Deadline::Never | Deadline::Once => answer,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn extreme_timeouts_become_deadlines() {
        assert_eq!(Deadline::after(None), Deadline::Never);
        assert_eq!(Deadline::after(Some(Duration::ZERO)), Deadline::Once);
        assert_eq!(Deadline::after(Some(Duration::MAX)), Deadline::Never);
        assert!(matches!(Deadline::after(Some(Duration::from_millis(1))), Deadline::At(_)));
    }
}
