//! Passes a request for a ping or a close into one poll of a connection, and reports what the connection has done in it.
//!
//! zookeeper-client owns the connection, so the core can reach it only through the thread that polls it.

use std::cell::Cell;

thread_local! {
    static CURRENT: Cell<Step> = const { Cell::new(Step::IDLE) };
}

/// One poll of a connection.
#[derive(Clone, Copy, Debug)]
pub struct Step {
    pub(crate) is_ping_due: bool,
    pub(crate) is_close_due: bool,
    /// Whether it has sent a ping.
    pub has_pinged: bool,
    /// Whether it has sent anything.
    pub has_sent: bool,
    /// Whether it has received anything.
    pub has_received: bool,
    /// The number of its pings that were answered.
    pub answered_pings: usize,
    /// Whether the server has confirmed the close, and all earlier responses have been read.
    pub is_closed: bool,
}

impl Step {
    const IDLE: Step = Step {
        is_ping_due: false,
        is_close_due: false,
        is_closed: false,
        has_pinged: false,
        has_sent: false,
        has_received: false,
        answered_pings: 0,
    };

    /// Runs one `poll` of a connection, which sends a ping or the request to close its session if that is due and possible.
    pub fn run<T>(is_ping_due: bool, is_close_due: bool, poll: impl FnOnce() -> T) -> (T, Step) {
        CURRENT.set(Step { is_ping_due, is_close_due, ..Step::IDLE });
        (poll(), CURRENT.replace(Step::IDLE))
    }

    pub(crate) fn current() -> Step {
        CURRENT.get()
    }

    pub(crate) fn note(change: impl FnOnce(&mut Step)) {
        let mut step = CURRENT.get();
        change(&mut step);
        CURRENT.set(step);
    }
}
