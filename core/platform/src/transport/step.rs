//! Passes a request for a ping into one poll of a connection, and reports what the connection has done in it.
//!
//! zookeeper-client owns the connection, so the core can reach it only through the thread that polls it.

use std::cell::Cell;

thread_local! {
    static CURRENT: Cell<Step> = const { Cell::new(Step::IDLE) };
}

#[derive(Clone, Copy)]
pub(crate) struct Step {
    pub(crate) is_ping_due: bool,
    pub(crate) has_pinged: bool,
    pub(crate) has_sent: bool,
    pub(crate) has_received: bool,
    pub(crate) answered_pings: usize,
}

impl Step {
    const IDLE: Step = Step {
        is_ping_due: false,
        has_pinged: false,
        has_sent: false,
        has_received: false,
        answered_pings: 0,
    };

    pub(crate) fn run<T>(is_ping_due: bool, poll: impl FnOnce() -> T) -> (T, Step) {
        CURRENT.set(Step { is_ping_due, ..Step::IDLE });
        (poll(), CURRENT.replace(Step::IDLE))
    }

    pub(crate) fn is_ping_due() -> bool {
        CURRENT.get().is_ping_due
    }

    pub(crate) fn note(change: impl FnOnce(&mut Step)) {
        let mut step = CURRENT.get();
        change(&mut step);
        CURRENT.set(step);
    }
}
