//! Detects whether a user's function failed because of an outage.
//!
//! The core cannot inspect the function's error: C has none, and in Rust it may be of any type. So while a client runs functions,
//! it remembers the errors that outages caused in its calls, and compares each failure with them.

use std::collections::VecDeque;
use std::sync::{Arc, Weak};

use parking_lot::Mutex;

use crate::error::Error;
use crate::util::time::Instant;

/// How many errors to remember. Enough for the writes of thousands of shards that fail together.
const CAPACITY: usize = 8192;

/// The most recent errors that an outage has caused in a client's calls, newest first.
#[derive(Debug, Default)]
pub(crate) struct OutageErrors(Mutex<VecDeque<Entry>>);

#[derive(Debug)]
struct Entry {
    time: Instant,
    message: String,
    /// Refers to the error's shared message, to detect whether the program still holds the error or a clone of it.
    original: Weak<str>,
}

impl OutageErrors {
    pub(crate) fn add(&self, error: &Error) {
        let (message, mut entries) = (error.shared_message(), self.0.lock());
        entries.truncate(CAPACITY - 1);
        let original = Arc::downgrade(message);
        entries.push_front(Entry { time: Instant::now(), message: message.to_string(), original });
    }

    /// Returns whether `description` contains the message of an error recorded since `start`, either verbatim or in its `Debug`
    /// form.
    pub(crate) fn is_any_quoted(&self, start: Instant, description: &str) -> bool {
        self.any(start, |Entry { message, .. }| {
            description.contains(message) || description.contains(&format!("{message:?}"))
        })
    }

    /// Returns whether the program still holds an error that was recorded since `start`. This is the fallback for a user's
    /// error that cannot be printed, and so cannot be compared by its message.
    pub(crate) fn is_any_alive(&self, start: Instant) -> bool {
        self.any(start, |entry| entry.original.strong_count() > 0)
    }

    fn any(&self, start: Instant, matches: impl Fn(&Entry) -> bool) -> bool {
        self.0.lock().iter().take_while(|entry| entry.time >= start).any(matches)
    }
}
