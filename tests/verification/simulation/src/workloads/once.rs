//! Jobs: one client runs a job at a time, one run counts for each period or key, and a job is done only if a run counts.

use std::collections::BTreeMap;

use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use zkcoord::{Counted, ErrorCode, Once, OnceRun, Turn};
use zkcoord_ensemble::Millis;
use zkcoord_world::{self as world, sleep};

use super::Workload;
use super::span::{Clocks, Moment, Span, millis, value};
use crate::caller::Caller;
use crate::plan::Plan;
use crate::random::{chance, one_of};

pub struct Jobs {
    clocks: Clocks,
    /// The period. Without one, the hosts move on to a new job every few seconds.
    every: Option<u64>,
    /// A period of two minutes is given as a schedule.
    has_schedule: bool,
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
}

#[derive(Clone, Copy)]
struct Ask {
    span: Span,
    /// The token of the run, if the caller got the turn.
    token: Option<u64>,
    /// The call from which on the run counts.
    counted: Span,
}

impl Jobs {
    pub fn new(plan: &Plan) -> Jobs {
        Jobs {
            clocks: Clocks::of(plan),
            every: chance(0.5).then(|| one_of(&[2000, 20_000, 120_000])),
            has_schedule: chance(0.5),
            has_keys: chance(0.5),
            counted: one_of(&[Counted::Success, Counted::Success, Counted::Start]),
            forgets: chance(0.33),
            histories: Mutex::default(),
        }
    }

    fn job(&self, caller: &Caller, number: u64) -> Once {
        let job = match self.every {
            Some(120_000) if self.has_schedule => {
                caller.client.once("/jobs/periodic").schedule("*/2 * * * *")
            }
            Some(every) => caller.client.once("/jobs/periodic").every(millis(every)),
            None if self.has_keys => caller.client.once("/jobs/keyed").key(number.to_string()),
            None => caller.client.once(format!("/jobs/{number}")),
        };
        job.counted(self.counted)
    }

    fn with<T>(&self, number: u64, change: impl FnOnce(&mut History) -> T) -> T {
        change(self.histories.lock().entry(number).or_default())
    }

    async fn ask(&self, caller: &Caller, number: u64) {
        let span = Span::begin();
        let mut ask = Ask {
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
            Some(Ok(Turn::Run(run))) => {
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
            Some(Turn::Run(run)) => self.run(caller, number, index, run).await,
            Some(Turn::Done { .. }) => self.with(number, |history| self.check_done(history, ask.span)),
            _ => {}
        }
    }

    async fn run(&self, caller: &Caller, number: u64, index: usize, run: OnceRun) {
        let token = run.guard().token();
        if run.guard().check().is_ok() {
            self.with(number, |history| history.token = token);
        }
        sleep(one_of(&[0, 20, 500, 5000])).await;
        let latest = self.with(number, |history| history.token);
        if run.guard().check().is_ok() && latest != token {
            world::violation("two runs at once", format!("job {number}: tokens {token} and {latest}"));
        }
        if chance(0.33) {
            return world::note(format!("run {token} of job {number} fails"));
        }
        let mut span = Span::begin();
        let report = self.with(number, |history| {
            // A run that counts from its start counts again by its report, which may undo a `forget`.
            let counts_again = self.counted == Counted::Start;
            if counts_again {
                history.asks.push(Ask { token: None, ..history.asks[index] });
            }
            let report = if counts_again { history.asks.len() - 1 } else { index };
            history.asks[report].counted = span;
            report
        });
        let outcome = caller.call(format!("succeed {number}"), run.succeed()).await;
        // After `LOCK_LOST` another client may run the job, but need not.
        if value(outcome, &[ErrorCode::LockLost, ErrorCode::Indeterminate]).is_some() {
            span.ended = Moment::now();
        }
        self.with(number, |history| history.asks[report].counted = span);
    }

    /// Checks that a run of this period may count, and was not forgotten.
    fn check_done(&self, history: &History, span: Span) {
        let explains = |ask: &Ask| {
            let is_recent = |every| span.began.time < ask.span.ended.time + every + self.clocks.error(every);
            let is_forgotten = |forget: &Span| ask.counted.ended < forget.began && forget.ended < span.began;
            ask.counted.began < span.ended
                && self.every.is_none_or(is_recent)
                && !history.forgets.iter().any(is_forgotten)
        };
        if !history.asks.iter().rev().any(explains) {
            world::violation("job done without a run", format!("{:?}: begin of {span}", self.counted));
        }
    }

    /// Checks the runs that follow one that counts. Two runs in neighbouring periods may be close, but three may not.
    fn check_runs(&self, number: u64, history: &History) {
        let mut runs: Vec<&Ask> = history.asks.iter().filter(|ask| ask.token.is_some()).collect();
        runs.sort_by_key(|run| run.token);
        let mut counted: Vec<&Ask> = Vec::new();
        for run in runs {
            let earlier = counted.iter().rev().nth(usize::from(self.every.is_some())).filter(|earlier| {
                let is_close =
                    |every| run.span.ended.time + self.clocks.error(every) < earlier.span.began.time + every;
                let forgot =
                    |forget: &Span| earlier.counted.began < forget.ended && forget.began < run.span.ended;
                self.every.is_none_or(is_close) && !history.forgets.iter().any(forgot)
            });
            if let Some(earlier) = earlier {
                let text = format!(
                    "job {number}: the run of {} counts, and another began in {}",
                    earlier.span, run.span
                );
                world::violation("job run again", text);
            }
            counted.extend((run.counted.ended != Moment::NEVER).then_some(run));
        }
    }
}

impl Workload for Jobs {
    fn grace(&self) -> Millis {
        1750
    }

    fn step<'a>(&'a self, caller: &'a Caller) -> BoxFuture<'a, ()> {
        async move {
            let age = one_of(&[0, 0, 0, 1, 5]);
            let number = if self.every.is_some() { 0 } else { (world::now() / 4000).saturating_sub(age) };
            if !(self.forgets && chance(0.12)) {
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
                    Turn::Run(run) => {
                        let token = Some(run.guard().token());
                        history.asks.push(Ask { span: Span::since(began), token, counted: Span::NONE });
                        caller.expect("succeed", run.succeed()).await;
                    }
                    Turn::Done { .. } => self.check_done(&history, Span::since(began)),
                    Turn::Running { by, .. } => {
                        world::violation("job never ends", format!("job {number}, by {by}"))
                    }
                }
                self.check_runs(number, &history);
            }
        }
        .boxed()
    }
}
