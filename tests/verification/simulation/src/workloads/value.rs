//! Values: all calls are linearizable, and an error says whether a change was applied.
//!
//! The bytes are a number, and a missing node counts as 0, so the specification is that of a counter. Each set writes a number of its own.
//! All that expect the same version write the same number, which tempts a client to take another's write for its own.

use std::fmt::Debug;
use std::sync::atomic::{AtomicI64, Ordering};

use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use zkcoord::{ErrorCode, Op, Stored, Value};

use super::Workload;
use super::linearizability::{Action, Answer, Call, MAX_CALLS, unexplained};
use super::span::{Moment, Span, change, value};
use super::watches::{check_current, current_period};
use crate::caller::{Caller, Patience};
use crate::random::{chance, one_of, up_to};
use crate::stored::Period;

/// The number of changes without an answer from which on a value gets no more calls.
const MAX_OPEN: usize = 8;

pub struct Values {
    /// Versions begin again after a delete, so a compare-and-set then only expects a missing node.
    deletes: bool,
    calls_per_value: usize,
    last_set: AtomicI64,
    histories: Mutex<Vec<Vec<Call>>>,
}

impl Values {
    pub fn new() -> Values {
        Values {
            deletes: chance(0.4),
            calls_per_value: one_of(&[6, 20, 80]),
            last_set: AtomicI64::new(0),
            histories: Mutex::new(vec![Vec::new()]),
        }
    }

    /// Returns the number of the value in use.
    fn choose(&self) -> usize {
        let mut histories = self.histories.lock();
        let calls = &histories[histories.len() - 1];
        if calls.len() >= self.calls_per_value
            || calls.iter().filter(|it| it.span.is_open()).count() >= MAX_OPEN
        {
            histories.push(Vec::new());
        }
        histories.len() - 1
    }

    fn handle<'a>(&'a self, caller: &'a Caller, number: usize) -> Handle<'a> {
        Handle { workload: self, caller, number, value: caller.client.value(path(number)) }
    }
}

impl Workload for Values {
    fn step<'a>(&'a self, caller: &'a Caller) -> BoxFuture<'a, ()> {
        async move { self.handle(caller, self.choose()).any_call().await }.boxed()
    }

    fn finish<'a>(&'a self, caller: &'a Caller) -> BoxFuture<'a, ()> {
        async move {
            let count = self.histories.lock().len();
            for number in 0..count {
                let (handle, began) = (self.handle(caller, number), Moment::now());
                let stored = caller.expect("get", handle.value.get()).await;
                let mut calls = std::mem::take(&mut self.histories.lock()[number]);
                calls.push(reading("last get", began, &stored));
                let problem = unexplained(0, &calls);
                check!(
                    ValueIsLinearizable,
                    problem.is_none(),
                    "value {number}: {}",
                    problem.unwrap_or_default()
                );
            }
        }
        .boxed()
    }
}

struct Handle<'a> {
    workload: &'a Values,
    caller: &'a Caller,
    number: usize,
    value: Value,
}

impl Handle<'_> {
    async fn any_call(&self) {
        match fastrand::u32(..12) {
            0 | 1 => drop(self.read("get", Moment::now(), self.value.get()).await),
            2 => drop(self.read("get_stale", Moment::FIRST, self.value.get_stale()).await),
            3 => self.watch().await,
            4..7 => {
                let new = self.workload.last_set.fetch_add(1, Ordering::Relaxed) + 1;
                let op = self.value.set(new.to_string());
                self.change("set", Action::Set(new), op, |()| (Action::Set(new), Answer::Done(true))).await;
            }
            7 | 8 if self.workload.deletes => {
                let of = |deleted| match deleted {
                    true => (Action::Set(0), Answer::Done(true)),
                    false => (Action::Get, Answer::Value(0)),
                };
                self.change("delete", Action::Set(0), self.value.delete(None), of).await;
            }
            _ => self.compare_and_set().await,
        }
    }

    async fn watch(&self) {
        let (began, watch, mut seen) = (Moment::now(), self.value.watch(), None);
        for _ in 0..2 {
            let next = self.caller.call_with("watch", watch.next(), Patience::Timeout(up_to(5000))).await;
            if let Some(stored) = value(next, &[]) {
                self.record(reading("watch", began, &stored));
                seen = Some(stored.map(|stored| stored.data).unwrap_or_default());
            } else if let Some(period) = current_period(self.caller, began.time) {
                check_current(period, &path(self.number), seen.clone(), <[u8]>::to_vec);
            }
        }
    }

    async fn compare_and_set(&self) {
        let read = match self.workload.deletes {
            true => Some(None),
            false => self.read("get", Moment::now(), self.value.get()).await,
        };
        let Some(before) = read else { return };
        let version = before.as_ref().map(|before| before.version);
        let new = -2 - i64::from(version.unwrap_or(-1));
        let action = Action::CompareAndSet(number_in(&before), new);
        let op = self.value.compare_and_set(version, new.to_string());
        self.change("compare_and_set", action, op, |done| (action, Answer::Done(done))).await;
    }

    async fn read(
        &self,
        what: &'static str,
        began: Moment,
        op: Op<Option<Stored>>,
    ) -> Option<Option<Stored>> {
        let stored = value(self.caller.call(format!("{what} at {}", self.number), op).await, &[])?;
        self.record(reading(what, began, &stored));
        Some(stored)
    }

    /// Makes a change. `of` says what its result shows of it.
    async fn change<T: Debug + Send + 'static>(
        &self,
        what: &'static str,
        action: Action,
        op: Op<T>,
        of: impl FnOnce(T) -> (Action, Answer),
    ) {
        let mut span = Span::begin();
        let Some(index) = self.record(call(what, action, span, None)) else { return };
        // Step 6 of values/write.rs: a lost write is resolved if the node stays, and holds nothing new but the bytes of a set.
        let is_cause = || {
            let nodes = Period::since(self.caller, span.began.time).nodes(&path(self.number));
            let is_own =
                |data: &Vec<u8>| matches!(action, Action::Set(new) if data == new.to_string().as_bytes());
            what == "delete"
                || !nodes.iter().any(|node| node.is_lasting && node.contents[1..].iter().all(is_own))
        };
        let outcome =
            change(self.caller, &format!("{what} {action:?} at {}", self.number), op, is_cause).await;
        span.end(&outcome);
        let shown = value(outcome, &[ErrorCode::Indeterminate]).map(of);
        let (action, answer) = shown.map_or((action, None), |(action, answer)| (action, Some(answer)));
        self.workload.histories.lock()[self.number][index] = call(what, action, span, answer);
    }

    /// Returns the index of the call, or `None` if the history is full.
    fn record(&self, call: Call) -> Option<usize> {
        let calls = &mut self.workload.histories.lock()[self.number];
        (calls.len() + 1 < MAX_CALLS).then(|| {
            calls.push(call);
            calls.len() - 1
        })
    }
}

fn path(number: usize) -> String {
    format!("/values/{number}/value")
}

fn call(what: &'static str, action: Action, span: Span, answer: Option<Answer>) -> Call {
    Call { what, action, bounds: i64::MIN..=i64::MAX, span, answer }
}

fn reading(what: &'static str, began: Moment, stored: &Option<Stored>) -> Call {
    call(what, Action::Get, Span::since(began), Some(Answer::Value(number_in(stored))))
}

/// Returns a number that no call writes if the bytes are none.
fn number_in(stored: &Option<Stored>) -> i64 {
    stored.as_ref().map_or(0, |stored| String::from_utf8_lossy(&stored.data).parse().unwrap_or(i64::MIN))
}
