//! Runs a model in many orders of its threads.
//!
//! shuttle knows no time. So its main task runs only when no other can, and then moves the clock to the next timer. Without one, the
//! model hangs.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use shuttle::rand::{Rng, thread_rng};
use shuttle::scheduler::{PctScheduler, RandomScheduler, Schedule, Scheduler, Task, TaskId};
use shuttle::{Config, FailurePersistence, Runner};

use crate::{clock, thread};

/// The virtual time after which a model counts as hanging.
const LONGEST_RUN: Duration = Duration::from_secs(20);

static RUNS: AtomicU64 = AtomicU64::new(0);

/// Also set by the panics that the core catches.
static HAS_PANICKED: AtomicBool = AtomicBool::new(false);

/// Lets other threads run here.
pub fn switch() {
    if !std::thread::panicking() {
        shuttle::thread::sleep(Duration::ZERO);
    }
}

/// Returns one of the items, as the schedule decides.
pub fn any_of<T: Copy>(items: &[T]) -> T {
    items[thread_rng().gen_range(0..items.len())]
}

/// Returns the number of runs that were begun in this process.
pub fn run_number() -> u64 {
    RUNS.load(Ordering::Relaxed)
}

/// Runs `model` in `runs` orders, and returns whether all passed. Half of them switch threads at random. The others switch seldom, so that
/// one thread falls far behind (probabilistic concurrency testing).
pub fn explore(model: fn(), seed: u64, runs: usize) -> bool {
    static HOOK: std::sync::Once = std::sync::Once::new();
    HOOK.call_once(|| {
        let report = std::panic::take_hook();
        std::panic::set_hook(Box::new(move |panic| {
            HAS_PANICKED.store(true, Ordering::Relaxed);
            report(panic);
        }));
    });
    HAS_PANICKED.store(false, Ordering::Relaxed);
    let both = move || {
        run_all(model, RandomScheduler::new_from_seed(seed, runs / 2));
        run_all(model, PctScheduler::new_from_seed(seed, 4, runs / 2));
    };
    std::thread::spawn(both).join().is_ok()
}

fn run_all(model: fn(), scheduler: impl Scheduler + 'static) {
    let mut config = Config::new();
    (config.stack_size, config.failure_persistence) = (1 << 20, FailurePersistence::None);
    Runner::new(MainTaskLast(scheduler), config).run(move || run(model));
}

fn run(model: fn()) {
    RUNS.fetch_add(1, Ordering::Relaxed);
    clock::reset();
    let model = thread::spawn(model);
    switch();
    while !model.is_finished() {
        let next = clock::next_timer().filter(|next| *next < clock::START + LONGEST_RUN);
        clock::advance_to(next.expect("the model hangs"));
        switch();
    }
    assert!(!HAS_PANICKED.load(Ordering::Relaxed), "the core has caught a panic");
}

struct MainTaskLast<S>(S);

impl<S: Scheduler> Scheduler for MainTaskLast<S> {
    fn new_execution(&mut self) -> Option<Schedule> {
        self.0.new_execution()
    }

    fn next_task(&mut self, runnable: &[&Task], current: Option<TaskId>, yields: bool) -> Option<TaskId> {
        let is_other = |task: &&Task| task.id() != TaskId::from(0) && task.runnable();
        let others: Vec<_> = runnable.iter().copied().filter(is_other).collect();
        if others.is_empty() { Some(TaskId::from(0)) } else { self.0.next_task(&others, current, yields) }
    }

    fn next_u64(&mut self) -> u64 {
        self.0.next_u64()
    }
}
