//! The time in which a call was under way, and what its outcome says about its effect.

use std::fmt::{self, Debug, Display};
use std::time::Duration;

use zkcoord::{ErrorCode, Op, Result};
use zkcoord_world as world;

use crate::caller::{Caller, Patience};
use crate::faults::{Kind, MAX_CLOCK_OFFSET};
use crate::plan::Plan;
use crate::stored::Period;

/// A moment of the run. `order` tells apart the moments of one millisecond.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Moment {
    pub order: u64,
    pub time: u64,
}

impl Moment {
    pub const FIRST: Moment = Moment { order: 0, time: 0 };
    /// Later than all others, with room for sums.
    pub const NEVER: Moment = Moment { order: u64::MAX, time: u64::MAX / 4 };

    pub fn now() -> Moment {
        Moment { order: world::order(), time: world::now() }
    }
}

/// The time in which a call may have taken effect. It is recorded before the call, and stays open if the host is killed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Span {
    pub began: Moment,
    pub ended: Moment,
}

impl Span {
    /// The span of a call that has not been made, or had no effect.
    pub const NONE: Span = Span { began: Moment::NEVER, ended: Moment::NEVER };

    pub fn begin() -> Span {
        Span { began: Moment::now(), ended: Moment::NEVER }
    }

    pub fn since(began: Moment) -> Span {
        Span { began, ended: Moment::now() }
    }

    /// Ends the span of a write as docs/troubleshooting.md says: after `INDETERMINATE`, or without an outcome, it may take effect at any time.
    pub fn end<T>(&mut self, outcome: &Option<Result<T>>) {
        match outcome.as_ref().map(|outcome| outcome.as_ref().map_err(|error| error.code())) {
            Some(Ok(_)) => self.ended = Moment::now(),
            None | Some(Err(ErrorCode::Indeterminate | ErrorCode::Closed)) => {}
            Some(Err(_)) => *self = Span::NONE,
        }
    }

    pub fn is_open(&self) -> bool {
        self.began != Moment::NEVER && self.ended == Moment::NEVER
    }
}

impl Display for Span {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (*self == Span::NONE, self.is_open()) {
            (true, _) => write!(f, "never"),
            (_, true) => write!(f, "{}..", self.began.time),
            _ => write!(f, "{}..{}", self.began.time, self.ended.time),
        }
    }
}

/// Returns the value of a call that succeeded. An error must be `expected`, or one whose cause the caller has checked.
pub fn value<T>(outcome: Option<Result<T>>, expected: &[ErrorCode]) -> Option<T> {
    let outage = [ErrorCode::Timeout, ErrorCode::ConnectionLost, ErrorCode::Closed];
    let error = match outcome? {
        Ok(value) => return Some(value),
        Err(error) => error,
    };
    check!(
        ErrorIsDocumented,
        outage.contains(&error.code()) || expected.contains(&error.code()),
        "{:?}: {error}",
        error.code()
    );
    None
}

/// Returns whether a write may have had to create the node, while something beside or below it was deleted. If its response is lost,
/// its outcome can stay unknown (docs/guarantees.md).
pub fn has_raced_to_create(period: Period, path: &str) -> bool {
    let directory = &path[..path.rfind('/').unwrap_or(0)];
    let near = [period.nodes(directory), period.children(directory), period.children(path)];
    !period.nodes(path).iter().any(|node| node.is_lasting)
        && near.iter().flatten().any(|node| node.deleted.is_some())
}

/// Makes a change that is applied exactly once. Before its deadline, it may be `INDETERMINATE` only if there `is_cause` for that.
pub async fn change<T: Debug + Send + 'static>(
    caller: &Caller,
    what: &str,
    op: Op<T>,
    is_cause: impl FnOnce() -> bool,
) -> Option<Result<T>> {
    let (patience, began) = (Patience::random(), world::now());
    let outcome = caller.call_with(what, op, patience).await;
    let is_due = matches!(patience, Patience::Timeout(limit) if world::now() + 1 >= began + limit);
    if let Some(Err(error)) = &outcome
        && error.code() == ErrorCode::Indeterminate
        && !is_due
        && !caller.is_closing()
    {
        check!(IndeterminateHasACause, is_cause(), "{what}, {patience:?}: {error}");
    }
    outcome
}

/// The errors of the leader's clock in a run.
#[derive(Clone, Copy)]
pub struct Clocks {
    jumps: bool,
}

impl Clocks {
    pub fn of(plan: &Plan) -> Clocks {
        Clocks { jumps: plan.faults.contains(&Kind::OffsetClock) }
    }

    /// Returns by how much it may differ from the true time.
    pub fn offset(self) -> u64 {
        if self.jumps { MAX_CLOCK_OFFSET + 3 } else { 3 }
    }

    /// Returns by how much a period may be shorter or longer than it should. The jumps of a clock add up, so a share of it is allowed.
    pub fn error(self, period: u64) -> u64 {
        if self.jumps { 6 * MAX_CLOCK_OFFSET + period / 4 } else { 3 + period / 500 }
    }
}

pub fn millis(millis: u64) -> Duration {
    Duration::from_millis(millis)
}
