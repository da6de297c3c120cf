//! The options of a job, and which of them go together.

use std::time::Duration;

use super::Once;
use super::expression::Expression;
use super::key;
use super::policy::Policy;
use super::recurrence::Recurrence;
use super::schedule::{Schedule, Zone};
use crate::error::{ArgumentValue, Error, Result};
use crate::locks::labels::keep_error;
use crate::path::ZnodePath;

/// The moment from which a run counts.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Counted {
    /// A run counts once it has succeeded. If it fails, or its process dies, the next client that asks runs the job again.
    #[default]
    Success,
    /// A run counts from its start, even if it fails. The job is never started twice.
    Start,
}

impl Counted {
    /// Returns the choice with this name: `success` or `start`.
    ///
    /// # Errors
    /// `INVALID_ARGUMENT` for any other name.
    ///
    /// # Examples
    /// ```
    /// use zkcoord::Counted;
    ///
    /// assert_eq!(Counted::from_name("start").unwrap(), Counted::Start);
    /// assert!(Counted::from_name("end").is_err());
    /// ```
    pub fn from_name(name: &str) -> Result<Counted> {
        match name {
            "success" => Ok(Counted::Success),
            "start" => Ok(Counted::Start),
            _ => Err(Error::invalid_argument("counted", name, "must be \"success\" or \"start\"")),
        }
    }
}

impl Once {
    /// Runs the job once in each period of this length, from a millisecond to a century.
    ///
    /// The first run sets the job's hour. Each period begins a quarter of its length before that hour, because hosts do not start a job at
    /// the very same time each day. So starts that vary by less than a quarter of a period neither repeat a run nor leave one out, and a
    /// late run that makes up for a missed one does not cost the next. If the job is started at another hour for several periods, its
    /// hour follows. For months, weekdays and times of the day, use a [`schedule`](Once::schedule).
    ///
    /// For example, take a daily job that first ran at 2:00:
    ///
    /// - [`serve`](Once::serve) runs it at 2:00 each day. A run that is more than 5/8 of a period late, here after 17:00, moves the
    ///   periods. Otherwise the next run could follow it at once.
    /// - [`run`](Once::run) accepts a call from 20:00 on. If several runs in a row start at 15:00 instead, the periods move to 15:00.
    /// - A [triggered](Once::trigger) run repeats the last period, so the run at 2:00 still takes place. With `run`, a triggered call
    ///   that is at most five minutes early counts as the 2:00 run. That margin is never more than a quarter of the period.
    ///
    /// # Examples
    /// ```no_run
    /// # use std::time::Duration;
    /// # fn example(client: zkcoord::Client) {
    /// let hourly = client.once("/jobs/cleanup").every(Duration::from_secs(3600));
    /// # }
    /// ```
    pub fn every(mut self, period: Duration) -> Once {
        if self.keyed {
            self.refuse("every", period, "a job has either a period or a key");
        } else if self.schedule.is_some() {
            self.refuse("every", period, "a job with a schedule has no period and no key");
        } else {
            self.accept(crate::ranges::EVERY.check(period));
        }
        self.every = Some(period);
        self
    }

    /// Runs the job once for each time of a cron expression: minute, hour, day of the month, month and weekday, with seconds in front
    /// if there are six fields. The times are those of UTC, or of the zone that [`tz`](Once::tz) names.
    ///
    /// [`serve`](Once::serve) runs the job at these times. For [`run`](Once::run) and [`begin`](Once::begin), it is due if it has never
    /// run, or if a time has come since the last run began. No run is early, and one run makes up for all missed times. A changed
    /// schedule counts from its first use.
    ///
    /// An expression that means other days in Quartz or Spring, such as `0 0 9 ? * 2-6`, is invalid. The error says how to write it.
    ///
    /// Ranges do not wrap around, so write Friday to Monday as `FRI,SAT,SUN,MON`. With five fields, a day that starts with `*` makes
    /// both the day and the weekday apply: `0 9 */2 * MON` runs on Mondays with an odd date.
    ///
    /// While hosts use two schedules, as in a deploy, the times of both apply. If the leader's clock is set back by more than 15
    /// minutes and one interval, the job starts anew. After a smaller step it waits, and repeats no run.
    ///
    /// # Examples
    /// ```no_run
    /// # fn example(client: zkcoord::Client) {
    /// let monthly = client.once("/jobs/invoices").schedule("0 2 1 * *").tz("Europe/Berlin");
    /// # }
    /// ```
    pub fn schedule(mut self, expression: impl AsRef<str>) -> Once {
        let expression = expression.as_ref();
        if self.keyed || self.every.is_some() {
            self.refuse("schedule", expression, "a job with a schedule has no period and no key");
        }
        self.schedule = self.accept(Expression::parse_unambiguous(expression));
        self
    }

    /// Skips a time of the [schedule](Once::schedule) once it is older than this, even if the job has never run or its run has failed.
    /// By default there is no limit.
    ///
    /// When a triggered run is retried, the delay counts from the start of that run.
    ///
    /// # Examples
    /// ```no_run
    /// # use std::time::Duration;
    /// # fn example(client: zkcoord::Client) {
    /// let only_at_night = client.once("/jobs/reindex").schedule("0 2 * * *").max_delay(Duration::from_secs(3 * 3600));
    /// # }
    /// ```
    #[must_use]
    pub fn max_delay(mut self, max_delay: Duration) -> Once {
        self.accept(crate::ranges::MAX_DELAY.check(max_delay));
        self.max_delay = Some(max_delay);
        self
    }

    /// Starts at most this many runs for one scheduled time, period or key, over all hosts. A run whose process dies counts too. By
    /// default there is no limit.
    ///
    /// After a failure, all hosts wait for 10 s, doubling up to 6 minutes. After the last attempt, the job is given up until its next
    /// time, a [`trigger`](Once::trigger) or a [`forget`](Once::forget). A turn that is withdrawn is no attempt, nor is a run that a
    /// planned stop interrupts, such as closing the client. From the fourth such stop in a row, the hosts wait as after a failure.
    ///
    /// A crash that closes its client looks like a planned stop. A deploy does use an attempt if SIGKILL follows
    /// [`leave`](Once::leave), or if Node calls `process.exit()` without a close.
    ///
    /// # Examples
    /// ```no_run
    /// # fn example(client: zkcoord::Client) {
    /// let nightly = client.once("/jobs/report").schedule("0 2 * * *").attempts(3);
    /// # }
    /// ```
    #[must_use]
    pub fn attempts(mut self, attempts: u32) -> Once {
        self.accept(crate::ranges::ATTEMPTS.check(attempts));
        self.attempts = Some(attempts);
        self
    }

    /// Sets the time zone of the [schedule](Once::schedule), by its IANA name. Default UTC. Its rules are those of the system, or
    /// else built in.
    ///
    /// Without it, [`run`](Once::run) and [`begin`](Once::begin) fail instead of skipping if the schedule is due in the host's zone but
    /// not in UTC.
    ///
    /// When daylight saving time skips a fixed time of the day, the job is due at the end of the gap. When it repeats one, the first
    /// counts.
    ///
    /// Single hours such as `*/15 2 * * *`, and steps of 12 hours or more, count as fixed times. Intervals such as `0 */6 * * *` or
    /// `*/15 1-4 * * *` follow the clock instead, so an hourly job runs 23 or 25 times on those days.
    ///
    /// The system's rules are read from `/usr/share/zoneinfo`; `TZDIR` is ignored. If the hosts' rules differ, a local time runs once,
    /// when the first host reaches it. Only a series of times that are as close together as that difference, such as `0 9-17 * * *`,
    /// gains a run at its end.
    ///
    /// # Examples
    /// ```no_run
    /// # fn example(client: zkcoord::Client) {
    /// let weekdays = client.once("/jobs/report").schedule("30 8 * * MON-FRI").tz("America/New_York");
    /// # }
    /// ```
    pub fn tz(mut self, name: impl AsRef<str>) -> Once {
        self.zone = self.accept(Zone::named(name.as_ref()));
        self
    }

    /// Runs the job once for each key, such as a date or the name of a release. Keys are independent: the jobs of two keys may run
    /// at the same time.
    ///
    /// A key is any text that is not empty. Each leaves a few small nodes until it is [forgotten](Once::forget).
    ///
    /// # Examples
    /// ```no_run
    /// # fn example(client: zkcoord::Client) {
    /// let migration = client.once("/jobs/migrations").key("2026-add-invoices");
    /// # }
    /// ```
    pub fn key(mut self, key: impl AsRef<str>) -> Once {
        let key = key.as_ref();
        if self.keyed || self.every.is_some() {
            self.refuse("key", key, "a job has either a period or a key");
        } else if self.schedule.is_some() {
            self.refuse("key", key, "a job with a schedule has no period and no key");
        } else if key.is_empty() {
            self.refuse("key", key, "must not be empty");
        }
        self.keyed = true;
        self.path = self.path.and_then(|path| key::directory(&path, key));
        self
    }

    /// Sets from when on a run counts. Default [`Counted::Success`].
    ///
    /// # Examples
    /// ```no_run
    /// # use zkcoord::Counted;
    /// # fn example(client: zkcoord::Client) {
    /// // Better no newsletter than two.
    /// let newsletter = client.once("/jobs/newsletter").key("2026-12").counted(Counted::Start);
    /// # }
    /// ```
    pub fn counted(mut self, counted: Counted) -> Once {
        self.counted = counted;
        self
    }

    /// Sets its label in metrics, as for [`Mutex::name`](crate::Mutex::name).
    ///
    /// # Examples
    /// ```no_run
    /// # fn example(client: zkcoord::Client) {
    /// let job = client.once("/jobs/invoices").key("2026-11").name("invoices");
    /// # }
    /// ```
    #[must_use]
    pub fn name(mut self, name: impl Into<String>) -> Once {
        let renamed = self.context.renamed(&self.instruments, &name.into());
        keep_error(&mut self.path, renamed.map(|instruments| self.instruments = instruments));
        self
    }

    fn refuse(&mut self, argument: &str, value: impl Into<ArgumentValue>, problem: &str) {
        self.accept::<()>(Err(Error::invalid_argument(argument, value, problem)));
    }

    /// Unwraps a validated option. On an error, returns `None` and stores the error for later operations to report, unless an
    /// earlier error is stored.
    fn accept<T>(&mut self, option: Result<T>) -> Option<T> {
        if let (Ok(_), Err(error)) = (&self.path, &option) {
            self.path = Err(error.clone());
        }
        option.ok()
    }

    pub(super) fn checked(&self) -> Result<(&ZnodePath, Policy)> {
        let path = self.path.as_ref().map_err(Clone::clone)?;
        let rule = match (self.schedule.clone(), self.zone.clone(), self.every) {
            (Some(expression), zone, _) => {
                Recurrence::Schedule(Schedule { expression, zone: zone.unwrap_or(Zone::UTC) })
            }
            (None, Some(zone), _) => {
                return Err(Error::invalid_argument("tz", zone.name, "needs a schedule"));
            }
            (None, None, Some(every)) => Recurrence::Every(every.as_millis() as i64),
            (None, None, None) => Recurrence::Never,
        };
        if let (Some(max_delay), None) = (self.max_delay, rule.schedule()) {
            return Err(Error::invalid_argument("max_delay", max_delay, "needs a schedule"));
        }
        let max_delay = self.max_delay.map(|max_delay| max_delay.as_millis() as i64);
        // Ignore `attempts` with `Counted::Start`, because such a run is never retried.
        let attempts = self.attempts.filter(|_| self.counted == Counted::Success);
        Ok((path, Policy { max_delay, attempts, asks_once: self.asks_once, ..Policy::of(rule) }))
    }
}
