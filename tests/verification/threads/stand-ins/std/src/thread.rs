//! Threads. Each is a detached task of shuttle, so that a run can end although the core's threads never do.

use std::cell::Cell;
use std::future::poll_fn;
use std::pin::Pin;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::task::{Poll, Wake, Waker};
use std::time::Duration;

use crate::clock::{self, Timer};
use crate::schedule::switch;

pub use std::thread::{Result, current};

/// Blocks a thread until it is woken. A wake that comes first is kept.
#[derive(Debug, Default)]
pub struct Parker {
    is_woken: AtomicBool,
    waiter: Mutex<Option<Waker>>,
}

impl Parker {
    /// Returns whether it was woken by the time `until`.
    pub fn park(&self, until: Option<Duration>) -> bool {
        let mut timer = until.map(Timer::at);
        shuttle::future::block_on(poll_fn(|cx| {
            if self.is_woken.swap(false, Ordering::Relaxed) {
                return Poll::Ready(true);
            }
            *self.waiter.lock().unwrap() = Some(cx.waker().clone());
            timer.as_mut().map_or(Poll::Pending, |timer| Pin::new(timer).poll(cx).map(|()| false))
        }))
    }
}

impl Wake for Parker {
    fn wake(self: Arc<Self>) {
        self.is_woken.store(true, Ordering::Relaxed);
        self.waiter.lock().unwrap().take().into_iter().for_each(Waker::wake);
    }
}

pub fn sleep(time: Duration) {
    Parker::default().park(Some(clock::now() + time));
    switch();
}

pub struct JoinHandle<T>(Arc<Mutex<Option<T>>>, Arc<Parker>);

impl<T> JoinHandle<T> {
    pub fn is_finished(&self) -> bool {
        self.0.lock().unwrap().is_some()
    }

    /// A panic of the thread fails the whole run.
    pub fn join(self) -> T {
        self.1.park(None);
        self.0.lock().unwrap().take().expect("the result of a thread that has ended")
    }
}

pub fn spawn<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> JoinHandle<T> {
    let handle = JoinHandle(Arc::default(), Arc::default());
    let (result, joiner) = (handle.0.clone(), handle.1.clone());
    drop(shuttle::future::spawn(async move {
        let value = work();
        *result.lock().unwrap() = Some(value);
        joiner.wake();
    }));
    handle
}

#[derive(Default)]
pub struct Builder;

impl Builder {
    pub fn new() -> Builder {
        Builder
    }

    pub fn name(self, _: String) -> Builder {
        self
    }

    pub fn spawn(self, work: impl FnOnce() + Send + 'static) -> std::io::Result<JoinHandle<()>> {
        Ok(spawn(work))
    }
}

/// The key of a thread-local value. That of shuttle lacks the methods for a `Cell`.
pub struct LocalKey<T: 'static>(#[doc(hidden)] pub &'static shuttle::thread::LocalKey<T>);

impl<T> LocalKey<T> {
    pub fn with<R>(&self, look: impl FnOnce(&T) -> R) -> R {
        self.0.with(look)
    }

    pub fn try_with<R>(
        &self,
        look: impl FnOnce(&T) -> R,
    ) -> std::result::Result<R, shuttle::thread::AccessError> {
        self.0.try_with(look)
    }
}

impl<T: Copy> LocalKey<Cell<T>> {
    pub fn get(&self) -> T {
        self.with(Cell::get)
    }

    pub fn set(&self, value: T) {
        self.replace(value);
    }

    pub fn replace(&self, value: T) -> T {
        self.with(|cell| cell.replace(value))
    }
}
