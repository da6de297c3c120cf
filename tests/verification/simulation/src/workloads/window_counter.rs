//! Window counters: an event counts once, for at least the window, and for little more than the window and a bucket.

use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use zkcoord::{ErrorCode, WindowCounter};
use zkcoord_world::{self as world, sleep};

use super::Workload;
use super::digits::{MAX_ADDS, amount, is_sum_of, times};
use super::span::{Clocks, Moment, Span, change, may_race_to_create, millis, value};
use crate::caller::Caller;
use crate::plan::Plan;
use crate::random::{chance, one_of};

pub struct WindowCounters {
    clocks: Clocks,
    window: u64,
    buckets: u32,
    session_timeout: u64,
    /// The number of counters in use at a time. The second is below the first.
    depth: usize,
    /// The adds of each counter.
    adds: Mutex<Vec<Vec<Span>>>,
}

impl WindowCounters {
    pub fn new(plan: &Plan) -> WindowCounters {
        let depth = one_of(&[1, 1, 2]);
        WindowCounters {
            clocks: Clocks::of(plan),
            window: one_of(&[200, 1000, 7001, 60_000, 3_600_000]),
            buckets: one_of(&[1, 3, 60, 200]),
            session_timeout: plan.session_timeout,
            depth,
            adds: Mutex::new(vec![Vec::new(); depth]),
        }
    }

    fn path(&self, number: usize) -> String {
        format!("/windows/{}{}", number / self.depth, "/below".repeat(number % self.depth))
    }

    fn counter(&self, caller: &Caller, number: usize) -> WindowCounter {
        caller.client.window_counter(self.path(number), millis(self.window), self.buckets)
    }

    async fn add(&self, caller: &Caller, number: usize) {
        let mut span = Span::begin();
        let add = {
            let mut adds = self.adds.lock();
            if adds[number].len() == MAX_ADDS {
                return adds.extend(vec![Vec::new(); self.depth]);
            }
            adds[number].push(span);
            adds[number].len() - 1
        };
        let may_race = may_race_to_create(caller, &self.path(number));
        let outcome = change(
            caller,
            &format!("add {add} at {number}"),
            self.counter(caller, number).add(amount(add)),
            || may_race,
        )
        .await;
        span.end(&outcome);
        self.adds.lock()[number][add] = span;
        if let Some(count) = value(outcome, &[ErrorCode::Indeterminate]) {
            self.check(number, span, count, false);
        }
    }

    /// Checks a count. In a fault, the round trips by which an event may count longer are long.
    fn check(&self, number: usize, span: Span, count: u64, is_calm: bool) {
        let adds = &self.adds.lock()[number];
        let report =
            |kind, text| world::violation(kind, format!("counter {number}, count of {span}: {text}"));
        if !is_sum_of(count, adds.len()) {
            return report(
                "window count wrong",
                format!("{count:#x} has an add twice, or one that nobody made"),
            );
        }
        let error = self.clocks.error(self.window);
        let round_trips = if is_calm { 1000 } else { 5 * self.session_timeout };
        let longest = self.window + self.window / u64::from(self.buckets) + error + round_trips;
        for (index, add) in adds.iter().enumerate() {
            let is_young = span.ended.time + error < add.began.time + self.window;
            match times(count, index) {
                0 if is_young && (add.ended < span.began || *add == span) => {
                    report("event lost", format!("add {index} of {add} is missing"));
                }
                1 if *add == Span::NONE => {
                    report("window count wrong", format!("add {index} failed, and counts"))
                }
                1 if add.ended.time + longest < span.began.time => {
                    report("event counts too long", format!("add {index} of {add} still counts"));
                }
                _ => {}
            }
        }
    }
}

impl Workload for WindowCounters {
    fn step<'a>(&'a self, caller: &'a Caller) -> BoxFuture<'a, ()> {
        async move {
            let number = self.adds.lock().len() - 1 - fastrand::usize(..self.depth);
            if chance(0.05) {
                // Some calls come at the moment at which the last events expire, and the node is deleted.
                sleep(fastrand::u64(..2 * self.window.min(30_000))).await;
            }
            if chance(0.5) {
                return self.add(caller, number).await;
            }
            let (counter, began) = (self.counter(caller, number), Moment::now());
            let op = if chance(0.25) { counter.add(0) } else { counter.count() };
            if let Some(count) =
                value(caller.call(format!("count at {number}"), op).await, &[ErrorCode::Indeterminate])
            {
                self.check(number, Span::since(began), count, false);
            }
        }
        .boxed()
    }

    fn finish<'a>(&'a self, caller: &'a Caller) -> BoxFuture<'a, ()> {
        async move {
            let counters = self.adds.lock().len();
            for number in 0..counters {
                let began = Moment::now();
                let count = caller.expect("count", self.counter(caller, number).count()).await;
                self.check(number, Span::since(began), count, false);
            }
            // An add that nobody disturbs.
            let span = Span::begin();
            self.adds.lock().push(vec![span]);
            let counter = self.counter(caller, counters);
            caller.expect("add", counter.add(amount(0))).await;
            self.adds.lock()[counters][0].ended = Moment::now();
            for _ in 0..5 {
                sleep(fastrand::u64(..self.window.min(60_000))).await;
                let began = Moment::now();
                let count = caller.expect("count", counter.count()).await;
                self.check(counters, Span::since(began), count, true);
            }
        }
        .boxed()
    }
}
