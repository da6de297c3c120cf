//! Window counters: an event counts once, for at least the window, and for little more than the window and a bucket.
//!
//! A reset forgets it. Until then, or until it expires, calls with another window are refused.

use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use zkcoord::{ErrorCode, Result, WindowCounter};
use zkcoord_world::sleep;

use super::Workload;
use super::counter_queues::count_requests;
use super::digits::{MAX_ADDS, amount, is_sum_of, times};
use super::span::{Clocks, Moment, Span, change, has_raced_to_create, millis, value};
use crate::caller::{Caller, Patience};
use crate::outages;
use crate::plan::Plan;
use crate::random::{chance, one_of};
use crate::stored::Period;

pub struct WindowCounters {
    clocks: Clocks,
    /// The windows that calls give.
    windows: Vec<u64>,
    resets: bool,
    buckets: u32,
    /// The hosts rarely count or pause, so that they crowd the counter.
    is_crowded: bool,
    /// The number of counters in use at a time. The second is below the first.
    depth: usize,
    histories: Mutex<Vec<History>>,
}

#[derive(Clone, Default)]
struct History {
    /// Each add, with its window.
    adds: Vec<(Span, u64)>,
    resets: Vec<Span>,
}

impl History {
    fn was_reset(&self, add: Span, call: Span) -> bool {
        self.resets.iter().any(|reset| add.ended < reset.began && reset.ended < call.began)
    }

    fn may_be_reset(&self, add: Span, call: Span) -> bool {
        self.resets.iter().any(|reset| add.began < reset.ended && reset.began < call.ended)
    }
}

impl WindowCounters {
    pub fn new(plan: &Plan) -> WindowCounters {
        let depth = one_of(&[1, 1, 2]);
        WindowCounters {
            clocks: Clocks::of(plan),
            windows: (0..one_of(&[1, 1, 2])).map(|_| one_of(&[200, 1000, 7001, 60_000, 3_600_000])).collect(),
            resets: chance(0.3),
            buckets: one_of(&[1, 3, 60, 200]),
            is_crowded: false,
            depth,
            histories: Mutex::new(vec![History::default(); depth]),
        }
    }

    /// Returns counters for the plans of `counter_queues.rs`.
    pub fn crowded(plan: &Plan) -> WindowCounters {
        let histories = Mutex::new(vec![History::default()]);
        WindowCounters { is_crowded: true, depth: 1, histories, ..WindowCounters::new(plan) }
    }

    fn path(&self, number: usize) -> String {
        format!("/windows/{}{}", number / self.depth, "/below".repeat(number % self.depth))
    }

    fn counter(&self, caller: &Caller, number: usize, window: u64) -> WindowCounter {
        caller.client.window_counter(self.path(number), millis(window), self.buckets)
    }

    async fn add(&self, caller: &Caller, number: usize, window: u64) {
        let (mut span, period) = (Span::begin(), Period::begin(caller));
        let add = self.histories.lock()[number].adds.len();
        if add == MAX_ADDS {
            return self.histories.lock().extend(vec![History::default(); self.depth]);
        }
        self.histories.lock()[number].adds.push((span, window));
        // Some adds fit only into an empty window.
        let max = if add % 7 == 6 { amount(add) } else { u64::MAX };
        let (began, op) = (span.began, self.counter(caller, number, window).max(max).add(amount(add)));
        let outcome = change(caller, &format!("add {add} at {number} for {window}"), op, || {
            has_raced_to_create(period, &self.path(number))
        })
        .await;
        span.end(&outcome);
        self.histories.lock()[number].adds[add].0 = span;
        if let Some(Ok(count)) = outcome {
            check!(WindowMaxIsKept, count <= max, "counter {number}: add {add} gives {count:#x}");
        }
        self.check(caller, number, window, Span::since(began), outcome);
    }

    async fn reset(&self, caller: &Caller, number: usize, window: u64) {
        let (mut span, index) = (Span::begin(), self.histories.lock()[number].resets.len());
        self.histories.lock()[number].resets.push(span);
        let (period, op) = (Period::begin(caller), self.counter(caller, number, window).reset());
        let outcome = change(caller, &format!("reset at {number}"), op, || {
            has_raced_to_create(period, &self.path(number))
        })
        .await;
        span.end(&outcome);
        self.histories.lock()[number].resets[index] = span;
        value(outcome, &[ErrorCode::Indeterminate]);
    }

    async fn count(&self, caller: &Caller, number: usize, window: u64, patience: Patience) {
        let (counter, began) = (self.counter(caller, number, window), Moment::now());
        let op = if chance(0.25) { counter.add(0) } else { counter.count() };
        let outcome = caller.call_with(format!("count at {number} for {window}"), op, patience).await;
        self.check(caller, number, window, Span::since(began), outcome);
    }

    fn check(&self, caller: &Caller, number: usize, window: u64, span: Span, outcome: Option<Result<u64>>) {
        let (history, plan) = (&self.histories.lock()[number], &caller.plan);
        let may_count = |add: Span, window: u64| {
            // An event may count a round trip longer, which in a fault is long.
            let is_calm =
                outages::is_calm(plan, None, add.began.time.saturating_sub(4 * plan.session_timeout));
            let round_trips = if is_calm { 100 + 4 * plan.round_trip() } else { 5 * plan.session_timeout };
            let longest = window + window / u64::from(self.buckets) + self.clocks.error(window) + round_trips;
            add != Span::NONE && span.began.time <= add.ended.time + longest && !history.was_reset(add, span)
        };
        if matches!(&outcome, Some(Err(error)) if error.code() == ErrorCode::InvalidArgument) {
            let differs = history.adds.iter().any(|&(add, other)| other != window && may_count(add, other));
            return check!(RefusedWindowDiffers, differs, "counter {number}, call of {span}");
        }
        if matches!(&outcome, Some(Err(error)) if error.code() == ErrorCode::Overflow) {
            let is_used = history.adds.iter().any(|&(add, own)| may_count(add, own));
            return check!(RefusedAddExceedsMax, is_used, "counter {number}, call of {span}");
        }
        let Some(count) = value(outcome, &[ErrorCode::Indeterminate]) else { return };
        check!(
            EventCountsOnce,
            is_sum_of(count, history.adds.len()),
            "counter {number}: {count:#x} in {span}"
        );
        for (index, &(add, own)) in history.adds.iter().enumerate() {
            let counts = times(count, index) == 1;
            let is_young = span.ended.time + self.clocks.error(own) < add.began.time + own;
            if is_young
                && (add.ended < span.began || add.began == span.began)
                && !history.may_be_reset(add, span)
            {
                check!(EventCountsInItsWindow, counts, "counter {number}: add {index} of {add} in {span}");
            }
            if own != window || !may_count(add, own) {
                check!(EventStopsCounting, !counts, "counter {number}: add {index} of {add} in {span}");
            }
        }
    }
}

impl Workload for WindowCounters {
    fn step<'a>(&'a self, caller: &'a Caller) -> BoxFuture<'a, ()> {
        async move {
            let number = self.histories.lock().len() - 1 - fastrand::usize(..self.depth);
            let window = one_of(&self.windows);
            if chance(0.05) && !self.is_crowded {
                // Some calls come at the moment at which the last events expire, and the node is deleted.
                sleep(fastrand::u64(..2 * window.min(30_000))).await;
            }
            match fastrand::u8(..if self.is_crowded { 11 } else { 20 }) {
                0 if self.resets => self.reset(caller, number, window).await,
                0..10 => self.add(caller, number, window).await,
                _ => self.count(caller, number, window, Patience::random()).await,
            }
        }
        .boxed()
    }

    fn finish<'a>(&'a self, caller: &'a Caller) -> BoxFuture<'a, ()> {
        async move {
            let (counters, window) = (self.histories.lock().len(), self.windows[0]);
            for number in 0..counters {
                self.count(caller, number, window, Patience::Unlimited).await;
                count_requests(caller, &self.path(number));
            }
            // An add that nobody disturbs.
            let began = Moment::now();
            caller.expect("add", self.counter(caller, counters, window).add(amount(0))).await;
            self.histories
                .lock()
                .push(History { adds: vec![(Span::since(began), window)], resets: Vec::new() });
            for _ in 0..5 {
                sleep(fastrand::u64(..window.min(60_000))).await;
                self.count(caller, counters, window, Patience::Unlimited).await;
            }
        }
        .boxed()
    }
}
