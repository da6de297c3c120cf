//! Counters: all calls of all handles are linearizable, and an error says whether a change was applied.
//!
//! The hosts move on to a new counter, with a second one below it, when the history of one would be too long to check.

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::ops::RangeInclusive;

use futures_util::FutureExt;
use futures_util::future::{BoxFuture, join_all};
use parking_lot::Mutex;
use zkcoord::{Counter, CounterFormat, ErrorCode, Op, Result};
use zkcoord_world::{Host, sleep};

use super::Workload;
use super::counter_queues::{count_requests, meddle};
use super::linearizability::{Action, Answer, Call, DAMAGED, MAX_CALLS, unexplained};
use super::span::{Moment, Span, change, has_raced_to_create, value};
use super::watches::{check_current, current_period};
use crate::caller::{Caller, Patience};
use crate::random::{chance, one_of, up_to};
use crate::stored::Period;

pub const DIRECTORY: &str = "/counters";

/// The number of changes without an answer from which on a counter gets no more calls.
const MAX_OPEN: usize = 8;

pub struct Counters {
    format: CounterFormat,
    default: i64,
    /// The number of counters in a chain. The second is below the first.
    depth: usize,
    /// The number of chains in use at a time.
    width: usize,
    deletes: bool,
    /// Another program writes foreign bytes, which the hosts repair.
    is_damaged: bool,
    /// Some handles have `exactly_once(false)`.
    without_records: bool,
    /// The share of reads and deletions that are replaced by other changes, so that the hosts crowd the counter.
    crowding: f64,
    /// The largest amount of an add. With 1, the changes of a batch often cancel out.
    max_amount: i64,
    /// The share of steps in which another program meddles with the queue.
    meddling: f64,
    /// That program also deletes records.
    loses_records: bool,
    calls_per_counter: usize,
    histories: Mutex<Vec<Vec<Call>>>,
    /// The beginning of the latest add of each host to each counter that succeeded, so that the host had its record then.
    recorded: Mutex<BTreeMap<(Host, usize), Moment>>,
    /// The changes with `exactly_once(false)`: their counters, and their places in the histories.
    unrecorded: Mutex<Vec<(usize, usize)>>,
}

impl Counters {
    pub fn new() -> Counters {
        let format = one_of(&[CounterFormat::I64, CounterFormat::I32, CounterFormat::Text]);
        let depth = one_of(&[1, 2]);
        Counters {
            format,
            default: one_of(&[0, 0, 10, range(format).end() - 20, range(format).start() + 20]),
            depth,
            width: 1,
            deletes: chance(0.5),
            is_damaged: false,
            recorded: Mutex::default(),
            unrecorded: Mutex::default(),
            without_records: chance(0.25),
            crowding: 0.0,
            max_amount: 9,
            meddling: 0.0,
            loses_records: false,
            calls_per_counter: one_of(&[4, 20, 100]),
            histories: Mutex::new(vec![Vec::new(); depth]),
        }
    }

    pub fn damaged() -> Counters {
        Counters { is_damaged: true, deletes: false, depth: 1, ..Counters::new() }
    }

    /// Returns counters for the plans of `counter_queues.rs`.
    pub fn crowded() -> Counters {
        let counters = if chance(0.1) { Counters::damaged() } else { Counters::new() };
        let meddling = one_of(&[0.0, 0.0, 0.1]);
        Counters {
            depth: 1,
            histories: Mutex::new(vec![Vec::new()]),
            crowding: 0.8,
            // From a copy of the generator, so that the stored seeds keep their other choices.
            max_amount: if fastrand::Rng::with_seed(fastrand::get_seed()).bool() { 1 } else { 9 },
            meddling,
            loses_records: meddling > 0.0 && chance(0.5),
            calls_per_counter: 100,
            ..counters
        }
    }

    /// Returns counters of which several are in use at a time, each for a few calls.
    pub fn short_lived() -> Counters {
        Counters { width: 6, calls_per_counter: one_of(&[1, 4, 20]), ..Counters::new() }
    }

    /// Returns counters side by side, so many that a host often has no record at the one that it changes.
    pub fn per_user() -> Counters {
        let width = one_of(&[10, 50, 200]);
        let histories = Mutex::new(vec![Vec::new(); width]);
        Counters { width, depth: 1, histories, calls_per_counter: one_of(&[10, 40]), ..Counters::new() }
    }

    fn decode(&self, data: &[u8]) -> i64 {
        let value = match self.format {
            _ if data.is_empty() => Some(self.default),
            CounterFormat::I64 => data.try_into().ok().map(i64::from_be_bytes),
            CounterFormat::I32 => data.try_into().ok().map(|bytes| i32::from_be_bytes(bytes).into()),
            _ => String::from_utf8_lossy(data).parse().ok(),
        };
        value.unwrap_or(DAMAGED)
    }

    fn path(&self, number: usize) -> String {
        format!("{DIRECTORY}/{}{}", number / self.depth, "/below".repeat(number % self.depth))
    }

    fn counter(&self, caller: &Caller, number: usize) -> Counter {
        caller.client.counter(self.path(number)).format(self.format).default(self.default)
    }

    /// Returns whether the counter was deleted during a change without a record, which may then overwrite a new node (docs/counters.md).
    fn was_deleted_under_a_write(&self, number: usize, calls: &[Call]) -> bool {
        let overlap =
            |a: Span, b: Span| a != Span::NONE && b != Span::NONE && a.began < b.ended && b.began < a.ended;
        self.unrecorded.lock().iter().filter(|(counter, _)| *counter == number).any(|(_, index)| {
            calls.iter().any(|call| call.what == "delete" && overlap(call.span, calls[*index].span))
        })
    }

    /// Checks that no counter is left that a deletion has only emptied, unless something may have disturbed its last client.
    fn check_removal(&self, caller: &Caller, number: usize) {
        let (plan, path) = (&caller.plan, self.path(number));
        let is_disturbed = !plan.faults.is_empty() || plan.lifetime.is_some() || plan.has_sweeps;
        if self.deletes && self.depth == 1 && self.meddling == 0.0 && !is_disturbed {
            let nodes = Period::begin(caller).nodes(&path);
            check!(DeletedCounterIsRemoved, !nodes.iter().any(|node| node.has_held("")), "{path} is empty");
        }
    }

    fn choose(&self) -> usize {
        let mut histories = self.histories.lock();
        let number = histories.len() - 1 - fastrand::usize(..histories.len().min(self.depth * self.width));
        let open = histories[number].iter().filter(|call| call.span.is_open()).count();
        if histories[number].len() >= self.calls_per_counter || open >= MAX_OPEN {
            histories.extend(vec![Vec::new(); self.depth]);
        }
        number
    }
}

impl Workload for Counters {
    fn step<'a>(&'a self, caller: &'a Caller) -> BoxFuture<'a, ()> {
        async move {
            let number = self.choose();
            if self.meddling > 0.0 && chance(self.meddling) {
                return meddle(caller, &self.path(number), self.loses_records).await;
            }
            let caller = &Caller { loses_records: self.loses_records, ..caller.clone() };
            let exactly_once = !(self.without_records && chance(0.5 - self.crowding / 2.0));
            let mut counter = self.counter(caller, number).exactly_once(exactly_once);
            let mut bounds = range(self.format);
            if chance(0.25) {
                bounds = self.default - fastrand::i64(0..15)..=self.default + fastrand::i64(0..15);
                counter = counter.min(*bounds.start()).max(*bounds.end());
            }
            let handle = Handle { workload: self, caller, number, counter, bounds, exactly_once };
            for _ in 0..one_of(&[1, 1, 3]) {
                join_all((0..one_of(&[1, 1, 1, 3])).map(|_| handle.any_call())).await;
            }
        }
        .boxed()
    }

    fn finish<'a>(&'a self, caller: &'a Caller) -> BoxFuture<'a, ()> {
        async move {
            // Time for the servers to delete containers, of which none may hold a value.
            sleep(150_000).await;
            let histories = std::mem::take(&mut *self.histories.lock());
            for (number, mut calls) in histories.into_iter().enumerate() {
                let (counter, began) = (self.counter(caller, number), Moment::now());
                let answer =
                    reading(caller.call_with("get", counter.get(), Patience::Unlimited).await, |value| value)
                        .map(answer_to);
                let (span, bounds) = (Span::since(began), range(self.format));
                calls.push(Call { what: "last get", action: Action::Get, bounds, span, answer });
                count_requests(caller, &self.path(number));
                self.check_removal(caller, number);
                if self.was_deleted_under_a_write(number, &calls) {
                    continue;
                }
                let problem = unexplained(self.default, &calls);
                check!(
                    CounterIsLinearizable,
                    problem.is_none(),
                    "{}: {}",
                    self.path(number),
                    problem.unwrap_or_default()
                );
            }
        }
        .boxed()
    }
}

struct Handle<'a> {
    workload: &'a Counters,
    caller: &'a Caller,
    number: usize,
    counter: Counter,
    bounds: RangeInclusive<i64>,
    exactly_once: bool,
}

impl Handle<'_> {
    async fn any_call(&self) {
        let (counter, default) = (&self.counter, self.workload.default);
        let most = self.workload.max_amount;
        let (n, new) = (fastrand::i64(-most..=most), default + fastrand::i64(-20..=20));
        let latest =
            self.workload.histories.lock()[self.number].iter().rev().find_map(|call| match call.answer {
                Some(Answer::Value(value)) => Some(value),
                _ => None,
            });
        let done = |()| Answer::Done(true);
        let crowding = self.workload.crowding;
        match fastrand::u32(if crowding > 0.0 && chance(crowding) { 5..16 } else { 0..16 }) {
            0 | 1 => self.read("get", Moment::now(), counter.get(), |value| value).await,
            2 => self.read("versioned", Moment::now(), counter.versioned(), |read| read.value).await,
            3 => self.read("get_stale", Moment::FIRST, counter.get_stale(), |value| value).await,
            4 => self.watch().await,
            5 => self.change("set", Action::Set(new), counter.set(new), done).await,
            6 => self.change("swap", Action::GetAndSet(new), counter.get_and_set(new), Answer::Value).await,
            7 | 8 => {
                let expected = latest.unwrap_or(default);
                let op = counter.compare_and_set(expected, new);
                self.change("compare_and_set", Action::CompareAndSet(expected, new), op, Answer::Done).await;
            }
            9 => self.change("add", Action::AddSaturating(n), counter.add_saturating(n), Answer::Value).await,
            10 if n > 0 => {
                let last = |numbers: RangeInclusive<i64>| Answer::Value(numbers.start() + (n - 1));
                self.change("reserve", Action::Add(n), counter.reserve(n), last).await;
            }
            11 if self.workload.is_damaged => {
                let op = self.caller.client.value(self.workload.path(self.number)).set("foreign");
                self.change("damage", Action::Damage, op, done).await;
            }
            12..15 if self.workload.is_damaged => {
                self.change("repair", Action::Repair(new), counter.repair(new), Answer::Done).await
            }
            11 | 12 if self.workload.deletes && (crowding == 0.0 || !chance(crowding)) => {
                self.change("delete", Action::Set(default), counter.delete(), done).await;
            }
            _ => self.change("add", Action::Add(n), counter.add(n), Answer::Value).await,
        }
    }

    async fn watch(&self) {
        let (began, watch, mut seen) = (Moment::now(), self.counter.watch(), None);
        for _ in 0..2 {
            let next = self.caller.call_with("watch", watch.next(), Patience::Timeout(up_to(5000))).await;
            if let Some(value) = reading(next, |value| value) {
                check!(WatchReportsOnlyChanges, seen.replace(value) != Some(value), "{value} twice");
                self.record("watch", Action::Get, Span::since(began), Some(answer_to(value)));
            } else if let Some(period) = current_period(self.caller, began.time) {
                check_current(period, &self.workload.path(self.number), seen, |data| {
                    self.workload.decode(data)
                });
            }
        }
    }

    async fn read<T: Debug + Send + 'static>(
        &self,
        what: &'static str,
        began: Moment,
        op: Op<T>,
        of: impl FnOnce(T) -> i64,
    ) {
        if let Some(read) = reading(self.caller.call(format!("{what} at {}", self.number), op).await, of) {
            self.record(what, Action::Get, Span::since(began), Some(answer_to(read)));
        }
    }

    async fn change<T: Debug + Send + 'static>(
        &self,
        what: &'static str,
        action: Action,
        op: Op<T>,
        of: impl FnOnce(T) -> Answer,
    ) {
        let mut span = Span::begin();
        let Some(index) = self.record(what, action, span, None) else { return };
        let path = self.workload.path(self.number);
        if !self.exactly_once && what != "delete" {
            self.workload.unrecorded.lock().push((self.number, index));
        }
        let key = (self.caller.host, self.number);
        let recorded = self.workload.recorded.lock().get(&key).copied().unwrap_or(Moment::FIRST);
        // A host's first write may rest on a read for an earlier call, which found no node yet.
        let read_age = if recorded == Moment::FIRST { self.caller.plan.session_timeout } else { 0 };
        let read_time = span.began.time.saturating_sub(read_age);
        let is_cause = || {
            let calls = &self.workload.histories.lock()[self.number];
            let took_the_record =
                |call: &Call| call.what == "delete" && call.span != Span::NONE && recorded < call.span.ended;
            !self.exactly_once
                || self.workload.loses_records
                || matches!(action, Action::Damage)
                || has_raced_to_create(Period::since(self.caller, read_time), &path)
                // A deletion matters only to a write whose response was lost.
                || !self.caller.plan.faults.is_empty()
                    && calls.iter().enumerate().any(|(other, call)| other != index && took_the_record(call))
        };
        let outcome =
            change(self.caller, &format!("{what} {action:?} at {}", self.number), op, is_cause).await;
        let answer = match outcome {
            Some(Err(error)) if error.code() == ErrorCode::Overflow => {
                span.ended = Moment::now();
                Some(Answer::Overflow)
            }
            Some(Err(error)) if error.code() == ErrorCode::BadData => {
                span.ended = Moment::now();
                Some(Answer::BadData)
            }
            outcome => {
                span.end(&outcome);
                value(outcome, &[ErrorCode::Indeterminate]).map(of)
            }
        };
        if self.exactly_once && matches!((action, answer), (Action::Add(_), Some(Answer::Value(_)))) {
            self.workload.recorded.lock().insert(key, span.began);
        }
        let call = &mut self.workload.histories.lock()[self.number][index];
        (call.span, call.answer) = (span, answer);
    }

    /// Returns the index of the call, or `None` if the history is full.
    fn record(
        &self,
        what: &'static str,
        action: Action,
        span: Span,
        answer: Option<Answer>,
    ) -> Option<usize> {
        let calls = &mut self.workload.histories.lock()[self.number];
        (calls.len() + 1 < MAX_CALLS).then(|| {
            calls.push(Call { what, action, bounds: self.bounds.clone(), span, answer });
            calls.len() - 1
        })
    }
}

/// Returns the value that a read has found.
fn reading<T>(outcome: Option<Result<T>>, of: impl FnOnce(T) -> i64) -> Option<i64> {
    match outcome {
        Some(Err(error)) if error.code() == ErrorCode::BadData => Some(DAMAGED),
        outcome => value(outcome, &[]).map(of),
    }
}

fn answer_to(value: i64) -> Answer {
    if value == DAMAGED { Answer::BadData } else { Answer::Value(value) }
}

fn range(format: CounterFormat) -> RangeInclusive<i64> {
    if format == CounterFormat::I32 { i32::MIN.into()..=i32::MAX.into() } else { i64::MIN..=i64::MAX }
}
