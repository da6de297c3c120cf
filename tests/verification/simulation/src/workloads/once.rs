//! Jobs: one client runs a job at a time, one run counts for each period or key, and a job is done only if a run counts.

use std::collections::BTreeMap;
use std::time::UNIX_EPOCH;

use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use zkcoord::{Counted, ErrorCode, Once, OnceRun, Skip, SkipReason};
use zkcoord_memory_server::ensemble::Millis;
use zkcoord_world::{self as world, Host, sleep};

use super::Workload;
use super::span::{Clocks, Moment, Span, millis, value};
use crate::caller::Caller;
use crate::plan::Plan;
use crate::random::{chance, one_of};
use crate::stored::Period;

/// The period of the schedule.
const SCHEDULE: Millis = 120_000;

pub struct Jobs {
    clocks: Clocks,
    /// The period. Without one, the hosts move on to a new job every few seconds.
    every: Option<u64>,
    /// If the period is given as a schedule, its time zone, and by how much that shifts its times.
    zone: Option<(&'static str, Millis)>,
    has_keys: bool,
    counted: Counted,
    forgets: bool,
    histories: Mutex<BTreeMap<u64, History>>,
}

#[derive(Default)]
struct History {
    /// The calls of `begin` that may have started a run.
    asks: Vec<Ask>,
    forgets: Vec<Span>,
    /// The token of the latest run that began with its lock.
    token: u64,
    /// The directory of the lock, once a run has shown it.
    lock: Option<String>,
    /// The calls of `succeed`.
    successes: Vec<Span>,
}

#[derive(Clone, Copy)]
struct Ask {
    host: Host,
    span: Span,
    /// The token of the run, if the caller got the turn.
    token: Option<u64>,
    /// The call from which on the run counts.
    counted: Span,
    /// The moment at which the withdrawal of the run was confirmed.
    withdrawn: Moment,
}

impl Jobs {
    pub fn new(plan: &Plan) -> Jobs {
        let every = chance(0.6).then(|| one_of(&[2000, 20_000, SCHEDULE, SCHEDULE]));
        Jobs {
            clocks: Clocks::of(plan),
            every,
            zone: (every == Some(SCHEDULE) && chance(0.7))
                .then(|| one_of(&[("UTC", 0), ("Asia/Kathmandu", 60_000)])),
            has_keys: chance(0.5),
            counted: one_of(&[Counted::Success, Counted::Success, Counted::Start]),
            forgets: chance(0.33),
            histories: Mutex::default(),
        }
    }

    fn job(&self, caller: &Caller, number: u64) -> Once {
        let job = match (self.zone, self.every) {
            (Some((zone, _)), _) => caller.client.once("/jobs/periodic").schedule("*/2 * * * *").tz(zone),
            (_, Some(every)) => caller.client.once("/jobs/periodic").every(millis(every)),
            _ if self.has_keys => caller.client.once("/jobs/keyed").key(number.to_string()),
            _ => caller.client.once(format!("/jobs/{number}")),
        };
        job.counted(self.counted)
    }

    fn with<T>(&self, number: u64, change: impl FnOnce(&mut History) -> T) -> T {
        change(self.histories.lock().entry(number).or_default())
    }

    async fn ask(&self, caller: &Caller, number: u64) {
        let span = Span::begin();
        let mut ask = Ask {
            host: caller.host,
            withdrawn: Moment::NEVER,
            span,
            token: None,
            counted: if self.counted == Counted::Start { span } else { Span::NONE },
        };
        let index = self.with(number, |history| {
            history.asks.push(ask);
            history.asks.len() - 1
        });
        let session = caller.client.session_id().ok();
        let outcome = caller.call(format!("begin {number}"), self.job(caller, number).begin()).await;
        ask.span.ended = Moment::now();
        match &outcome {
            Some(Ok(Ok(run))) => {
                ask.token = Some(run.guard().token());
                if self.counted == Counted::Start {
                    ask.counted.end(&outcome);
                }
            }
            // A start may count if the call is cancelled, or if its lock is lost at that moment.
            None => {}
            Some(Err(error)) if matches!(error.code(), ErrorCode::LockLost | ErrorCode::Indeterminate) => {}
            Some(_) if caller.client.session_id().ok() != session => {}
            Some(_) => ask.counted = Span::NONE,
        }
        self.with(number, |history| history.asks[index] = ask);
        match value(outcome, &[ErrorCode::LockLost, ErrorCode::Indeterminate]) {
            Some(Ok(run)) => self.run(caller, number, index, run).await,
            // A close ends the standby for a recurring job, which reports what it last knew.
            Some(Err(_)) if self.every.is_some() && caller.is_closing() => {}
            Some(Err(Skip { why: SkipReason::Running, by, .. })) => self
                .with(number, |history| check_running(history, Period::since(caller, span.began.time), &by)),
            Some(Err(_)) => self.with(number, |history| self.check_done(history, ask.span)),
            None => {}
        }
    }

    /// Asks for the status, which the caller may do during its own run.
    async fn status(&self, caller: &Caller, number: u64, own: Option<&OnceRun>) {
        let (began, period) = (Moment::now(), Period::begin(caller));
        let Some(status) =
            value(caller.call(format!("status {number}"), self.job(caller, number).status()).await, &[])
        else {
            return;
        };
        self.with(number, |history| {
            let is_kept = |since: Moment| {
                history.forgets.iter().all(|forget| *forget == Span::NONE || forget.ended < since)
            };
            let is_known =
                history.successes.iter().any(|success| success.ended < began && is_kept(success.began));
            let is_right =
                if status.last_success.is_some() { !history.successes.is_empty() } else { !is_known };
            check!(StatusShowsSuccess, is_right, "job {number}: {status:?}");
            if own.is_some_and(|run| run.guard().is_held()) && is_kept(Moment::FIRST) {
                check!(
                    StatusShowsTheRun,
                    status.running && status.by == Some(caller.host.to_string()),
                    "job {number}: {status:?}"
                );
            }
            if status.running {
                check_running(history, period, status.by.as_deref().unwrap_or_default());
            }
        });
        if let Some((_, shift)) = self.zone {
            let due = status.next_due.and_then(|due| due.duration_since(UNIX_EPOCH).ok());
            check!(
                NextRunIsOnSchedule,
                due.is_some_and(|due| due.as_millis() as Millis % SCHEDULE == shift),
                "{status:?}"
            );
        }
    }

    async fn withdraw(&self, caller: &Caller, number: u64, index: usize, run: OnceRun) {
        self.with(number, |history| history.asks[index].counted.ended = Moment::NEVER);
        let outcome = caller.call(format!("withdraw {number}"), run.withdraw()).await;
        if value(outcome, &[ErrorCode::LockLost, ErrorCode::Indeterminate]).is_some() {
            self.with(number, |history| history.asks[index].withdrawn = Moment::now());
        }
    }

    /// Returns the numbers of the first and the last time of the schedule for which a call may have asked.
    fn times(&self, span: Span) -> Option<(u64, u64)> {
        let ((_, shift), error) = (self.zone?, self.clocks.offset());
        let number = |time: Millis| (time + shift) / SCHEDULE;
        Some((number(span.began.time + SCHEDULE - error), number(span.ended.time + SCHEDULE + error)))
    }

    async fn run(&self, caller: &Caller, number: u64, index: usize, run: OnceRun) {
        let (token, reporter) = (run.guard().token(), caller.giving_up_after(caller.plan.session_timeout));
        self.with(number, |history| {
            history.lock = run.guard().node().rsplit_once('/').map(|(lock, _)| lock.to_owned())
        });
        if run.guard().check().is_ok() {
            self.with(number, |history| history.token = token);
        }
        if chance(0.15) {
            return self.withdraw(&reporter, number, index, run).await;
        } else if chance(0.2) {
            self.status(caller, number, Some(&run)).await;
        }
        sleep(one_of(&[0, 20, 500, 5000])).await;
        let latest = self.with(number, |history| history.token);
        if run.guard().check().is_ok() {
            check!(OneRunAtATime, latest == token, "job {number}: tokens {token} and {latest}");
        }
        if chance(0.33) {
            return world::note(format!("run {token} of job {number} fails"));
        }
        let mut span = Span::begin();
        let (report, success) = self.with(number, |history| {
            // A run that counts from its start counts again by its report, which may undo a `forget`.
            let counts_again = self.counted == Counted::Start;
            if counts_again {
                history.asks.push(Ask { token: None, ..history.asks[index] });
            }
            let report = if counts_again { history.asks.len() - 1 } else { index };
            history.asks[report].counted = span;
            history.successes.push(span);
            (report, history.successes.len() - 1)
        });
        let outcome = reporter.call(format!("succeed {number}"), run.succeed()).await;
        // After `LOCK_LOST` another client may run the job, but need not.
        if value(outcome, &[ErrorCode::LockLost, ErrorCode::Indeterminate]).is_some() {
            span.ended = Moment::now();
        }
        self.with(number, |history| {
            (history.asks[report].counted, history.successes[success]) = (span, span)
        });
    }

    /// Checks that a run of this period may count, and was not forgotten.
    fn check_done(&self, history: &History, span: Span) {
        let explains = |ask: &Ask| {
            let is_recent = |every| span.began.time < ask.span.ended.time + every + self.clocks.error(every);
            let is_forgotten = |forget: &Span| ask.counted.ended < forget.began && forget.ended < span.began;
            ask.counted.began < span.ended
                && span.began < ask.withdrawn
                && self.times(ask.span).zip(self.times(span)).is_none_or(|(run, call)| call.0 <= run.1)
                && self.every.is_none_or(is_recent)
                && !history.forgets.iter().any(is_forgotten)
        };
        check!(DoneJobHasRun, history.asks.iter().rev().any(explains), "{:?}: begin of {span}", self.counted);
    }

    /// Checks the runs that follow one that counts. Two runs in neighbouring periods may be close, but three may not.
    /// A schedule has one run for each time.
    fn check_runs(&self, number: u64, history: &History) {
        let mut runs: Vec<&Ask> = history.asks.iter().filter(|ask| ask.token.is_some()).collect();
        runs.sort_by_key(|run| run.token);
        let mut counted: Vec<&Ask> = Vec::new();
        for run in runs {
            let between = usize::from(self.every.is_some() && self.zone.is_none());
            if let Some(earlier) = counted.iter().rev().nth(between) {
                let is_due = match (self.times(earlier.span).zip(self.times(run.span)), self.every) {
                    (Some((earlier, run)), _) => earlier.0 < run.1,
                    (None, every) => every.is_some_and(|every| {
                        run.span.ended.time + self.clocks.error(every) >= earlier.span.began.time + every
                    }),
                };
                let forgot =
                    |forget: &Span| earlier.counted.began < forget.ended && forget.began < run.span.ended;
                check!(
                    JobRunsOnlyWhenDue,
                    is_due || history.forgets.iter().any(forgot),
                    "job {number}: the run of {} counts, and another began in {}",
                    earlier.span,
                    run.span
                );
            }
            counted.extend((run.counted.ended != Moment::NEVER).then_some(run));
        }
    }
}

/// Checks that a job which is said to be running was locked, and that the named client has asked for it.
fn check_running(history: &History, period: Period, by: &str) {
    let Some(lock) = &history.lock else { return };
    let has_asked = history.asks.iter().any(|ask| ask.host.to_string() == by);
    check!(
        RunningJobIsLocked,
        has_asked && !period.entries(lock).is_empty(),
        "{lock} by {by} since {}",
        period.from
    );
}

impl Workload for Jobs {
    fn grace(&self) -> Millis {
        1750 + if self.zone.is_some() { SCHEDULE / 60 } else { 0 }
    }

    fn step<'a>(&'a self, caller: &'a Caller) -> BoxFuture<'a, ()> {
        async move {
            let age = one_of(&[0, 0, 0, 1, 5]);
            let number = if self.every.is_some() { 0 } else { (world::now() / 4000).saturating_sub(age) };
            if chance(0.1) {
                return self.status(caller, number, None).await;
            } else if !(self.forgets && chance(0.12)) {
                return self.ask(caller, number).await;
            }
            let mut span = Span::begin();
            let index = self.with(number, |history| {
                history.forgets.push(span);
                history.forgets.len() - 1
            });
            let outcome = caller.call(format!("forget {number}"), self.job(caller, number).forget()).await;
            span.end(&outcome);
            self.with(number, |history| history.forgets[index] = span);
            value(outcome, &[ErrorCode::Indeterminate]);
        }
        .boxed()
    }

    fn finish<'a>(&'a self, caller: &'a Caller) -> BoxFuture<'a, ()> {
        async move {
            let histories = std::mem::take(&mut *self.histories.lock());
            for (number, mut history) in histories {
                let began = Moment::now();
                match caller.expect("begin", self.job(caller, number).begin()).await {
                    Ok(run) => {
                        let token = Some(run.guard().token());
                        history.asks.push(Ask {
                            host: caller.host,
                            span: Span::since(began),
                            token,
                            counted: Span::NONE,
                            withdrawn: Moment::NEVER,
                        });
                        caller.expect("succeed", run.succeed()).await;
                    }
                    Err(Skip { why: SkipReason::Running, by, .. }) => {
                        world::violation("job never ends", format!("job {number}, by {by}"))
                    }
                    Err(_) => self.check_done(&history, Span::since(began)),
                }
                self.check_runs(number, &history);
            }
            if chance(0.3) {
                super::standbys::stage(caller).await;
            }
        }
        .boxed()
    }
}
