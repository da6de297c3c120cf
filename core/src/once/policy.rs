//! Narrows down the runs that a [`Recurrence`] calls due. Times are milliseconds since 1970, by the leader's clock.
//!
//! - A scheduled time that is older than `max_delay` is skipped.
//! - A new schedule counts from its adoption, which is when a client first used it. A run that the old rule owed by then is still made up.
//! - `serve` keeps the time itself, so it needs none of the allowances for a cron that starts the job early or late.

use super::history::History;
use super::record::{Progress, Record};
use super::recurrence::{Recurrence, tolerance};
use super::schedule::Schedule;
use crate::util::time::Instant;

/// The options of one caller that decide whether it runs the job.
#[derive(Clone, Debug)]
pub(super) struct Policy {
    pub(super) rule: Recurrence,
    pub(super) max_delay: Option<i64>,
    /// The start of the `serve` that asks.
    pub(super) serving_since: Option<Instant>,
    /// The caller will not ask again, so its timeout is extended to reach a scheduled time.
    pub(super) asks_once: bool,
}

impl Policy {
    /// Returns the caller's schedule, encoded, unless the last run had the same one, or no rule at all.
    pub(super) fn new_schedule(&self, last: Option<&Record>, history: &History) -> Option<String> {
        let own = self.rule.schedule().map(Schedule::encode)?;
        let differs =
            |last: &Record| last.every > 0 || history.schedule.as_ref().is_some_and(|old| *old != own);
        last.is_none_or(differs).then_some(own)
    }

    /// Returns when the caller adopted its schedule, given the time of its call on both clocks.
    pub(super) fn adopted_at(&self, asked: i64, instant: Instant) -> i64 {
        match self.serving_since {
            Some(since) => asked - instant.saturating_duration_since(since).as_millis() as i64,
            // A cron makes its first call just after a scheduled time.
            None => {
                asked
                    - self.rule.schedule().and_then(|schedule| schedule.interval(asked)).map_or(0, tolerance)
            }
        }
    }

    /// Returns whether a call made at `asked` runs the job, if nobody is running it at `now`. Only times after the [`cutoff`] count.
    pub(super) fn is_due(&self, last: Option<&Record>, cutoff: Option<i64>, asked: i64, now: i64) -> bool {
        let has_come = |time: Option<i64>| time.is_some_and(|time| time <= asked);
        let counts =
            self.rule.schedule().zip(cutoff).is_none_or(|(schedule, cutoff)| has_come(schedule.next(cutoff)));
        let is_served = self.serving_since.is_some();
        match last {
            _ if self.is_too_late(now.max(asked)) => false,
            None => counts || !is_served,
            Some(last) if last.progress == Progress::Running || self.rule.is_from_future(last, now) => true,
            Some(last) if is_served => counts && has_come(self.rule.next(last).map(|(time, _)| time)),
            Some(last) => counts && self.rule.is_due(last, asked, now),
        }
    }

    pub(super) fn is_too_late(&self, now: i64) -> bool {
        let limit = self.rule.schedule().zip(self.max_delay);
        limit.is_some_and(|(schedule, max_delay)| {
            schedule.latest(now).is_some_and(|time| now - time > max_delay)
        })
    }

    /// Returns the time at which to ask again after a call made at `asked`.
    pub(super) fn next_call(&self, last: Option<&Record>, asked: i64) -> Option<i64> {
        match self.rule.schedule() {
            Some(schedule) => schedule.next(asked.max(last.map_or(asked, |last| last.began))),
            None => self.rule.next(last?).map(|(time, _)| time),
        }
    }
}

/// Returns the time up to which the times of a new schedule are not missed runs, or `None` if the old rule owed a run.
pub(super) fn cutoff(last: Option<&Record>, history: &History, adopted: i64) -> Option<i64> {
    let Some(last) = last else { return Some(adopted) };
    let owed = Recurrence::of(last, history).ok().and_then(|old| old.next(last));
    owed.is_none_or(|(time, _)| time > adopted).then_some(adopted.max(last.began))
}
