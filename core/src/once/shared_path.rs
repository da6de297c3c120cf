//! Notices two jobs with different schedules or periods on one path. They share one record, so each run of one job uses up a time of
//! the other, and the rarer job may never run.
//!
//! A deploy changes the schedule of a job too, and a rollback changes it back. So a client is refused only once it has gone back and
//! forth repeatedly. Between clients, a deploy may last for any time, so a job that keeps losing its runs only warns.

use std::collections::BTreeMap;

use parking_lot::Mutex;

use super::record::Record;
use super::recurrence::Recurrence;
use crate::context::{Context, PerClient};
use crate::error::{Error, ErrorCode, Result};
use crate::path::ZnodePath;

/// How often a client may return to the schedule that it has just left.
const MAX_RETURNS: u8 = 2;

/// The most paths that a client remembers.
const MAX_PATHS: usize = 10_000;

/// The schedules and periods that a client has used on the path of each job.
#[derive(Default)]
pub(super) struct Usage(Mutex<BTreeMap<ZnodePath, Used>>);

/// The use of one path. Schedules and periods are stored as messages show them.
#[derive(Default)]
struct Used {
    current: String,
    previous: String,
    returns: u8,
    /// The time since which each call has found a run with another period.
    losing_since: Option<i64>,
}

impl PerClient for Usage {
    fn for_client(_: &Context) -> Usage {
        Usage::default()
    }
}

impl Usage {
    /// Notes a call with `rule`. `is_restart` marks the first call of a `serve` loop, which may replace any earlier loop.
    ///
    /// # Errors
    /// `INVALID_ARGUMENT` if the client keeps alternating. The change is noted all the same, so a client that stays with it recovers.
    pub(super) fn note_call(&self, job: &ZnodePath, rule: &Recurrence, is_restart: bool) -> Result<()> {
        let Some(rule) = rule.describe() else { return Ok(()) };
        let mut paths = self.0.lock();
        if paths.len() >= MAX_PATHS && !paths.contains_key(job) {
            paths.pop_last();
        }
        let used = paths.entry(job.clone()).or_default();
        if used.current == rule {
            return Ok(());
        }
        let returns = if used.previous == rule && !is_restart { used.returns.saturating_add(1) } else { 0 };
        *used =
            Used { previous: std::mem::take(&mut used.current), current: rule, returns, losing_since: None };
        if returns <= MAX_RETURNS {
            return Ok(());
        }
        let message = format!(
            "job {}: this client keeps alternating between {} and {}, which use up each other's runs; give each job its own path",
            job.as_str(),
            used.previous,
            used.current
        );
        Err(Error::new(ErrorCode::InvalidArgument, message))
    }

    /// Notes that a call with the period `every` was skipped at `asked` because of the run `last`. Returns whether it has now lost
    /// two runs to another period or a schedule. For a caller with a schedule, the stored adoptions show that (`decide.rs`).
    pub(super) fn keeps_losing(&self, job: &ZnodePath, every: i64, last: &Record, asked: i64) -> bool {
        let mut paths = self.0.lock();
        let Some(used) = paths.get_mut(job).filter(|_| every > 0) else { return false };
        used.losing_since = used.losing_since.or(Some(asked)).filter(|_| last.every != every);
        used.losing_since.take_if(|since| asked - *since >= every + every / 2).is_some()
    }
}

/// Warns that the runs of `rule` are used up by the client that began the run `last`.
pub(super) fn warn(job: &ZnodePath, rule: &Recurrence, last: &Record) {
    let message = format!(
        "the job with {} keeps losing its runs to {:?}, which uses another schedule or period on the same path; unless a \
         deploy is under way, give each job its own path",
        rule.describe().unwrap_or_default(),
        last.by
    );
    super::warn(job, &message);
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Makes a call for each digit, with that period. 0 stands for a job without one. Returns `x` for each refusal.
    fn refusals(periods: &str, is_restart: bool) -> String {
        let (usage, job) = (Usage::default(), ZnodePath::parse("path", "/job").unwrap());
        let call = |digit: char| {
            let rule = match digit.to_digit(10).unwrap() {
                0 => Recurrence::Never,
                every => Recurrence::Every(every.into()),
            };
            if usage.note_call(&job, &rule, is_restart).is_ok() { '.' } else { 'x' }
        };
        periods.chars().map(call).collect()
    }

    #[test]
    fn a_client_may_change_and_roll_back_but_not_keep_alternating() {
        for (periods, refused) in [
            ("112211", "......"),
            ("10101010", "........"),
            ("123123123", "........."),
            ("121212", "....xx"),
            ("12111211123", "......x..x."),
        ] {
            assert_eq!(refusals(periods, false), refused, "{periods}");
        }
        assert_eq!(refusals("121212", true), "......");
    }
}
