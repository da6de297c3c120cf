//! Threads that borrow the runtime (`runtime/lending.rs`).

use std::schedule::{any_of, switch};
use std::time::Duration;
use std::{clock, thread};

use super::millis;
use crate::op::Op;
use crate::runtime::Runtime;
use crate::util::time::Instant;

/// The longest time for which no thread may run the tasks.
const GAP: Duration = millis(2);

/// Waits for a task that takes `time`, and returns how much longer that took.
fn call(time: Duration) -> Duration {
    let started = Instant::now();
    let sleep = move |_| async move {
        tokio::time::sleep(time).await;
        Ok(())
    };
    Op::new(&Runtime::get().unwrap(), sleep).wait().unwrap();
    started.elapsed() - time
}

/// Has two threads make calls in a row that end at a look of the runtime's own thread, or with the loan. Returns the longest delay.
fn calls_in_a_row() -> Duration {
    let caller = || [0, 1, 2].map(|_| call(millis(any_of(&[0, 0, 1, 2, 3, 3, 4, 20, 21]))));
    let callers = [thread::spawn(caller), thread::spawn(caller)];
    callers.into_iter().flat_map(thread::JoinHandle::join).max().unwrap()
}

/// Returns the delay of a call by a thread that borrows nothing.
fn first_call() -> Duration {
    thread::spawn(|| call(Duration::ZERO)).join()
}

pub(super) fn no_task_waits_long_for_a_thread_to_run_it() {
    // The start of a task may fall into a gap, and so may its timer.
    assert!(calls_in_a_row() <= 2 * GAP);
    assert!(first_call() <= GAP);
}

pub(super) fn the_runtime_comes_back_although_threads_stall() {
    thread::spawn(|| {
        for _ in 0..30 {
            (0..any_of(&[1, 10, 40])).for_each(|_| switch());
            clock::advance_to(clock::now() + millis(any_of(&[0, 1, 1, 3])));
            thread::sleep(millis(any_of(&[0, 0, 1])));
        }
    });
    calls_in_a_row();
    first_call();
}
