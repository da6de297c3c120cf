//! The record of a job: who ran it last, when, and for which period.

use std::time::{Duration, SystemTime};

use super::skip::{Skip, SkipReason};
use crate::error::Result;
use crate::format::{Format, Spelling};

/// The stage that a run has reached.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Progress {
    /// The run has started, and counts only if it succeeds (`Counted::Success`).
    Running,
    /// The run has started, and counts even if it fails (`Counted::Start`).
    Started,
    /// The run has succeeded.
    Done,
}

/// The record of a job's most recent run. Times are milliseconds since 1970, by the leader's clock.
///
/// Each run belongs to the period around a scheduled time, such as 2:00 each day. The period begins a quarter of its length before that
/// time, because a start may be early. A run that makes up for a failed or missed one late in its period does not move the next one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Record {
    pub(crate) progress: Progress,
    pub(crate) began: i64,
    /// The scheduled time of the run's period.
    pub(super) scheduled: i64,
    /// The length of the period, or 0 if the job has no period.
    pub(super) every: i64,
    /// The identity of the client that runs it.
    pub(crate) by: String,
}

/// Returns the scheduled time of the period for a run that was requested at `asked`.
pub(super) fn scheduled(last: Option<&Record>, asked: i64, every: i64) -> i64 {
    let Some(last) = last.filter(|_| every > 0) else { return asked };
    let before = last.scheduled(every);
    let periods = (asked - before + every / 4).div_euclid(every);
    if periods < 1 {
        // The call is still in the last run's period, as when it retries a failed run, so keep that run's scheduled time.
        return before;
    }
    let time = before + periods * every;
    if asked < time {
        // Keep the schedule for an early start, or a client that asks constantly would run the job too often. But if a whole
        // period was skipped as well, assume that the job has moved to another time of day, and restart the schedule from this
        // call.
        return if periods == 1 { time } else { asked };
    }
    // Shift the schedule by an eighth of a period if the last run began at about the same point in its period, because the job
    // may have moved to a later time. A single late start only makes up for a missed run, so it gets no such shift.
    let is_regular = (asked - last.began + every / 8).rem_euclid(every) <= every / 4;
    let step = if is_regular { every / 8 } else { 0 };
    // Keep the scheduled time within 5/8 of a period before this call. The next period begins at 3/4, and other hosts that ask a
    // moment later must not fall into it and run the job again.
    (time + step).max(asked - every / 8 * 5).min(asked)
}

/// Converts a stored time to a `SystemTime`. It is clamped to the years 1970 to 9000, so that every binding can represent the
/// time of a corrupt record.
pub(super) fn system_time(millis: i64) -> SystemTime {
    const YEAR_9000: i64 = 221_845_392_000_000;
    SystemTime::UNIX_EPOCH + Duration::from_millis(millis.clamp(0, YEAR_9000) as u64)
}

impl Record {
    pub(crate) const FORMAT: Format = Format { name: "once ", version: 1, spelling: Spelling::Digits };

    /// Returns whether a client that asked for the mutex at `asked`, and now holds it, has to run the job.
    pub(super) fn is_due(&self, asked: i64, every: i64) -> bool {
        // The caller holds the mutex, so a run that is still marked as running has failed or its client has died. It is due
        // again.
        self.progress == Progress::Running
            || (every > 0 && asked >= self.scheduled(every) + every - every / 4)
    }

    /// Returns whether the run began at least one period in the future. A wrong clock wrote such a record, so it must not delay
    /// the job.
    pub(super) fn is_from_future(&self, now: i64, every: i64) -> bool {
        every > 0 && self.began - now >= every
    }

    /// Returns the run's scheduled time, for a job whose period is now `every`. If the run used a different period, its scheduled
    /// time is meaningless, so its start time is returned instead.
    pub(super) fn scheduled(&self, every: i64) -> i64 {
        if self.every == every { self.scheduled } else { self.began }
    }

    /// Returns the answer to a client that does not run the job because of this run.
    pub(super) fn into_skip(self, why: SkipReason) -> Skip {
        Skip { why, since: system_time(self.began), by: self.by }
    }

    /// Encodes the record as text, so that people can read it: `once 1 done 1764547200123 1764547200000 86400000 web-1:4711`.
    pub(super) fn encode(&self) -> Vec<u8> {
        let progress = match self.progress {
            Progress::Running => "running",
            Progress::Started => "started",
            Progress::Done => "done",
        };
        let Record { began, scheduled, every, by, .. } = self;
        format!("{} {progress} {began} {scheduled} {every} {by}", Record::FORMAT.header()).into_bytes()
    }

    /// Decodes the data of the node at `path`. Returns `None` for an empty node, which says the same as a missing one.
    ///
    /// # Errors
    /// `BAD_DATA` if the data is not a record.
    pub(crate) fn decode(path: &str, data: &[u8]) -> Result<Option<Record>> {
        if data.is_empty() {
            return Ok(None);
        }
        let record = str::from_utf8(data).ok().and_then(Record::parse);
        record.map(Some).ok_or_else(|| Record::FORMAT.refuse(path, data, "these are not the record of a job"))
    }

    fn parse(text: &str) -> Option<Record> {
        let mut fields = text.strip_prefix(&Record::FORMAT.header())?.strip_prefix(' ')?.splitn(5, ' ');
        let progress = match fields.next()? {
            "running" => Progress::Running,
            "started" => Progress::Started,
            "done" => Progress::Done,
            _ => return None,
        };
        // Reject very large numbers, so that later arithmetic on these times cannot overflow.
        let mut number =
            || fields.next()?.parse().ok().filter(|number: &i64| number.unsigned_abs() < 1 << 56);
        let (began, scheduled, every) = (number()?, number()?, number()?);
        Some(Record { progress, began, scheduled, every, by: fields.next()?.to_owned() })
    }
}

#[cfg(test)]
mod tests {
    use std::ops::Range;

    use super::*;
    use crate::error::ErrorCode;

    const MINUTE: i64 = 60_000;
    const HOUR: i64 = 60 * MINUTE;
    const DAY: i64 = 24 * HOUR;

    fn done(began: i64, scheduled: i64, every: i64) -> Record {
        Record { progress: Progress::Done, began, scheduled, every, by: "a".into() }
    }

    /// Asks for the job at these times. Returns those at which it runs.
    fn runs_after(mut last: Option<Record>, asked: impl IntoIterator<Item = i64>) -> Vec<i64> {
        let mut runs = Vec::new();
        for now in asked {
            if last.as_ref().is_none_or(|last| last.is_due(now, DAY)) {
                last = Some(done(now, scheduled(last.as_ref(), now, DAY), DAY));
                runs.push(now);
            }
        }
        runs
    }

    fn runs(asked: impl IntoIterator<Item = i64>) -> Vec<i64> {
        runs_after(None, asked)
    }

    /// The times at which four hosts ask on each of these days: up to `jitter` late, in an order that changes from day to day.
    fn crons(days: Range<i64>, hour: i64, jitter: i64) -> Vec<i64> {
        let late = |day: i64, host: i64| (day * 7919 * 7919 + host * 104_729 * 1009) % jitter;
        let mut asked: Vec<_> =
            days.flat_map(|day| (0..4).map(move |host| day * DAY + hour + late(day, host))).collect();
        asked.sort_unstable();
        asked
    }

    /// Returns the number of runs on each of these days, which begin at `midnight`.
    fn per_day(runs: &[i64], days: Range<i64>, midnight: i64) -> Vec<usize> {
        let count = |day| runs.iter().filter(|run| (**run - midnight).div_euclid(DAY) == day).count();
        days.map(count).collect()
    }

    #[test]
    fn starts_that_vary_by_less_than_a_quarter_of_the_period_run_once_each_day() {
        let runs = runs(crons(0..1000, 0, DAY / 4 - 1));
        let days: Vec<_> = runs.iter().map(|run| run / DAY).collect();
        assert_eq!(days, (0..1000).collect::<Vec<_>>());
    }

    #[test]
    fn late_runs_that_make_up_for_missed_ones_do_not_cost_the_next_period() {
        let every_fifth: Vec<i64> = (4..100).step_by(5).collect();
        for missed in [&every_fifth[..], &[50, 51]] {
            for late in 1..18 {
                // On the `missed` days cron does not start the job, and an operator runs it `late` hours after its time.
                let nights = crons(0..100, 0, 10 * MINUTE);
                let nights = nights.into_iter().filter(|asked| !missed.contains(&(asked / DAY)));
                let mut asked: Vec<_> =
                    nights.chain(missed.iter().map(|day| day * DAY + late * HOUR)).collect();
                asked.sort_unstable();
                assert_eq!(per_day(&runs(asked), 0..100, 0), [1; 100], "{late} hours late");
            }
        }
    }

    #[test]
    fn a_run_that_makes_up_for_a_failed_one_belongs_to_its_period() {
        let mut last = done(0, 0, DAY);
        for day in 1..10 {
            assert!(last.is_due(day * DAY, DAY));
            let failed = Record {
                progress: Progress::Running,
                ..done(day * DAY, scheduled(Some(&last), day * DAY, DAY), DAY)
            };
            let late = day * DAY + 17 * HOUR;
            assert!(failed.is_due(late, DAY));
            last = done(late, scheduled(Some(&failed), late, DAY), DAY);
            assert!(!last.is_due(late + MINUTE, DAY));
        }
    }

    #[test]
    fn whenever_a_job_ran_first_its_crons_run_it_once_each_day_and_leave_out_one_run_at_most() {
        const DAYS: usize = 60;
        for minute in (0..24 * 60).step_by(5) {
            let hour = minute * MINUTE;
            let asked = [0]
                .into_iter()
                .chain(crons(0..DAYS as i64, hour, 20 * MINUTE).into_iter().skip_while(|asked| *asked < 0));
            let runs = runs(asked);
            // Don't require a run on the first night, because the initial run may already count for it.
            let by_day = per_day(&runs[1..], 0..DAYS as i64, hour - HOUR);
            assert!(by_day.iter().all(|count| *count <= 1), "{minute}: {by_day:?}");
            let left_out = by_day[1..].iter().filter(|count| **count == 0).count();
            assert!(left_out <= 1, "{minute}: {by_day:?}");
            assert_eq!(by_day[3..], [1; DAYS - 3], "{minute}");
        }
    }

    #[test]
    fn a_client_that_asks_all_the_time_runs_once_per_period_in_the_long_run() {
        let runs = runs((0..100 * 24 * 60).map(|minute| minute * 60_000));
        assert_eq!(runs.len(), 101, "{runs:?}");
        assert!(runs[1..].windows(2).all(|pair| pair[1] - pair[0] == DAY));
    }

    #[test]
    fn a_job_that_moves_to_another_hour_leaves_out_one_run_at_most() {
        let asked = (0..10).map(|day| day * DAY + 8 * 3_600_000).chain((10..20).map(|day| day * DAY));
        assert!(runs(asked).len() >= 19);
    }

    #[test]
    fn the_present_period_counts_and_not_that_of_the_last_run() {
        // A weekly job that ran late, in time or early becomes a daily one.
        for scheduled in [-5 * DAY, 0, DAY] {
            let runs = runs_after(Some(done(0, scheduled, 7 * DAY)), crons(0..10, -10 * MINUTE, 20 * MINUTE));
            assert_eq!(per_day(&runs, 0..10, -HOUR), [0, 1, 1, 1, 1, 1, 1, 1, 1, 1]);
        }
        // An hourly job and a one-off job become daily jobs, and a daily job becomes a one-off job.
        assert!(!done(0, 0, HOUR).is_due(10 * HOUR, DAY));
        assert!(done(0, 0, 0).is_due(DAY, DAY) && !done(0, 0, DAY).is_due(9 * DAY, 0));
    }

    #[test]
    fn a_clock_that_was_ahead_does_not_block_a_job_and_a_client_that_waited_does_not_repeat_it() {
        assert!(done(9 * DAY, 9 * DAY, DAY).is_from_future(DAY, DAY));
        assert!(!done(DAY + HOUR, DAY + HOUR, DAY).is_from_future(DAY, DAY));
        // A client that asked on day 1, and got the mutex only after another client's run on day 3, must not run the job again.
        assert!(!done(3 * DAY, 3 * DAY, DAY).is_due(DAY, DAY));
    }

    #[test]
    fn records_are_read_as_they_were_written_and_other_bytes_are_refused() {
        for progress in [Progress::Running, Progress::Started, Progress::Done] {
            let record =
                Record {
                    progress, began: 5, scheduled: -7, every: (1 << 56) - 1, by: "web 1:4711 ü".into()
                };
            assert_eq!(Record::decode("/a", &record.encode()).unwrap(), Some(record));
        }
        assert_eq!(Record::decode("/a", b"").unwrap(), None);
        for foreign in [
            "7",
            "once 1",
            "once 2 done 1 2 3 a",
            "once 1 lost 1 2 3 a",
            "once 1 done x 2 3 a",
            "once 1 done 1 2 3",
            "once 1 done 1 9223372036854775807 3 a",
        ] {
            let error = Record::decode("/a", foreign.as_bytes()).unwrap_err();
            assert_eq!(error.code(), ErrorCode::BadData, "{foreign}");
        }
    }
}
