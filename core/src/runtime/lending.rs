//! The thread that runs the tasks of a runtime: its own, or one that waits for an operation.
//!
//! A thread that makes one call after another would wake the runtime's own thread with each of them, and be woken by it in turn. These
//! switches take a sixth of the time of a lock cycle. So such a thread runs the runtime itself while it waits:
//!
//! 1. A thread whose last wait ended a moment ago *borrows* the runtime for the next one. The runtime's own thread lets go of it. Of
//!    several threads that borrow it at once, one runs the tasks, and tokio passes that on when it is done.
//! 2. The own thread looks from time to time whether the runtime is in use, and takes it back after two looks at which it was not. Until
//!    then nobody runs the tasks, which delays an event that no thread waits for by two milliseconds at most.
//! 3. If the runtime is in use without a break for [`MAX_LOOKS`] looks, the own thread sleeps until the last borrower wakes it. While
//!    threads of several processes contend for a lock, the looks would take nearly a tenth of their processor time.
//! 4. A wait that takes longer than [`LONGEST_LOAN`] returns the runtime and goes on without it, because it has little to gain.

use std::cell::Cell;
use std::future::poll_fn;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::thread::{self, Thread};
use std::time::Duration;

use tokio::runtime::{Handle, Runtime as Tokio};
use tokio::sync::{Notify, oneshot};

use super::callback::WaitingForbidden;
use super::park::{PollFn, park_until};
use crate::util::time::{Instant, timeout_at};

/// A thread borrows the runtime if its last wait ended within this time.
const MOMENT: Duration = Duration::from_millis(1);

/// The time between two looks of the runtime's own thread.
const LOOK_EVERY: Duration = Duration::from_millis(1);

/// See step 3. A thread that is alone waits for a near server less long, and so has nobody to wake.
const MAX_LOOKS: usize = 3;

const LONGEST_LOAN: Duration = Duration::from_millis(20);

thread_local! {
    static LAST_WAIT_ENDED: Cell<Option<Instant>> = const { Cell::new(None) };
    static WAITS_WITH_TOKIO: WaitsWithTokio = WaitsWithTokio::new();
}

/// The loans of one runtime.
#[derive(Default)]
pub(super) struct Lending {
    own_thread: OnceLock<Thread>,
    /// Tells the own thread to let go.
    wanted: Notify,
    /// Set from the moment when the own thread is told to let go until it takes the runtime back.
    is_lent: AtomicBool,
    borrowers: AtomicUsize,
    /// The number of looks that were begun since the last borrower left.
    looks: AtomicUsize,
}

impl Lending {
    /// Runs the tasks of `tokio` on its own thread, whenever no other thread does.
    pub(super) fn run(&self, tokio: &Tokio) {
        self.own_thread.get_or_init(thread::current);
        loop {
            tokio.block_on(self.wanted.notified());
            self.wait_until_unused();
            self.is_lent.store(false, Ordering::SeqCst);
        }
    }

    /// Steps 2 and 3.
    fn wait_until_unused(&self) {
        let is_used = || self.borrowers.load(Ordering::SeqCst) > 0;
        self.looks.store(0, Ordering::SeqCst);
        let mut unused = 0;
        while unused < 2 {
            // Counted first, so that the borrowers that are found here see the count when they leave.
            if self.looks.fetch_add(1, Ordering::SeqCst) >= MAX_LOOKS && is_used() {
                thread::park();
            } else {
                thread::park_timeout(LOOK_EVERY);
            }
            unused = if is_used() { 0 } else { unused + 1 };
        }
    }

    /// Polls on the current thread until `poll` is ready or `until` has passed.
    pub(super) fn wait_until(&self, tokio: &Tokio, until: Option<Instant>, poll: PollFn<'_>) {
        let is_ready =
            (may_borrow(until) && self.borrow_until(tokio, until, poll)) || park_until(until, poll);
        LAST_WAIT_ENDED.set(is_ready.then(Instant::now));
    }

    /// Step 1. Returns whether `poll` was ready.
    fn borrow_until(&self, tokio: &Tokio, until: Option<Instant>, poll: PollFn<'_>) -> bool {
        let longest = Instant::now() + LONGEST_LOAN;
        let until = until.map_or(longest, |until| until.min(longest));
        let _loan = Loan::new(self);
        if !self.is_lent.swap(true, Ordering::SeqCst) {
            self.wanted.notify_one();
        }
        tokio.block_on(async { timeout_at(until, poll_fn(poll)).await.is_ok() })
    }
}

/// Returns whether the current thread should borrow the runtime for a wait until then. A thread of another tokio runtime cannot, and
/// neither can one whose thread-local values are destroyed.
fn may_borrow(until: Option<Instant>) -> bool {
    let now = Instant::now();
    let is_in_a_row = LAST_WAIT_ENDED.get().is_some_and(|ended| now < ended + MOMENT);
    is_in_a_row
        && until.is_none_or(|until| until > now + MOMENT)
        && Handle::try_current().is_err_and(|error| error.is_missing_context())
        && WAITS_WITH_TOKIO.try_with(|_| ()).is_ok()
}

/// Exists in a thread as long as the thread-local values with which tokio waits. Without them, tokio would panic.
struct WaitsWithTokio;

impl WaitsWithTokio {
    /// Has tokio make its values first. They are destroyed in reverse order.
    fn new() -> WaitsWithTokio {
        let (sender, answer) = oneshot::channel();
        let _sent = sender.send(());
        let _received = answer.blocking_recv();
        WaitsWithTokio
    }
}

impl Drop for WaitsWithTokio {
    /// A value that needs no drop would never count as destroyed.
    fn drop(&mut self) {}
}

/// The runtime in the hands of a thread that waits. No callback that runs there meanwhile may wait.
struct Loan<'a> {
    lending: &'a Lending,
    _forbidden: WaitingForbidden,
}

impl Loan<'_> {
    fn new(lending: &Lending) -> Loan<'_> {
        lending.borrowers.fetch_add(1, Ordering::SeqCst);
        Loan { lending, _forbidden: WaitingForbidden::new() }
    }
}

impl Drop for Loan<'_> {
    fn drop(&mut self) {
        let is_last = self.lending.borrowers.fetch_sub(1, Ordering::SeqCst) == 1;
        if is_last && self.lending.looks.swap(0, Ordering::SeqCst) > MAX_LOOKS {
            self.lending.own_thread.get().inspect(|own| own.unpark());
        }
    }
}

#[cfg(test)]
mod tests {
    use std::future::Future;
    use std::pin::Pin;
    use std::sync::{Arc, mpsc};

    use super::*;
    use crate::runtime::{Runtime, callback};

    /// Runs `work` as a task, waits for it, and returns the name of the thread that ran it.
    fn runner_of(work: impl FnOnce() + Send + 'static) -> Option<String> {
        let runtime = Runtime::get().unwrap();
        let (sender, mut answer) = oneshot::channel();
        runtime.spawn(async move {
            // Every wait needs more than the first poll.
            tokio::task::yield_now().await;
            work();
            sender.send(thread::current().name().map(str::to_owned)).unwrap();
        });
        let mut name = None;
        runtime
            .wait_until(None, &mut |cx| Pin::new(&mut answer).poll(cx).map(|answer| name = answer.unwrap()));
        name
    }

    fn own_name() -> Option<String> {
        thread::current().name().map(str::to_owned)
    }

    /// Waits until this thread runs the tasks that it waits for. It does so as soon as two waits follow each other closely.
    fn borrow() {
        let started = Instant::now();
        while runner_of(|| ()) != own_name() {
            assert!(started.elapsed() < Duration::from_secs(20), "the runtime is never lent");
        }
    }

    #[test]
    fn tasks_run_on_when_nobody_waits_any_more() {
        for _ in 0..20 {
            borrow();
            let (sender, receiver) = mpsc::channel();
            Runtime::get().unwrap().spawn(async move { sender.send(own_name()) });
            let runner = receiver.recv_timeout(Duration::from_secs(20)).unwrap();
            assert_ne!(runner, own_name());
        }
    }

    #[test]
    fn the_own_thread_sleeps_during_a_long_use_and_is_woken_at_its_end() {
        let lending = Arc::new(Lending::default());
        let (first, second) = (Loan::new(&lending), Loan::new(&lending));
        let (own, (sender, ended)) = (lending.clone(), mpsc::channel());
        thread::spawn(move || {
            own.own_thread.get_or_init(thread::current);
            own.wait_until_unused();
            sender.send(())
        });
        for loan in [first, second] {
            assert!(ended.recv_timeout(50 * LOOK_EVERY).is_err());
            assert!(lending.looks.load(Ordering::SeqCst) <= 2 * MAX_LOOKS);
            drop(loan);
        }
        ended.recv_timeout(Duration::from_secs(20)).unwrap();
    }

    #[test]
    fn a_long_wait_returns_the_runtime() {
        borrow();
        let (ended, mut end) = oneshot::channel::<()>();
        let spying = thread::spawn(move || {
            let started = Instant::now();
            while runner_of(|| ()).as_deref() != Some("zkcoord") {
                assert!(started.elapsed() < Duration::from_secs(20), "the runtime stays lent");
                // Waits that are further apart than this borrow nothing.
                thread::sleep(2 * MOMENT);
            }
            drop(ended);
        });
        Runtime::get().unwrap().wait_until(None, &mut |cx| Pin::new(&mut end).poll(cx).map(drop));
        spying.join().unwrap();
    }

    #[test]
    fn no_callback_may_wait_on_a_thread_that_runs_the_runtime() {
        borrow();
        for _ in 0..20 {
            runner_of(|| assert!(callback::check_may_wait().is_err()));
            callback::check_may_wait().unwrap();
        }
    }

    #[tokio::test]
    async fn a_thread_of_another_runtime_waits_as_well() {
        // More often than tokio lets a task receive something before it must yield.
        for _ in 0..200 {
            assert_ne!(runner_of(|| ()), own_name());
        }
    }

    /// Waits when it is dropped.
    struct WaitsAtLast;

    impl Drop for WaitsAtLast {
        fn drop(&mut self) {
            runner_of(|| ());
        }
    }

    #[test]
    fn the_destructor_of_a_thread_local_value_may_wait() {
        thread_local! {
            static LAST: WaitsAtLast = const { WaitsAtLast };
        }
        let work = || {
            runner_of(|| ());
            LAST.with(|_| ());
            // Makes all thread-local values that any wait needs.
            (0..20).for_each(|_| borrow());
        };
        let threads: Vec<_> = (0..32).map(|_| thread::spawn(work)).collect();
        threads.into_iter().for_each(|thread| thread.join().unwrap());
    }
}
