//! Runs callbacks that must not wait for other callbacks: those that report the loss of a lock.
//!
//! Each runs at once on an idle thread, or else on a new one, so that a blocked callback, log sink or state listener cannot delay
//! the report. Threads exit after being idle for a while. Their number is limited, because ten thousand locks may be lost at
//! once; beyond the limit, callbacks wait for a free thread.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use arc_swap::ArcSwapOption;

use super::callback::{Callback, call, dispatch, forbid_waiting};
use super::monitor::Monitor;
use super::{Process, threads};
use crate::util::time::Instant;

const MAX_THREADS: usize = 32;

/// The time after which an idle thread ends.
const IDLE_LIMIT: Duration = Duration::from_secs(5);

struct Pool {
    /// The process that created the pool. A child of fork() creates its own.
    process: Process,
    state: Monitor<State>,
}

#[derive(Default)]
struct State {
    waiting: VecDeque<Callback>,
    threads: usize,
    /// The number of threads that are waiting for a callback. A thread that has been woken still counts until it takes its callback.
    idle: usize,
}

/// The process's thread pool. It is not behind a mutex, because a child of fork() could inherit the mutex in the locked state.
static POOL: ArcSwapOption<Pool> = ArcSwapOption::const_empty();

/// Runs `callback` at once, also while other callbacks run. A panic in it is logged and goes no further.
pub(crate) fn dispatch_at_once(callback: impl FnOnce() + Send + 'static) {
    run_on(&pool(), Box::new(callback));
}

fn run_on(pool: &Arc<Pool>, callback: Callback) {
    let mut state = pool.state.lock();
    state.waiting.push_back(callback);
    if state.idle >= state.waiting.len() || state.threads >= MAX_THREADS {
        pool.state.notify_one();
        return;
    }
    state.threads += 1;
    drop(state);
    let worker = pool.clone();
    let thread = threads::spawn("zkcoord-loss", move || work(&worker));
    if thread.is_err() {
        let mut state = pool.state.lock();
        state.threads -= 1;
        // If the pool has no thread at all, fall back to the callback thread. Otherwise an existing thread takes the callback.
        let stranded = if state.threads == 0 { std::mem::take(&mut state.waiting) } else { VecDeque::new() };
        drop(state);
        stranded.into_iter().for_each(dispatch);
    }
}

fn work(pool: &Pool) {
    forbid_waiting();
    let mut state = pool.state.lock();
    loop {
        if let Some(callback) = state.waiting.pop_front() {
            drop(state);
            call(callback);
            state = pool.state.lock();
            continue;
        }
        state.idle += 1;
        state =
            pool.state.wait_while(state, Some(Instant::now() + IDLE_LIMIT), |state| state.waiting.is_empty());
        state.idle -= 1;
        if state.waiting.is_empty() {
            state.threads -= 1;
            return;
        }
    }
}

/// Returns the pool of the current process.
fn pool() -> Arc<Pool> {
    let current = POOL.load();
    if let Some(pool) = current.as_ref().filter(|pool| pool.process.is_current()) {
        return pool.clone();
    }
    let made = Arc::new(Pool { process: Process::current(), state: Monitor::default() });
    let before = POOL.compare_and_swap(&current, Some(made.clone()));
    match before.as_ref().filter(|winner| winner.process.is_current()) {
        Some(winner) => winner.clone(),
        None => {
            // Leak the previous pool, which belongs to the parent process and must not be dropped in a child of fork().
            std::mem::forget(before.as_ref().cloned());
            made
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc::channel;

    use super::*;
    use crate::runtime::callback::check_may_wait;

    #[test]
    fn slow_callbacks_do_not_delay_others_and_none_is_forgotten() {
        let (sender, receiver) = channel();
        let started = Instant::now();
        let (hold, held) = channel::<()>();
        dispatch(move || assert!(held.recv().is_err()));
        for number in 0..20 {
            let sender = sender.clone();
            dispatch_at_once(move || {
                assert!(check_may_wait().is_err());
                sender.send(number).unwrap();
                std::thread::sleep(Duration::from_secs(2));
            });
        }
        dispatch_at_once(|| panic!("this panic is part of the test"));
        let mut seen: Vec<_> = receiver.iter().take(20).collect();
        seen.sort_unstable();
        assert_eq!(seen, (0..20).collect::<Vec<_>>());
        assert!(started.elapsed() < Duration::from_secs(2), "{:?}", started.elapsed());
        // Dispatch far more callbacks than the pool has threads.
        (0..2000).for_each(|number| {
            let sender = sender.clone();
            dispatch_at_once(move || sender.send(number).unwrap());
        });
        assert_eq!(receiver.iter().take(2000).sum::<i32>(), 1999 * 1000);
        drop(hold);
    }
}
