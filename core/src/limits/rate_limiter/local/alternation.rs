//! Refuses a client that keeps alternating between two periods on one path.
//!
//! Such a program wants two limits, but a node has only one. A user who changes plans also changes the period, and may change it
//! back, so a call is refused only once such returns outnumber the other calls by [`MAX_RETURNS`].

use std::time::Duration;

use crate::error::{Error, ErrorCode, Result, shown};
use crate::limits::rate_limiter::shared::Limit;

const MAX_RETURNS: u8 = 8;

#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Alternation {
    /// The period before that of the last call.
    left: Option<Duration>,
    returns: u8,
}

impl Alternation {
    /// Notes a call with `limit`, which follows one with `last`.
    ///
    /// # Errors
    /// `INVALID_ARGUMENT` if the call is to be refused.
    pub(super) fn note(&mut self, last: Limit, limit: Limit) -> Result<()> {
        let has_changed = limit.given_per() != last.given_per();
        if !has_changed || self.left.replace(last.given_per()) != Some(limit.given_per()) {
            self.returns = self.returns.saturating_sub(1);
            return Ok(());
        }
        if self.returns < MAX_RETURNS {
            self.returns += 1;
            return Ok(());
        }
        let [last, limit] =
            [last, limit].map(|limit| format!("{} per {}", limit.permits, shown(limit.per())));
        let problem = format!(
            "this client keeps alternating between two rate limits on one path, {last} and {limit}; to enforce both, use two paths"
        );
        Err(Error::new(ErrorCode::InvalidArgument, problem))
    }
}
