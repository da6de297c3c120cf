use super::*;
use crate::once::control::Pause;
use crate::once::schedule::tests::at;
use SkipReason::{BackingOff, Done, GivenUp, Paused};

const SECOND: i64 = 1000;
const HOUR: i64 = 3600 * SECOND;
const DAY: i64 = 24 * HOUR;

/// A job without servers, and one client that asks for it.
struct Job {
    policy: Policy,
    last: Option<Record>,
    control: Control,
}

impl Job {
    /// Returns served jobs that are due at 2:00 each day, one with a schedule and one with a period.
    fn nightly(attempts: Option<u32>) -> [Job; 2] {
        [Recurrence::Schedule(Schedule::decode("UTC 0 2 * * *").unwrap()), Recurrence::Every(DAY)].map(
            |rule| {
                let policy = Policy { attempts, serving_since: Some(Instant::now()), ..Policy::of(rule) };
                Job { policy, last: None, control: Control::default() }
            },
        )
    }

    /// Asks for the job `elapsed` milliseconds after its first scheduled time. If a run starts, returns its scheduled time
    /// relative to the same origin. The run fails at once.
    fn ask(&mut self, elapsed: i64) -> Result<i64, SkipReason> {
        let (night, last) = (at("2027-01-09T02:00Z"), self.last.as_ref());
        let now = night + elapsed;
        let is_due = self.policy.is_due(last, &self.control, None, now, now);
        if let Some(why) = self.policy.skip(is_due, last, &self.control, now, now) {
            return Err(why);
        }
        let (record, control) = self.policy.start(last, &self.control, now, now, "a");
        self.control = self.policy.note_failure(Some(&record), &control, true, now);
        Ok(self.last.insert(record).scheduled - night)
    }

    fn succeed(&mut self, elapsed: i64) -> Result<i64, SkipReason> {
        self.ask(elapsed).inspect(|_| self.last.as_mut().unwrap().progress = Progress::Done)
    }

    fn pause(&mut self) {
        self.control.pause = Some(Pause { since: 0, by: "b".into() });
    }
}

#[test]
fn attempts_back_off_and_end_until_the_next_time() {
    for mut job in Job::nightly(Some(3)) {
        for (elapsed, expected) in [
            (0, Ok(0)),
            (10 * SECOND - 1, Err(BackingOff)),
            (10 * SECOND, Ok(0)),
            (30 * SECOND - 1, Err(BackingOff)),
            (30 * SECOND, Ok(0)),
            (31 * SECOND, Err(GivenUp)),
            (DAY - 1, Err(GivenUp)),
            (DAY, Ok(DAY)),
            (DAY + SECOND, Err(BackingOff)),
            (2 * DAY - SECOND, Ok(DAY)),
            (2 * DAY, Ok(2 * DAY)),
        ] {
            assert_eq!(job.ask(elapsed), expected, "{elapsed}");
        }
    }
}

#[test]
fn the_back_off_doubles_up_to_six_minutes_and_ignores_a_wrong_clock() {
    let after = |count, failed| {
        retry_time(Attempts { run: 0, count, limit: 9, failed: Some(failed) }, &Control::default(), 0)
            / SECOND
    };
    assert_eq!([0, 1, 2, 6, 7, u32::MAX].map(|count| after(count, 0)), [0, 10, 20, 320, 360, 360]);
    assert_eq!([SECOND, 2 * HOUR].map(|failed| after(1, failed)), [11, 0]);
}

#[test]
fn without_the_option_a_failed_run_is_due_at_once_and_nothing_is_counted() {
    for mut job in Job::nightly(None) {
        assert_eq!([0, 1, 2].map(|elapsed| job.ask(elapsed)), [Ok(0); 3]);
        assert!(job.control.is_empty());
    }
}

#[test]
fn a_call_that_did_not_see_the_failure_counts_the_back_off_from_the_start() {
    let policy = Policy { attempts: Some(3), ..Policy::of(Recurrence::Never) };
    let (record, control) = policy.start(None, &Control::default(), 0, 0, "a");
    let skip = |waited| {
        let control = policy.note_failure(Some(&record), &control, waited, HOUR);
        policy.skip(true, Some(&record), &control, HOUR, HOUR)
    };
    assert_eq!([false, true].map(skip), [None, Some(BackingOff)]);
}

#[test]
fn a_count_is_void_once_a_client_without_it_has_run_or_forgotten_the_job() {
    for mut job in Job::nightly(Some(1)) {
        assert_eq!([0, 1].map(|elapsed| job.ask(elapsed)), [Ok(0), Err(GivenUp)]);
        job.last.as_mut().unwrap().began += 1;
        assert_eq!([2, 3].map(|elapsed| job.ask(elapsed)), [Ok(0), Err(GivenUp)]);
        job.last = None;
        assert!(job.ask(4).is_ok());
    }
}

#[test]
fn a_trigger_repeats_the_last_run_once_and_leaves_the_schedule() {
    for elapsed in [SECOND, 12 * HOUR, DAY - SECOND] {
        for mut job in Job::nightly(Some(3)) {
            assert_eq!(job.succeed(0), Ok(0));
            job.control.is_triggered = true;
            assert_eq!(
                [elapsed, DAY - 1, DAY].map(|elapsed| job.succeed(elapsed)),
                [Ok(0), Err(Done), Ok(DAY)]
            );
        }
    }
}

#[test]
fn a_trigger_gives_a_job_that_is_backing_off_given_up_or_paused_one_run() {
    for (attempts, is_paused, afterwards) in [(3, false, BackingOff), (1, false, GivenUp), (3, true, Paused)]
    {
        for mut job in Job::nightly(Some(attempts)) {
            assert_eq!(job.ask(0), Ok(0));
            if is_paused {
                job.pause();
            }
            job.control.is_triggered = true;
            assert_eq!([1, 2].map(|elapsed| job.ask(elapsed)), [Ok(0), Err(afterwards)]);
        }
    }
}

#[test]
fn one_run_makes_up_for_a_pause_whether_it_is_triggered_or_follows_the_resume() {
    for (is_triggered, late) in [(false, HOUR), (true, HOUR), (true, 23 * HOUR)] {
        for mut job in Job::nightly(None) {
            assert_eq!(job.succeed(0), Ok(0));
            job.pause();
            assert_eq!(job.ask(DAY), Err(Paused));
            assert_eq!(job.policy.next_call_after(Paused, job.last.as_ref(), &job.control, DAY), None);
            job.control.is_triggered = is_triggered;
            job.control.pause.take_if(|_| !is_triggered);
            assert_eq!(job.succeed(3 * DAY + late), Ok(3 * DAY));
            job.control.pause = None;
            assert_eq!([4 * DAY - 1, 4 * DAY].map(|elapsed| job.succeed(elapsed)), [Err(Done), Ok(4 * DAY)]);
        }
    }
}

#[test]
fn a_served_period_that_starts_very_late_is_not_followed_at_once_by_the_next() {
    let [_, mut job] = Job::nightly(None);
    let late = 2 * DAY - SECOND;
    let runs = [0, late, 2 * DAY, late + DAY].map(|elapsed| job.succeed(elapsed));
    assert_eq!(runs, [Ok(0), Ok(late), Err(Done), Ok(late + DAY)]);
}

#[test]
fn max_delay_applies_after_a_resume_but_not_to_a_trigger() {
    let [mut job, _] = Job::nightly(None);
    job.policy.max_delay = Some(HOUR);
    assert_eq!([0, DAY + 2 * HOUR].map(|elapsed| job.succeed(elapsed)), [Ok(0), Err(Done)]);
    job.control.is_triggered = true;
    assert_eq!(job.succeed(DAY + 2 * HOUR), Ok(DAY));
}

#[test]
fn a_retry_under_a_leader_whose_clock_is_behind_does_not_repeat_its_time() {
    let [mut job, _] = Job::nightly(None);
    assert_eq!(job.ask(0), Ok(0));
    assert_eq!([-SECOND, 0].map(|elapsed| job.succeed(elapsed)), [Ok(0), Err(Done)]);
}

#[test]
fn after_a_rollback_serve_owes_only_the_times_since_it_was_last_idle() {
    let [Job { mut policy, control, .. }, _] = Job::nightly(None);
    let (night, deployed) = (at("2027-01-09T02:00Z"), Instant::now());
    // The replica was deployed an hour before the first night.
    let instant = |elapsed: i64| deployed + std::time::Duration::from_millis((HOUR + elapsed) as u64);
    let is_due = |policy: &Policy, elapsed| {
        let now = night + elapsed;
        policy.is_due(None, &control, Some(policy.adopted_at(now, instant(elapsed))), now, now)
    };
    policy.note_record(true, 0);
    policy.idle_at = Some(instant(HOUR));
    policy.note_record(false, 0);
    assert!(is_due(&policy, 2 * HOUR), "the job was forgotten");
    policy.note_record(false, 1);
    assert_eq!([2 * HOUR, DAY + HOUR].map(|elapsed| is_due(&policy, elapsed)), [false, true]);
}
