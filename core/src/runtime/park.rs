//! Blocks a thread until a future is ready.

use std::cell::RefCell;
use std::future::{Future, poll_fn};
use std::pin::pin;
use std::sync::Arc;
use std::task::{Context, Poll, Wake, Waker};

use tokio::task::unconstrained;

use super::monitor::Monitor;
use crate::util::time::Instant;

/// Parks and wakes one thread. `std::thread::park` is not used, because it panics in static destructors, which run after the main
/// thread has lost its `std::thread::current`.
#[derive(Default)]
struct Parker {
    woken: Monitor<bool>,
}

impl Wake for Parker {
    fn wake(self: Arc<Self>) {
        *self.woken.lock() = true;
        self.woken.notify_one();
    }
}

thread_local! {
    static THREAD_PARKER: RefCell<Option<Arc<Parker>>> = const { RefCell::new(None) };
}

/// Polls whatever a thread is waiting for. The closure stores the outcome itself.
pub(super) type PollFn<'a> = &'a mut dyn FnMut(&mut Context<'_>) -> Poll<()>;

/// Polls on the current thread, parked in between, until `poll` is ready or `until` has passed.
pub(super) fn park_until(until: Option<Instant>, poll: PollFn<'_>) {
    let own =
        THREAD_PARKER.try_with(|own| own.borrow_mut().get_or_insert_default().clone()).unwrap_or_default();
    let waker = Waker::from(own.clone());
    let mut cx = Context::from_waker(&waker);
    // Disable tokio's cooperative budget. If the caller is itself a tokio task, it never yields while it blocks here, so its
    // budget would run out after 128 operations and every later poll would return `Pending`.
    let mut polling = pin!(unconstrained(poll_fn(poll)));
    while polling.as_mut().poll(&mut cx).is_pending() {
        let mut woken = own.woken.wait_while(own.woken.lock(), until, |woken| !*woken);
        if !std::mem::take(&mut *woken) {
            return;
        }
    }
}

#[cfg(test)]
mod tests {
    use std::thread;

    use crate::op::Op;
    use crate::runtime::Runtime;

    /// Waits for a task that needs more than one poll, and asserts that the runtime's thread has run it.
    fn wait() {
        let task = |_| async {
            tokio::task::yield_now().await;
            Ok(thread::current().name().map(str::to_owned))
        };
        assert_eq!(Op::new(&Runtime::get().unwrap(), task).wait().unwrap().as_deref(), Some("zkcoord"));
    }

    #[tokio::test]
    async fn a_task_of_another_runtime_can_wait_more_often_than_its_budget_allows() {
        (0..200).for_each(|_| wait());
    }

    struct WaitsWhenDropped;

    impl Drop for WaitsWhenDropped {
        fn drop(&mut self) {
            wait();
        }
    }

    #[test]
    fn the_destructor_of_a_thread_local_value_may_wait() {
        thread_local! {
            static LAST: WaitsWhenDropped = const { WaitsWhenDropped };
        }
        let work = || {
            // Initialize `LAST` before the thread-locals that `wait` uses, so that its destructor runs after they are gone.
            LAST.with(|_| ());
            wait();
        };
        thread::spawn(work).join().unwrap();
    }
}
