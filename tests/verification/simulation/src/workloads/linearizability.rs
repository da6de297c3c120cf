//! Searches for an order of a counter's calls that explains their results (Wing and Gong's algorithm, with Lowe's memory of states).

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use super::span::Span;

/// The most calls in a history: the bits of a set.
pub const MAX_CALLS: usize = 128;

/// The number of states after which the search gives up, which fails the run.
const MAX_STATES: usize = 20_000_000;

/// The value that stands for bytes that are no counter. No add reaches it.
pub const DAMAGED: i64 = i64::MAX / 3;

#[derive(Clone, Copy, Debug)]
pub enum Action {
    Get,
    Add(i64),
    AddSaturating(i64),
    Set(i64),
    GetAndSet(i64),
    CompareAndSet(i64, i64),
    Damage,
    Repair(i64),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Answer {
    Value(i64),
    Done(bool),
    Overflow,
    BadData,
}

#[derive(Clone, Debug)]
pub struct Call {
    pub what: &'static str,
    pub action: Action,
    pub bounds: RangeInclusive<i64>,
    pub span: Span,
    /// `None` if the call may or may not have been applied.
    pub answer: Option<Answer>,
}

impl Call {
    /// The specification: returns the value after the call, and its answer.
    fn apply(&self, before: i64) -> (i64, Answer) {
        // A value outside the bounds may move towards them.
        let bounds = match before {
            DAMAGED => self.bounds.clone(),
            _ => before.min(*self.bounds.start())..=before.max(*self.bounds.end()),
        };
        let (after, answer) = match self.action {
            Action::Damage => return (DAMAGED, Answer::Done(true)),
            Action::Repair(new) if before == DAMAGED => (Some(new), Some(Answer::Done(true))),
            Action::Repair(_) => return (before, Answer::Done(false)),
            _ if before == DAMAGED => return (before, Answer::BadData),
            Action::Get => return (before, Answer::Value(before)),
            Action::CompareAndSet(expected, _) if expected != before => return (before, Answer::Done(false)),
            Action::Add(n) => (before.checked_add(n), None),
            Action::AddSaturating(n) => {
                (Some(before.saturating_add(n).clamp(*bounds.start(), *bounds.end())), None)
            }
            Action::Set(new) | Action::CompareAndSet(_, new) => (Some(new), Some(Answer::Done(true))),
            Action::GetAndSet(new) => (Some(new), Some(Answer::Value(before))),
        };
        match after.filter(|after| bounds.contains(after)) {
            Some(after) => (after, answer.unwrap_or(Answer::Value(after))),
            None => (before, Answer::Overflow),
        }
    }

    fn only_reads(&self) -> bool {
        matches!(
            (self.action, self.answer),
            (Action::Get, _) | (_, Some(Answer::Done(false) | Answer::Overflow | Answer::BadData))
        )
    }
}

/// Returns the end of the history up to the first call that no order explains, if there is one.
pub fn unexplained(first: i64, calls: &[Call]) -> Option<String> {
    let mut calls: Vec<&Call> = calls.iter().filter(|call| call.span != Span::NONE).collect();
    calls.sort_by_key(|call| call.span.ended);
    let answered = calls.iter().take_while(|call| call.answer.is_some()).count();
    let answered_set = (0..answered).fold(0u128, |set, index| set | 1 << index);
    // For the answered calls that were applied and the value, the sets of unanswered ones that led there.
    let mut seen: BTreeMap<(u128, i64), Vec<u128>> = BTreeMap::new();
    let (mut states, mut furthest) = (vec![(0u128, first)], (0, first));
    for _ in 0..MAX_STATES {
        let Some((applied, value)) = states.pop() else { return Some(describe(&calls, furthest)) };
        let due = applied.trailing_ones() as usize;
        if due >= answered {
            return None;
        }
        let (ways, used) =
            (seen.entry((applied & answered_set, value)).or_default(), applied & !answered_set);
        if ways.iter().any(|way| way & !used == 0) {
            continue;
        }
        ways.push(used);
        furthest = if due > furthest.0 { (due, value) } else { furthest };
        let others = states.len();
        for (index, call) in calls.iter().enumerate().rev() {
            let (after, answer) = call.apply(value);
            let is_possible = applied >> index & 1 == 0 && call.span.began < calls[due].span.ended;
            if is_possible && call.answer.map_or(after != value, |given| given == answer) {
                if call.only_reads() {
                    // A read that fits now is never better left for later.
                    states.truncate(others);
                    states.push((applied | 1 << index, after));
                    break;
                }
                states.push((applied | 1 << index, after));
            }
        }
    }
    Some(format!("the search gave up after {MAX_STATES} states; so far {}", describe(&calls, furthest)))
}

fn describe(calls: &[&Call], (stuck, value): (usize, i64)) -> String {
    let line =
        |Call { what, action, span, answer, .. }: &Call| format!("\n  {span} {what} {action:?}: {answer:?}");
    let before =
        calls[stuck.saturating_sub(8)..].iter().filter(|call| call.span.began < calls[stuck].span.ended);
    let history: String = before.map(|call| line(call)).collect();
    format!("no order leads from {value} to{}\nin{history}", line(calls[stuck]))
}
