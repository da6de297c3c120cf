//! The events of a run, and the promise that was broken.

use std::collections::BTreeMap;
use std::fmt::{Display, Write};

use crate::{Host, World, with};

/// The part of a history that is kept.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Detail {
    Nothing,
    /// Calls and faults.
    Calls,
    /// Also every request and response.
    Messages,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Violation {
    /// The promise, in a few words.
    pub kind: &'static str,
    pub text: String,
}

#[derive(Debug)]
pub struct History {
    detail: Detail,
    events: u64,
    /// The lines up to the first violation.
    pub lines: Vec<String>,
    pub violation: Option<Violation>,
    /// The number of events of each kind.
    pub counts: BTreeMap<&'static str, u64>,
}

impl History {
    pub(crate) fn new(detail: Detail) -> History {
        History { detail, events: 0, lines: Vec::new(), violation: None, counts: BTreeMap::new() }
    }

    /// Records a violation if another run of the same seed has another history.
    pub fn compare(&mut self, again: &History) {
        if self.lines != again.lines {
            let first = self.lines.iter().zip(&again.lines).find(|(one, other)| one != other);
            self.violation = Some(Violation { kind: "replay", text: format!("two runs differ: {first:#?}") });
        }
    }
}

/// Adds a line to the history.
pub fn note(text: impl Display) {
    // The text may look at the world.
    if with(|world| world.history.detail >= Detail::Calls) {
        let text = text.to_string();
        with(|world| world.note(Detail::Calls, Host::running(), text));
    }
}

/// Records that a promise is broken. Only the first of a run counts, because others may follow from it.
pub fn violation(kind: &'static str, text: impl Display) {
    let text = text.to_string();
    note(format_args!("VIOLATION {kind}: {text}"));
    with(|world| _ = world.history.violation.get_or_insert(Violation { kind, text }));
}

pub fn has_violation() -> bool {
    with(|world| world.history.violation.is_some())
}

/// Counts an event, so that the summary shows how often a rare path was taken.
pub fn count(event: &'static str) {
    with(|world| world.count(event));
}

/// Returns a number above all that it has returned before. It orders the events of one millisecond.
pub fn order() -> u64 {
    with(|world| {
        world.history.events += 1;
        world.history.events
    })
}

impl World {
    pub(crate) fn note(&mut self, detail: Detail, host: Option<Host>, text: impl Display) {
        if detail <= self.history.detail && self.history.violation.is_none() {
            let now = self.now();
            let mut line = format!("{:5}.{:03} ", now / 1000, now % 1000);
            let _infallible = match host {
                Some(host) => write!(line, "{host}: {text}"),
                None => write!(line, "{text}"),
            };
            self.history.lines.push(line);
        }
    }

    pub(crate) fn count(&mut self, event: &'static str) {
        *self.history.counts.entry(event).or_default() += 1;
    }
}
