//! The status of a job, for people and monitoring.

use std::time::{Duration, SystemTime};

use super::history::History;
use super::nodes::Nodes;
use super::record::{Progress, Record, system_time};
use super::recurrence::Recurrence;
use super::schedule::Schedule;
use crate::error::{Error, ErrorCode, Result};

/// The past and the next run of a job. Returned by [`Once::status`](super::Once::status). Times are by the leader's clock.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct JobStatus {
    /// The time at which the last successful run ended.
    pub last_success: Option<SystemTime>,
    /// The time at which the last failed run began. A run has failed too if its process died.
    pub last_failure: Option<SystemTime>,
    /// The duration of the last successful run.
    pub duration: Option<Duration>,
    /// The identity of the client that runs the job, or began the last run.
    pub by: Option<String>,
    /// `true` if a client runs the job.
    pub running: bool,
    /// The time of the next run that is to begin, which may have passed. `None` without a period or a schedule.
    pub next_due: Option<SystemTime>,
    /// `true` if the job has never run, if a failed run waits to be repeated, or if `next_due` has passed by more than five minutes or
    /// a quarter of the time between two runs, whichever is less.
    pub overdue: bool,
}

impl JobStatus {
    /// Reads the status. With [`Recurrence::Never`] the rule of the last run counts.
    pub(super) async fn read(nodes: &Nodes, rule: Recurrence) -> Result<JobStatus> {
        let mut stored = nodes.stored().await?;
        let mut running = false;
        while stored.record.as_ref().is_some_and(|record| record.progress != Progress::Done) {
            running = nodes.is_locked().await?;
            // The mutex tells about this run only if the record has not changed meanwhile.
            let before = std::mem::replace(&mut stored, nodes.stored().await?);
            if before.record == stored.record {
                break;
            }
            running = false;
        }
        let rule = match (rule, &stored.record, &stored.history.schedule) {
            (Recurrence::Never, Some(last), _) if last.every > 0 => Recurrence::Every(last.every),
            (Recurrence::Never, _, Some(schedule)) => Recurrence::Schedule(Schedule::decode(schedule)?),
            (rule, ..) => rule,
        };
        let refused = || {
            let record = nodes.record.as_str();
            let message = format!(
                "asking for the leader's time: the client may not write at or above {record}; check auth"
            );
            Error::new(ErrorCode::NotAuthorized, message)
        };
        let now = if rule.is_timed() { nodes.time().await?.ok_or_else(refused)? } else { 0 };
        Ok(JobStatus::of(stored.record, stored.history, running, &rule, now))
    }

    fn of(last: Option<Record>, history: History, running: bool, rule: &Recurrence, now: i64) -> JobStatus {
        let (next_due, overdue) = match &last {
            None => (Some(rule.run(None, now, now, "").scheduled), true),
            Some(last) if last.progress == Progress::Running && !running => (Some(last.scheduled), true),
            Some(last) => {
                let next = rule.next(last);
                (next.map(|(time, _)| time), next.is_some_and(|(time, grace)| now - grace > time))
            }
        };
        let history = last.iter().filter(|_| !running).fold(history, History::after);
        let ended = history.succeeded.map(|began| began.saturating_add(history.duration.unwrap_or(0)));
        JobStatus {
            last_success: ended.map(system_time),
            last_failure: history.failed.map(system_time),
            duration: history.duration.map(|duration| Duration::from_millis(duration.max(0) as u64)),
            by: last.map(|last| last.by),
            running,
            next_due: next_due.filter(|_| rule.is_timed()).map(system_time),
            overdue,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::once::schedule::tests::at;

    #[test]
    fn a_job_is_overdue_five_minutes_after_its_time_also_if_the_run_before_hangs() {
        const GRACE: i64 = 5 * 60_000;
        let (began, next) = (at("2027-01-01T02:00Z"), at("2027-01-02T02:00Z"));
        let daily = Recurrence::Schedule(Schedule::decode("UTC 0 2 * * *").unwrap());
        for rule in [daily, Recurrence::Every(next - began)] {
            for (progress, running) in
                [(Progress::Done, false), (Progress::Started, false), (Progress::Running, true)]
            {
                let last = Record { progress, ..rule.run(None, began, began, "a") };
                for (now, overdue) in [(began, false), (next + GRACE, false), (next + GRACE + 1, true)] {
                    let status = JobStatus::of(Some(last.clone()), History::default(), running, &rule, now);
                    assert_eq!((status.next_due, status.overdue), (Some(system_time(next)), overdue));
                }
            }
        }
    }
}
