//! The status of a job, for people and monitoring.

use std::time::{Duration, SystemTime};

use super::control::Control;
use super::history::History;
use super::nodes::{Nodes, StoredJob};
use super::policy::{Policy, cutoff, retry_time};
use super::record::{Progress, Record, system_time};
use super::recurrence::Recurrence;
use super::schedule::Schedule;
use crate::error::{Error, ErrorCode, Result};
use crate::util::time::Instant;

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
    /// `true` from when a run fails or is late until a run succeeds. Late means five minutes after `next_due`, or a quarter of the time
    /// between two runs if that is less. A job that has never run is overdue, unless it is waiting for its first scheduled time.
    /// A paused job is never overdue.
    pub overdue: bool,
    /// `true` if the job is [paused](super::Once::pause).
    pub paused: bool,
    /// `true` from a [trigger](super::Once::trigger) until its run starts.
    pub triggered: bool,
    /// The number of [attempts](super::Once::attempts) at the last run. 0 once it has succeeded, and for a job without that option.
    pub attempts: u32,
    /// `true` from when the last attempt has failed until the job's next time.
    pub given_up: bool,
}

impl JobStatus {
    /// Reads the job's status. If `policy` has no period or schedule, those stored with the job are used.
    pub(super) async fn read(nodes: &Nodes, policy: Policy) -> Result<JobStatus> {
        let mut stored = nodes.stored(false).await?.0;
        let mut running = false;
        while stored.record.as_ref().is_some_and(|record| record.progress != Progress::Done) {
            running = nodes.is_locked().await? && !stored.is_run_over;
            // Read the record again. If it has changed, the mutex may have been held for a different run, so repeat the check.
            let before = std::mem::replace(&mut stored, nodes.stored(false).await?.0);
            if before.record == stored.record {
                break;
            }
            running = false;
        }
        let StoredJob { record: last, history, control_node, .. } = &stored;
        let (last, adoptions) = (last.as_ref(), nodes.adoptions().await?.after(last.as_ref()));
        let (mut rule, mut newer) = (policy.rule.clone(), Vec::new());
        if !rule.is_timed() {
            let adopted = adoptions.schedules().map(|text| Schedule::decode(text).map(Recurrence::Schedule));
            newer = adopted.chain(last.map(|last| Recurrence::of(last, history))).collect::<Result<_>>()?;
            rule = newer.pop().unwrap_or(rule);
        }
        let refused = || {
            let record = nodes.record.as_str();
            let message = format!(
                "asking for the leader's time: the client may not write at or above {record}; check auth"
            );
            Error::new(ErrorCode::NotAuthorized, message)
        };
        let now = if rule.is_timed() { nodes.time().await?.ok_or_else(refused)? } else { 0 };
        let by_rule = |rule| {
            let policy = Policy { rule, ..policy };
            let adopted = policy.new_schedule(last, history).and_then(|schedule| {
                adoptions.time_of(&schedule).or(last.map(|_| policy.adopted_at(now, Instant::now())))
            });
            let cutoff = adopted
                .map_or_else(|| policy.zone_cutoff(last, history), |adopted| cutoff(last, history, adopted));
            JobStatus::of(
                last.cloned(),
                history.clone(),
                running,
                &policy,
                &control_node.control,
                cutoff,
                now,
            )
        };
        // Report the job as overdue only if it is overdue under every stored schedule, because a newly adopted schedule may have
        // been rolled back.
        Ok(newer.into_iter().map(by_rule).find(|status| !status.overdue).unwrap_or_else(|| by_rule(rule)))
    }

    pub(super) fn of(
        last: Option<Record>,
        history: History,
        running: bool,
        policy: &Policy,
        control: &Control,
        cutoff: Option<i64>,
        now: i64,
    ) -> JobStatus {
        let rule = &policy.rule;
        let next = match cutoff {
            Some(cutoff) => rule.next(&rule.run(None, cutoff, cutoff, "")),
            None => last.as_ref().and_then(|last| rule.next(last)),
        };
        let next_due = match &last {
            _ if policy.is_too_late(control, now) => policy.next_call(last.as_ref(), now),
            None if next.is_none() => Some(rule.run(None, now, now, "").scheduled),
            Some(last) if last.progress == Progress::Running && !running => Some(last.scheduled),
            _ => next.map(|(time, _)| time),
        };
        let lacks_success = match &last {
            None => next.is_none(),
            Some(last) if running => {
                let began_late = next.is_some_and(|(_, tolerance)| last.began - last.scheduled > tolerance);
                // Count only the first run for a scheduled time as late, not a triggered run that repeats a successful one.
                let is_first = history.succeeded.is_some_and(|began| began < last.scheduled - last.every / 4);
                history.failed > history.succeeded || (began_late && is_first)
            }
            Some(last) => last.progress != Progress::Done,
        };
        let is_ahead = last.as_ref().is_some_and(|last| rule.is_ahead(last, now));
        let overdue =
            lacks_success || is_ahead || next.is_some_and(|(time, tolerance)| now - tolerance > time);
        let history = last.iter().filter(|_| !running).fold(history, History::after);
        let ended = history.succeeded.map(|began| began.saturating_add(history.duration.unwrap_or(0)));
        JobStatus {
            last_success: ended.map(system_time),
            last_failure: history.failed.map(system_time),
            duration: history.duration.map(|duration| Duration::from_millis(duration.max(0) as u64)),
            by: last.as_ref().map(|last| last.by.clone()),
            running,
            next_due: next_due.filter(|_| rule.is_timed()).map(system_time),
            overdue,
            paused: false,
            triggered: false,
            attempts: 0,
            given_up: false,
        }
        .with_control_state(last.as_ref(), control, policy, now)
    }

    /// Fills in the fields that depend on the control state: pause, trigger and attempts. If the caller has not set `attempts`,
    /// the limit stored with the last run applies.
    fn with_control_state(
        mut self,
        last: Option<&Record>,
        control: &Control,
        policy: &Policy,
        now: i64,
    ) -> JobStatus {
        (self.paused, self.triggered) = (control.pause.is_some(), control.is_triggered);
        self.overdue &= !self.paused;
        let Some((last, attempts)) = last.and_then(|last| Some((last, control.attempts_of(last)?))) else {
            return self;
        };
        self.attempts = attempts.count;
        let next = policy.rule.next(last).map(|(time, _)| time);
        if !self.running && next.is_none_or(|time| now < time) {
            self.given_up = attempts.count >= policy.attempts.unwrap_or(attempts.limit);
            let retry = if self.given_up { i64::MAX } else { retry_time(attempts, control, now) };
            if !policy.is_too_late(control, now) {
                self.next_due = next.map(|time| system_time(time.min(retry)));
            }
        }
        self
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
                [(Progress::Done, false), (Progress::Started, true), (Progress::Running, true)]
            {
                let last = Record { progress, ..rule.run(None, began, began, "a") };
                for (now, overdue) in [(began, false), (next + GRACE, false), (next + GRACE + 1, true)] {
                    let policy = Policy::of(rule.clone());
                    let status = JobStatus::of(
                        Some(last.clone()),
                        History::default(),
                        running,
                        &policy,
                        &Control::default(),
                        None,
                        now,
                    );
                    assert_eq!((status.next_due, status.overdue), (Some(system_time(next)), overdue));
                }
            }
        }
    }
}
