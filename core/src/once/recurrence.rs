//! The policy that says when a job is due. Times are milliseconds since 1970, by the leader's clock.
//!
//! A job with a schedule is due if one of its times lies between the beginning of the last run and the call. So no run is early, and
//! one run makes up for all times that were missed. `record.rs` has the periods of a job that runs `every` so often.

use std::time::Duration;

use super::history::History;
use super::record::{Progress, Record, scheduled};
use super::schedule::Schedule;
use crate::error::{Result, shown};

const MINUTE: i64 = 60_000;

/// The largest expected difference between the clocks of two servers. A stored time that is further in the future is attributed
/// to a wrong clock.
pub(super) const MAX_CLOCK_DIFFERENCE: i64 = 15 * MINUTE;

/// The rule by which a job runs again.
#[derive(Clone, Debug)]
pub(super) enum Recurrence {
    Never,
    Every(i64),
    Schedule(Schedule),
}

/// Returns by how much a run may be late and still be on time.
pub(super) fn tolerance(interval: i64) -> i64 {
    (interval / 4).min(5 * MINUTE)
}

impl Recurrence {
    /// Returns the period or schedule that the last run used.
    ///
    /// # Errors
    /// Those of [`Schedule::decode`].
    pub(super) fn of(last: &Record, history: &History) -> Result<Recurrence> {
        Ok(match &history.schedule {
            _ if last.every > 0 => Recurrence::Every(last.every),
            Some(schedule) => Recurrence::Schedule(Schedule::decode(schedule)?),
            None => Recurrence::Never,
        })
    }

    /// Returns whether the next run depends on the leader's clock.
    pub(super) fn is_timed(&self) -> bool {
        !matches!(self, Recurrence::Never)
    }

    pub(super) fn schedule(&self) -> Option<&Schedule> {
        match self {
            Recurrence::Schedule(schedule) => Some(schedule),
            Recurrence::Never | Recurrence::Every(_) => None,
        }
    }

    /// Returns whether the job is to be run for a call that was made at `asked`, if nobody runs it at `now`.
    pub(super) fn is_due(&self, last: &Record, asked: i64, now: i64) -> bool {
        let has_come = |schedule: &Schedule| schedule.next(last.began).is_some_and(|time| time <= asked);
        last.is_due(asked, self.every())
            || self.is_from_future(last, now)
            || self.schedule().is_some_and(has_come)
    }

    /// Returns the record of a run that begins at `now`, for a call that was made at `asked`.
    pub(super) fn run(&self, last: Option<&Record>, asked: i64, now: i64, by: &str) -> Record {
        let scheduled = match self.schedule() {
            Some(schedule) => schedule.latest(now).unwrap_or(now),
            None => scheduled(last.filter(|last| !self.is_from_future(last, now)), asked, self.every()),
        };
        Record { progress: Progress::Running, began: now, scheduled, every: self.every(), by: by.to_owned() }
    }

    /// Returns the time of the run after `last`, and by how much that run may be late before it is overdue.
    pub(super) fn next(&self, last: &Record) -> Option<(i64, i64)> {
        let (time, interval) = match self {
            Recurrence::Never => return None,
            Recurrence::Every(every) => (last.scheduled(*every).saturating_add(*every), *every),
            Recurrence::Schedule(schedule) => (schedule.next(last.began)?, schedule.interval(last.began)?),
        };
        Some((time, tolerance(interval)))
    }

    /// Counts the scheduled times between two others, up to `max`.
    pub(super) fn times_between(&self, earlier: i64, later: i64, max: usize) -> usize {
        match self {
            Recurrence::Never => 0,
            // Round, because the times of a period shift a little.
            Recurrence::Every(every) => {
                usize::try_from((later - earlier - every / 2) / every).unwrap_or(0).min(max)
            }
            Recurrence::Schedule(schedule) => {
                let times = std::iter::successors(schedule.next(earlier), |time| schedule.next(*time));
                times.take_while(|time| *time < later).take(max).count()
            }
        }
    }

    /// Returns the time from a call at `asked` until the run that follows the one it asks for. `None` if there is no such run.
    pub(super) fn until_following_run(&self, last: Option<&Record>, asked: i64) -> Option<Duration> {
        let (time, _) = self.next(&self.run(last, asked, asked, ""))?;
        Some(Duration::from_millis(time.saturating_sub(asked).max(1) as u64))
    }

    /// Returns the time from which on calls ask for the same run as one at `asked`. `None` if all earlier calls do.
    pub(super) fn period_start(&self, last: Option<&Record>, asked: i64) -> Option<i64> {
        match self {
            Recurrence::Never => None,
            Recurrence::Every(every) => {
                Some(asked - (asked - last?.scheduled(*every) + every / 4).rem_euclid(*every))
            }
            Recurrence::Schedule(schedule) => schedule.latest(asked),
        }
    }

    /// Describes the period or the schedule for a message. `None` if there is neither.
    pub(super) fn describe(&self) -> Option<String> {
        match self {
            Recurrence::Never => None,
            Recurrence::Every(every) => {
                Some(format!("the period {}", shown(Duration::from_millis(*every as u64))))
            }
            Recurrence::Schedule(Schedule { expression, zone }) => {
                Some(format!("the schedule {:?} in {}", expression.text, zone.name))
            }
        }
    }

    /// Returns the time until the next scheduled time, if that is so close that the call is probably meant for it. This happens
    /// when cron starts the job on a host whose clock is ahead.
    pub(super) fn early_by(&self, now: i64) -> Option<i64> {
        let schedule = self.schedule()?;
        let early_by = schedule.next(now)? - now;
        (early_by <= MINUTE && early_by <= schedule.interval(now)? / 60).then_some(early_by)
    }

    /// Returns whether the last run began so far in the future that a wrong clock must have written the record. It must not delay
    /// the job then.
    pub(super) fn is_from_future(&self, last: &Record, now: i64) -> bool {
        match self.schedule() {
            Some(schedule) if last.began > now => {
                last.is_from_future(now, schedule.interval(now).unwrap_or(0).max(MAX_CLOCK_DIFFERENCE))
            }
            _ => last.is_from_future(now, self.every()),
        }
    }

    /// Returns whether the last run's start time is at least one interval after `now`, so that a run would be missed while the
    /// clock catches up.
    pub(super) fn is_ahead(&self, last: &Record, now: i64) -> bool {
        let interval = || self.schedule().map_or(Some(self.every()), |schedule| schedule.interval(now));
        last.began > now && last.is_from_future(now, interval().unwrap_or(0))
    }

    pub(super) fn every(&self) -> i64 {
        match self {
            Recurrence::Every(every) => *every,
            Recurrence::Never | Recurrence::Schedule(_) => 0,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::once::schedule::tests::at;

    const HOUR: i64 = 60 * MINUTE;
    const DAY: i64 = 24 * HOUR;

    fn by(schedule: &str) -> Recurrence {
        Recurrence::Schedule(Schedule::decode(schedule).unwrap())
    }

    fn done(rule: &Recurrence, last: Option<&Record>, now: i64) -> Record {
        Record { progress: Progress::Done, ..rule.run(last, now, now, "a") }
    }

    /// Five hosts ask around each of the times: up to 50 s early, as by a clock that is ahead, or up to 20 minutes late. Each asks
    /// at some other time of that day too. The first attempt at every seventh time fails. Asserts one success for each time.
    fn assert_one_run_for_each(rule: &Recurrence, times: &[i64]) {
        let scattered = |index: usize, host: i64, range: i64| {
            (index as i64 * 7919 * 7919 + host * 104_729 * 1009 * (index as i64 + 3)) % range
        };
        let mut calls = Vec::new();
        for (index, time) in times.iter().enumerate() {
            for host in 0..5 {
                let is_early = index % 5 == 0 || host == 0;
                let (low, range) = if is_early { (-50_000, 50_000) } else { (0, 20 * MINUTE) };
                let cron = time + low + scattered(index, host, range);
                let other = time - 11 * HOUR + scattered(index, host, 22 * HOUR);
                calls.extend([cron, other].map(|call| call + rule.early_by(call).unwrap_or(0)));
            }
        }
        calls.sort_unstable();
        let mut last = done(rule, None, times[0] - 12 * HOUR);
        let mut runs = Vec::new();
        for now in calls {
            if rule.is_due(&last, now, now) {
                let fails = runs.len() % 7 == 0 && last.progress == Progress::Done;
                last = rule.run(Some(&last), now, now, "a");
                if !fails {
                    last.progress = Progress::Done;
                    runs.push((last.scheduled, last.began));
                }
            }
        }
        assert_eq!(runs.iter().map(|(time, _)| *time).collect::<Vec<_>>(), times);
        assert!(runs.iter().all(|(time, began)| (0..20 * MINUTE).contains(&(began - time))));
    }

    #[test]
    fn five_hosts_run_a_monthly_job_once_in_each_of_48_months() {
        let first_of = |months: i32| {
            let (year, month) = (2027 + months / 12, months % 12 + 1);
            let offset = if (4..=10).contains(&month) { 2 } else { 1 };
            at(&format!("{year}-{month:02}-01T02:00+0{offset}"))
        };
        assert_one_run_for_each(&by("Europe/Berlin 0 2 1 * *"), &(0..48).map(first_of).collect::<Vec<_>>());
    }

    #[test]
    fn five_hosts_run_a_job_at_half_past_two_in_berlin_once_on_each_day_of_two_years() {
        let summers = [("2027-03-28", "2027-10-31"), ("2028-03-26", "2028-10-29")];
        let summers = summers.map(|(first, last)| [first, last].map(|day| at(&format!("{day}T00:00Z"))));
        let time_of = |days: i64| {
            let midnight = at("2027-01-01T00:00Z") + days * DAY;
            match summers.iter().find(|[first, last]| (*first..=*last).contains(&midnight)) {
                // When summer time begins, 2:30 does not exist and the job runs at 3:00. When it ends, 2:30 occurs twice and the
                // job runs at the first.
                Some([first, _]) if *first == midnight => midnight + HOUR,
                Some(_) => midnight + 30 * MINUTE,
                None => midnight + 90 * MINUTE,
            }
        };
        assert_one_run_for_each(&by("Europe/Berlin 30 2 * * *"), &(0..731).map(time_of).collect::<Vec<_>>());
    }

    #[test]
    fn a_client_that_asks_all_the_time_runs_a_job_at_its_time_and_not_in_the_repeated_hour() {
        let rule = by("Europe/Berlin 30 2 * * *");
        let mut last = done(&rule, None, at("2027-10-30T12:00Z"));
        let mut runs = Vec::new();
        for now in (at("2027-10-30T12:00Z")..at("2027-11-01T12:00Z")).step_by(MINUTE as usize) {
            if rule.is_due(&last, now, now) {
                last = done(&rule, Some(&last), now);
                runs.push(now);
            }
        }
        assert_eq!(runs, [at("2027-10-31T02:30+02"), at("2027-11-01T02:30+01")]);
    }

    #[test]
    fn one_run_makes_up_for_all_missed_times() {
        let (daily, now) = (by("UTC 0 2 * * *"), at("2027-01-09T15:00Z"));
        assert!(daily.is_due(&done(&daily, None, at("2027-01-01T02:00Z")), now, now));
        for last in [done(&daily, None, now), done(&Recurrence::Every(7 * DAY), None, now)] {
            assert!(!daily.is_due(&last, now + 11 * HOUR - 1, now + 11 * HOUR));
            assert!(daily.is_due(&last, now + 11 * HOUR, now + 11 * HOUR));
            assert!(by("UTC 0 * * * *").is_due(&last, now + HOUR, now + HOUR));
        }
    }

    #[test]
    fn a_clock_that_is_set_back_neither_repeats_a_run_nor_blocks_the_job() {
        let (rule, time) = (by("UTC 0 2 * * *"), at("2027-01-09T02:00Z"));
        let last = done(&rule, None, time);
        for now in [time - HOUR, time, time + HOUR] {
            assert!(!rule.is_due(&last, now, now));
        }
        assert!(rule.is_due(&last, time - 3 * DAY, time - 3 * DAY));
    }

    #[test]
    fn a_frequent_job_goes_on_after_a_wrong_clock_but_is_not_repeated_for_a_small_difference() {
        let (rule, time) = (by("UTC * * * * *"), at("2027-01-09T02:00Z"));
        let last = done(&rule, None, time);
        for (set_back, is_due, is_ahead) in
            [(1000, false, false), (MINUTE, false, true), (14 * MINUTE, false, true), (2 * HOUR, true, true)]
        {
            let now = time - set_back;
            assert_eq!(
                (rule.is_due(&last, now, now), rule.is_ahead(&last, now)),
                (is_due, is_ahead),
                "{set_back}"
            );
        }
    }

    #[test]
    fn a_call_stands_by_until_the_run_after_its_own() {
        let (daily, time) = (by("UTC 0 2 * * *"), at("2027-01-09T02:00Z"));
        let period = Recurrence::Every(DAY);
        let hours = |rule: &Recurrence, asked: i64| {
            let wait = rule.until_following_run(Some(&done(rule, None, time)), time + asked * HOUR);
            wait.map(|wait| wait.as_secs() / 3600)
        };
        assert_eq!([1, 23, 24, 49].map(|asked| hours(&daily, asked).unwrap()), [23, 1, 24, 23]);
        // A call that is an hour early for a period asks for that period's run.
        assert_eq!([12, 23, 24].map(|asked| hours(&period, asked).unwrap()), [12, 25, 24]);
        assert_eq!(period.until_following_run(None, 0), Some(Duration::from_secs(24 * 3600)));
        assert_eq!(hours(&Recurrence::Never, 1), None);
    }

    #[test]
    fn only_a_call_shortly_before_a_time_is_meant_for_it() {
        let (daily, minutely, time) = (by("UTC 0 2 * * *"), by("UTC * * * * *"), at("2027-01-09T02:00Z"));
        let early_by = |rule: &Recurrence, early: [i64; 3]| early.map(|early| rule.early_by(time - early));
        assert_eq!(early_by(&daily, [0, MINUTE, MINUTE + 1]), [None, Some(MINUTE), None]);
        assert_eq!(early_by(&minutely, [0, 1000, 1001]), [None, Some(1000), None]);
    }
}
