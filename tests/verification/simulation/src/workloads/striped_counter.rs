//! Striped counters: an add that was flushed is in every later sum exactly once, until exactly one `sum_then_reset` takes it.

use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use zkcoord::{ErrorCode, StripedCounter};
use zkcoord_world::{self as world, Host, sleep};

use super::Workload;
use super::digits::{MAX_ADDS, amount, is_sum_of, times};
use super::span::{Moment, Span, change, millis, value};
use crate::caller::Caller;
use crate::random::{chance, one_of};

pub struct StripedCounters {
    sign: i64,
    /// The number of counters in use at a time. The second is below the first.
    depth: usize,
    resets: bool,
    adds_per_counter: usize,
    histories: Mutex<Vec<History>>,
}

#[derive(Clone, Default)]
struct History {
    /// The host of each add, and the time from the add until its flush.
    adds: Vec<(Host, Span)>,
    sums: Vec<Sum>,
}

#[derive(Clone)]
struct Sum {
    span: Span,
    resets: bool,
    result: Option<u64>,
}

impl StripedCounters {
    pub fn new() -> StripedCounters {
        let depth = one_of(&[1, 1, 2]);
        StripedCounters {
            sign: one_of(&[1, -1]),
            depth,
            resets: chance(0.5),
            adds_per_counter: one_of(&[5, MAX_ADDS, MAX_ADDS]),
            histories: Mutex::new(vec![History::default(); depth]),
        }
    }

    fn counter(&self, caller: &Caller, number: usize) -> StripedCounter {
        let path = format!("/striped/{}{}", number / self.depth, "/below".repeat(number % self.depth));
        caller.client.striped_counter(path).flush_interval(millis(one_of(&[0, 100, 100, 5000])))
    }

    fn add(&self, caller: &Caller, counter: &StripedCounter, number: usize) {
        let mut histories = self.histories.lock();
        let add = histories[number].adds.len();
        if add == self.adds_per_counter {
            histories.extend(vec![History::default(); self.depth]);
        } else if value(Some(counter.add(self.sign * amount(add) as i64)), &[]).is_some() {
            world::note(format!("add {add} at {number}"));
            histories[number].adds.push((caller.host, Span::begin()));
        }
    }

    async fn flush(&self, caller: &Caller, counter: &StripedCounter, number: usize) {
        let began = Moment::now();
        let outcome = caller.call(format!("flush at {number}"), counter.flush()).await;
        // A close cuts short the search for the outcome of a lost write, as for the other counters.
        let is_closing = caller.is_closing();
        if value(outcome, if is_closing { &[ErrorCode::Indeterminate] } else { &[] }).is_some() {
            for (host, add) in &mut self.histories.lock()[number].adds {
                if *host == caller.host && add.is_open() && add.began < began {
                    add.ended = Moment::now();
                }
            }
        }
    }

    async fn sum(&self, caller: &Caller, counter: &StripedCounter, number: usize, resets: bool) {
        let mut span = Span::begin();
        let index = {
            let sums = &mut self.histories.lock()[number].sums;
            sums.push(Sum { span, resets, result: None });
            sums.len() - 1
        };
        let (what, op) = match resets {
            true => ("sum_then_reset", counter.sum_then_reset()),
            false => ("sum", counter.sum()),
        };
        let outcome = change(caller, &format!("{what} at {number}"), op, || false).await;
        span.end(&outcome);
        let result = value(outcome, if resets { &[ErrorCode::Indeterminate] } else { &[] })
            .map(|sum| sum.wrapping_mul(self.sign) as u64);
        self.histories.lock()[number].sums[index] = Sum { span, resets, result };
    }
}

impl Workload for StripedCounters {
    fn step<'a>(&'a self, caller: &'a Caller) -> BoxFuture<'a, ()> {
        async move {
            let number = self.histories.lock().len() - 1 - fastrand::usize(..self.depth);
            let counter = self.counter(caller, number);
            if chance(0.5) {
                self.add(caller, &counter, number);
            }
            match fastrand::u32(..6) {
                0..3 => self.flush(caller, &counter, number).await,
                3 => sleep(fastrand::u64(..300)).await,
                _ => self.sum(caller, &counter, number, self.resets && chance(0.5)).await,
            }
        }
        .boxed()
    }

    fn finish<'a>(&'a self, caller: &'a Caller) -> BoxFuture<'a, ()> {
        async move {
            let histories = std::mem::take(&mut *self.histories.lock());
            for (number, mut history) in histories.into_iter().enumerate() {
                // The first sum merges the stripes, and the second reads what that left.
                for _ in 0..2 {
                    let began = Moment::now();
                    let sum = caller.expect("sum", self.counter(caller, number).sum()).await;
                    let result = Some(sum.wrapping_mul(self.sign) as u64);
                    history.sums.push(Sum { span: Span::since(began), resets: false, result });
                }
                let problem = history.sums.iter().find_map(|sum| history.problem(sum));
                check!(StripedSumIsExact, problem.is_none(), "counter {number}: {problem:?}");
            }
        }
        .boxed()
    }
}

impl History {
    fn problem(&self, sum: &Sum) -> Option<String> {
        let (result, span) = (sum.result?, sum.span);
        if !is_sum_of(result, self.adds.iter().filter(|(_, add)| add.began < span.ended).count()) {
            return Some(format!(
                "the sum of {span}, {result:#x}, has an add twice, or one that nobody made"
            ));
        }
        self.adds.iter().enumerate().find_map(|(add, (_, flush))| {
            let has_add = |other: &Sum| other.result.is_some_and(|result| times(result, add) == 1);
            let mut others = self.sums.iter().filter(|other| other.span != span);
            if has_add(sum) {
                let took = |other: &&Sum| {
                    other.resets && has_add(other) && (sum.resets || other.span.ended < span.began)
                };
                return others
                    .find(took)
                    .map(|reset| format!("add {add} is in {span}, but {} took it", reset.span));
            }
            let was_written = flush.ended < span.began
                || others.clone().any(|other| has_add(other) && other.span.ended < span.began);
            let may_be_taken = others.any(|other| {
                other.resets && other.span.began < span.ended && (has_add(other) || other.span.is_open())
            });
            (was_written && !may_be_taken)
                .then(|| format!("add {add} of {flush} is not in the sum of {span}"))
        })
    }
}
