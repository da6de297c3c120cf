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
struct Parked {
    woken: Monitor<bool>,
}

impl Wake for Parked {
    fn wake(self: Arc<Self>) {
        *self.woken.lock() = true;
        self.woken.notify_one();
    }
}

thread_local! {
    static OWN: RefCell<Option<Arc<Parked>>> = const { RefCell::new(None) };
}

/// Polls whatever a thread is waiting for. The closure stores the outcome itself.
pub(super) type PollFn<'a> = &'a mut dyn FnMut(&mut Context<'_>) -> Poll<()>;

/// Polls on the current thread, parked in between, until `poll` is ready or `until` has passed. Returns whether it was ready.
pub(super) fn park_until(until: Option<Instant>, poll: PollFn<'_>) -> bool {
    let own = OWN.try_with(|own| own.borrow_mut().get_or_insert_default().clone()).unwrap_or_default();
    let waker = Waker::from(own.clone());
    let mut cx = Context::from_waker(&waker);
    // Disable tokio's cooperative budget, or a tokio task that blocks here would get no more answers after the first 128.
    let mut polling = pin!(unconstrained(poll_fn(poll)));
    loop {
        if polling.as_mut().poll(&mut cx).is_ready() {
            return true;
        }
        let mut woken = own.woken.wait_while(own.woken.lock(), until, |woken| !*woken);
        if !std::mem::take(&mut *woken) {
            return false;
        }
    }
}
