//! A runtime that behaves like tokio's `current_thread`: tasks run only while a thread is in `block_on`, and on one such thread at a time.
//! The others wait for their own futures, and for their turn. Tasks that are ready run in any order.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::pin::{Pin, pin};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard};
use std::task::{Context, Poll, Wake, Waker};

use stand_in_std::schedule::{any_of, switch};
use stand_in_std::thread::Parker;
pub use tokio::runtime::Handle;

use crate::task::JoinHandle;

type Task = Pin<Box<dyn Future<Output = ()> + Send>>;

stand_in_std::shuttle::thread_local!(static CURRENT: RefCell<Option<Runtime>> = RefCell::new(None));

#[derive(Clone, Default)]
pub struct Runtime(Arc<Mutex<State>>);

#[derive(Default)]
struct State {
    /// `None` for those that run or have ended.
    tasks: Vec<Option<Task>>,
    ready: BTreeSet<usize>,
    has_runner: bool,
    blocked: Vec<Arc<Parker>>,
}

impl Runtime {
    pub(crate) fn current() -> Runtime {
        CURRENT.with(|current| current.borrow().clone()).expect("a thread in a runtime")
    }

    pub fn spawn<F: Future<Output: Send> + Send + 'static>(&self, future: F) -> JoinHandle<F::Output> {
        let (task, handle) = JoinHandle::of(future);
        switch();
        self.change(|state| {
            state.ready.insert(state.tasks.len());
            state.tasks.push(Some(Box::pin(task)));
        });
        switch();
        handle
    }

    pub fn block_on<F: Future>(&self, future: F) -> F::Output {
        assert!(CURRENT.with(|current| current.replace(Some(self.clone()))).is_none(), "a nested block_on");
        let own = Arc::new(OwnWaker { is_woken: AtomicBool::new(true), parker: Arc::default() });
        let (mut future, waker, mut is_runner) = (pin!(future), Waker::from(own.clone()), false);
        let output = loop {
            switch();
            is_runner = is_runner || !std::mem::replace(&mut self.state().has_runner, true);
            if own.is_woken.swap(false, Ordering::Relaxed) {
                match future.as_mut().poll(&mut Context::from_waker(&waker)) {
                    Poll::Ready(output) => break output,
                    Poll::Pending => continue,
                }
            }
            if !(is_runner && self.run_a_task()) {
                self.state().blocked.push(own.parker.clone());
                own.parker.park(None);
            }
        };
        switch();
        self.change(|state| state.has_runner &= !is_runner);
        CURRENT.with(RefCell::take);
        output
    }

    pub fn shutdown_background(self) {}

    /// Returns whether a task was ready.
    fn run_a_task(&self) -> bool {
        let ready = Vec::from_iter(self.state().ready.iter().copied());
        if ready.is_empty() {
            return false;
        }
        let number = any_of(&ready);
        self.state().ready.remove(&number);
        let (task, waker) =
            (self.state().tasks[number].take(), Waker::from(Arc::new(TaskWaker(self.clone(), number))));
        if let Some(mut task) = task
            && task.as_mut().poll(&mut Context::from_waker(&waker)).is_pending()
        {
            self.state().tasks[number] = Some(task);
        }
        true
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap()
    }

    /// Changes the state, and has the threads in `block_on` look at it again.
    fn change(&self, change: impl FnOnce(&mut State)) {
        let mut state = self.state();
        change(&mut state);
        state.blocked.drain(..).for_each(Wake::wake);
    }
}

struct TaskWaker(Runtime, usize);

impl Wake for TaskWaker {
    fn wake(self: Arc<Self>) {
        self.0.change(|state| state.ready.extend([self.1]));
    }
}

/// Wakes the future of a `block_on`.
struct OwnWaker {
    is_woken: AtomicBool,
    parker: Arc<Parker>,
}

impl Wake for OwnWaker {
    fn wake(self: Arc<Self>) {
        self.is_woken.store(true, Ordering::Relaxed);
        self.parker.clone().wake();
    }
}

pub struct Builder;

impl Builder {
    pub fn new_current_thread() -> Builder {
        Builder
    }

    pub fn enable_all(&mut self) -> &mut Builder {
        self
    }

    pub fn enable_time(&mut self) -> &mut Builder {
        self
    }

    pub fn thread_name(&mut self, _: &str) -> &mut Builder {
        self
    }

    pub fn on_thread_start(&mut self, _: fn()) -> &mut Builder {
        self
    }

    pub fn build(&mut self) -> std::io::Result<Runtime> {
        Ok(Runtime::default())
    }
}
