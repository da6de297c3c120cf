//! Plays each end of a run with each kind of job, option and state, without servers.

use super::*;
use crate::once::control::Pause;
use crate::once::policy::Policy;
use crate::once::record::system_time;
use crate::once::recurrence::Recurrence;
use crate::once::schedule::Schedule;
use crate::once::schedule::tests::at;
use crate::once::{Counted, JobStatus, SkipReason};
use crate::util::time::Instant;

const MINUTE: i64 = 60_000;
const HOUR: i64 = 60 * MINUTE;
const DAY: i64 = 24 * HOUR;
/// 20:30, which is past any `max_delay`, and within a quarter of a period of the next night.
const EVENING: i64 = 18 * HOUR + 30 * MINUTE;

fn night() -> i64 {
    at("2027-01-09T02:00Z")
}

/// A nightly or keyed job. Its methods take and return the time since the first night.
#[derive(Clone, Debug)]
struct Job {
    policy: Policy,
    counted: Counted,
    last: Option<Record>,
    history: History,
    control: Control,
}

impl Job {
    /// Returns a new job of each kind, with each valid set of options, served and started from outside.
    fn all() -> Vec<Job> {
        let daily = Recurrence::Schedule(Schedule::decode("UTC 0 2 * * *").unwrap());
        let kinds = [
            (daily.clone(), None),
            (daily, Some(HOUR)),
            (Recurrence::Every(DAY), None),
            (Recurrence::Never, None),
        ];
        let options = [
            (Counted::Success, None),
            (Counted::Success, Some(1)),
            (Counted::Success, Some(3)),
            (Counted::Start, None),
        ];
        let mut jobs = Vec::new();
        for (rule, max_delay) in kinds {
            for (counted, attempts) in options {
                for serving_since in [None, Some(Instant::now())] {
                    let policy = Policy { max_delay, attempts, serving_since, ..Policy::of(rule.clone()) };
                    let (last, history, control) = Default::default();
                    jobs.push(Job { policy, counted, last, history, control });
                }
            }
        }
        jobs.retain(|job| job.policy.rule.is_timed() || job.policy.serving_since.is_none());
        jobs
    }

    /// Returns each job in each state from which a run starts, and the time of that start.
    fn in_all_states() -> Vec<(Job, i64)> {
        let mut states = Vec::new();
        for new in Job::all() {
            states.push((new.clone(), 0));
            // After a failure, a job with one attempt is given up.
            for first in [End::Success, End::Failure] {
                for pause in [None, Some(Pause { since: 0, by: "ops".into() })] {
                    let mut job = new.clone();
                    assert_eq!(job.run(0, &[first]), Ok(0));
                    job.control = Control { pause, ..job.control.with_trigger() };
                    states.extend([30 * MINUTE, 12 * HOUR, EVENING].map(|time| (job.clone(), time)));
                }
            }
        }
        states
    }

    fn start(&mut self, time: i64) -> Result<Start, SkipReason> {
        let (now, last) = (night() + time, self.last.as_ref());
        let is_due = self.policy.is_due(last, &self.control, None, now, now);
        if let Some(why) = self.policy.skip(is_due, last, &self.control, now, now) {
            return Err(why);
        }
        let (mut record, mut control) = self.policy.start(last, &self.control, now, now, "a");
        if self.counted == Counted::Start {
            (record.progress, control.retries) = (Progress::Started, None);
        }
        self.history = last.into_iter().fold(self.history.clone(), History::after);
        let last_control = std::mem::replace(&mut self.control, control.clone());
        Ok(Start {
            last: self.last.replace(record.clone()),
            record,
            history: self.history.clone(),
            control,
            last_control,
            last_success: None,
        })
    }

    fn end(&mut self, start: &Start, end: End) {
        let outcome = start.outcome(end, &self.control);
        assert_eq!(start.outcome(end, &outcome.control), outcome, "{end:?} was applied twice");
        Outcome { record: self.last, control: self.control } = outcome;
    }

    /// Asks for a run that ends in these ways, and returns its scheduled time, or 0 for a key.
    fn run(&mut self, time: i64, ends: &[End]) -> Result<i64, SkipReason> {
        let start = self.start(time)?;
        ends.iter().for_each(|end| self.end(&start, *end));
        Ok(if self.policy.rule.is_timed() { start.record.scheduled - night() } else { 0 })
    }

    fn status(&self, time: i64) -> JobStatus {
        JobStatus::of(
            self.last.clone(),
            self.history.clone(),
            false,
            &self.policy,
            &self.control,
            None,
            night() + time,
        )
    }
}

#[test]
fn each_end_has_one_outcome_with_every_kind_option_and_state() {
    use End::{Failure, Stop, Success, Withdrawal};
    // The ends of a run, and whether it is recorded, shows a failure, and gives its attempt and trigger back.
    let table: [(&[End], _, _, _); 6] = [
        (&[Success], true, false, false),
        (&[Failure], false, true, false),
        (&[Stop], false, true, true),
        (&[Withdrawal], false, false, true),
        (&[Stop, Success], true, false, false),
        (&[Stop, Withdrawal], false, false, true),
    ];
    for (before, time) in Job::in_all_states() {
        for (ends, is_recorded, has_failed, gives_back) in table {
            let (mut job, case) = (before.clone(), format!("{ends:?} at {time} of {before:?}"));
            assert_eq!(job.run(time, ends), Ok(0), "{case}");
            let (old, new, began) =
                (before.status(time), job.status(time), Some(system_time(night() + time)));
            assert_eq!(
                (new.last_success == began, new.last_failure == began),
                (is_recorded, has_failed),
                "{case}"
            );
            assert!(!has_failed || new.overdue != new.paused, "{case}");

            let counts = is_recorded || (has_failed && job.counted == Counted::Start);
            let used = u32::from(job.policy.attempts.is_some() && !gives_back);
            let attempts = if counts { 0 } else { old.attempts + used };
            let triggered = old.triggered && gives_back && !counts && !(old.paused && ends == [Stop]);
            assert_eq!(
                (new.attempts, new.triggered, new.paused),
                (attempts, triggered, old.paused),
                "{case}"
            );

            let retry = match job.policy.attempts {
                _ if triggered => Ok(0),
                _ if old.paused => Err(SkipReason::Paused),
                _ if counts => Err(SkipReason::Done),
                Some(limit) if attempts >= limit => Err(SkipReason::GivenUp),
                _ => Ok(0),
            };
            // A period begins with its first run, and a call in the evening that repeats nothing is an early one for the next.
            let is_early = counts && time == EVENING && job.policy.serving_since.is_none();
            if job.policy.rule.every() == 0 || !(job.last.is_none() || is_early) {
                assert_eq!(job.run(time + 45 * MINUTE, &[Failure]), retry, "{case}");
            }
            job.control.pause = None;
            if job.policy.rule.is_timed() {
                assert_eq!(job.run(DAY, &[Success]), Ok(DAY), "{case}");
                assert!(job.control.is_empty(), "{case}");
            }
        }
    }
}

/// Returns the jobs and states in which a planned stop passes the run on to the next host.
fn resumable() -> impl Iterator<Item = (Job, i64)> {
    let states = Job::in_all_states().into_iter();
    states.filter(|(job, _)| job.counted == Counted::Success && job.control.pause.is_none())
}

#[test]
fn stops_use_no_attempt_and_back_off_from_the_fourth_in_a_row() {
    for (mut job, mut time) in resumable() {
        let state = |job: &Job| (job.status(0).attempts, job.control.is_triggered);
        let before = state(&job);
        for seconds in [0, 0, 0, 10, 20, 40, 80, 160, 320, 360, 360] {
            assert_eq!((job.run(time, &[End::Stop]), state(&job)), (Ok(0), before), "{job:?}");
            if job.policy.attempts.is_some() && seconds > 0 {
                time += seconds * 1000;
                assert_eq!(job.run(time - 1, &[]), Err(SkipReason::BackingOff), "{job:?}");
            } else {
                time += 1;
            }
        }
        let mut triggered = Job { control: job.control.with_trigger(), ..job.clone() };
        assert_eq!(triggered.run(time - 1, &[End::Stop]), Ok(0), "{job:?}");
        assert_eq!(triggered.control.stops(), 1, "{job:?}");
        assert_eq!((job.run(time, &[End::Failure]), job.control.stops()), (Ok(0), 0), "{job:?}");
    }
}

#[test]
fn a_pause_drops_a_trigger_that_was_given_back_even_if_the_next_turn_is_withdrawn() {
    for (mut job, time) in resumable() {
        assert_eq!(job.run(time, &[End::Stop]), Ok(0));
        let unused = job.start(time + 1).unwrap();
        job.control.pause = Some(Pause { since: 0, by: "ops".into() });
        job.end(&unused, End::Withdrawal);
        assert_eq!(job.run(time + 2, &[]), Err(SkipReason::Paused), "{job:?}");
    }
}

#[test]
fn a_new_trigger_outlasts_the_success_of_a_run_that_was_told_to_stop() {
    for is_before_the_stop in [false, true] {
        for (mut job, time) in Job::in_all_states() {
            let start = job.start(time).unwrap();
            for (end, is_triggered) in [(End::Stop, is_before_the_stop), (End::Success, !is_before_the_stop)]
            {
                if is_triggered {
                    job.control = job.control.with_trigger();
                }
                job.end(&start, end);
            }
            assert!(job.control.is_triggered, "{job:?}");
        }
    }
}

#[test]
fn the_retries_of_a_triggered_run_end_with_max_delay() {
    let mut job = Job::all().into_iter().find(|job| job.policy.max_delay.is_some()).unwrap();
    job.control.is_triggered = true;
    let runs = [0, HOUR, HOUR + 1].map(|delay| job.run(EVENING + delay, &[End::Failure]));
    assert_eq!(runs, [Ok(0), Ok(0), Err(SkipReason::Done)]);
}

#[test]
fn a_cron_that_is_always_early_keeps_its_nights_through_triggers() {
    let is_chosen = |job: &Job| job.policy.rule.every() > 0 && job.policy.attempts == Some(1);
    let mut job = Job::all().into_iter().find(is_chosen).unwrap();
    assert_eq!([0, DAY - HOUR].map(|time| job.run(time, &[End::Success])), [Ok(0), Ok(DAY)]);
    job.control.is_triggered = true;
    assert_eq!(job.run(2 * DAY - HOUR, &[End::Success]), Ok(2 * DAY));
    job.control.is_triggered = true;
    assert_eq!(job.run(2 * DAY + EVENING, &[End::Failure]), Ok(2 * DAY));
    assert_eq!(job.run(3 * DAY - HOUR, &[End::Success]), Ok(3 * DAY));
}

#[test]
fn one_trigger_does_not_keep_a_paused_job_running_if_it_is_stopped_every_night() {
    for (mut job, _) in Job::in_all_states().into_iter().filter(|(job, _)| job.control.pause.is_some()) {
        let runs = (1..9).filter(|night| job.run(night * DAY, &[End::Stop]).is_ok()).count();
        assert_eq!(runs, 1, "{job:?}");
    }
}
