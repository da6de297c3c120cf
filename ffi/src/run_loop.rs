//! Run loops, which decide when the function of a leader or of a shard runs.

use std::ffi::{CStr, c_char, c_void};
use std::sync::Arc;

use zkcoord_core::{Error, Guard, OnError, RunLoop, Verdict, Work, WorkOutcome};

use crate::error::zkcoord_error;
use crate::exported::exported;
use crate::into_c::{IntoC, Zeroable};
use crate::locks::guard::zkcoord_guard;
use crate::owner::Starter;
use crate::panic::run_infallible;
use crate::pointer::{free, given, handle};
use crate::status::zkcoord_status;
use crate::time::timed;

/// A loop that acquires locks in the background and offers each as a piece of work. The caller starts the work, calls its
/// own function, and reports how that ended; the loop decides what follows. Created by zkcoord_election_run_loop(),
/// zkcoord_shards_run_loop() and zkcoord_once_run_loop(). docs/c.md has an example.
pub struct zkcoord_run_loop(pub(crate) RunLoop);

/// One call of the caller's function, under one lock.
pub struct zkcoord_work {
    work: Work,
    guard: Arc<Guard>,
    starter: Starter,
}

/// How a function ended.
#[derive(Clone, Copy)]
#[repr(C)]
pub enum zkcoord_work_outcome {
    /// It succeeded, or stopped without an error.
    Returned = 0,
    /// It failed with ZKCOORD_STATUS_LOCK_LOST or a cancellation. That is a failure only if its own lock is still held.
    Interrupted = 1,
    /// It failed with any other error.
    Failed = 2,
    /// It failed in a way that must end the loop, even one that retries.
    Aborted = 3,
}

/// What the caller does with the result or the error of a function.
#[derive(Clone, Copy)]
#[repr(C)]
pub enum zkcoord_verdict {
    /// Discard it.
    Continue = 0,
    /// Handle the error. The work is retried after 1 s; the pause doubles with each failure in a row, up to 30 s.
    Report = 1,
    /// The loop is ending, and this is its result.
    Return = 2,
    /// The loop is ending, and this is its error.
    Raise = 3,
}

// SAFETY: all zeros are `Continue`.
unsafe impl Zeroable for zkcoord_verdict {}

/// Called when zkcoord_run_loop_next_async() has completed. The callee owns the work, which is NULL after a failure.
pub type zkcoord_work_fn = Option<
    unsafe extern "C" fn(
        status: zkcoord_status,
        work: *mut zkcoord_work,
        error: *const zkcoord_error,
        user_data: *mut c_void,
    ),
>;

exported! {
    /// Blocks until there is work. Returns new work; free it with zkcoord_work_free(). Returns NULL with ZKCOORD_STATUS_OK
    /// once the loop has ended and all work that was started is complete.
    ///
    /// Fails with ZKCOORD_STATUS_TIMEOUT if no work comes in time; the next call continues. The error that ended the loop
    /// takes the place of NULL: ZKCOORD_STATUS_CLOSED, or one of zkcoord_election_campaign() or zkcoord_shard_worker_next().
    #[must_use]
    fn zkcoord_run_loop_next(run_loop: Option<&zkcoord_run_loop>, timeout_ms: i64) -> *mut zkcoord_work {
        timed(given("run_loop", run_loop)?.0.next(), timeout_ms)
    }
    /// `done` receives the new work, or NULL with ZKCOORD_STATUS_OK when the loop has ended.
    async fn zkcoord_run_loop_next_async(done: zkcoord_work_fn);
}

/// Ends the loop, in the background: no further work starts, and its guards are lost, except that of a running job.
/// NULL is allowed. May be called again.
#[unsafe(no_mangle)]
pub extern "C" fn zkcoord_run_loop_leave(run_loop: Option<&zkcoord_run_loop>) {
    run_infallible((), || run_loop.iter().for_each(|run_loop| run_loop.0.leave()));
}

/// Takes ownership of the loop and frees it, which ends it. NULL is allowed. Its work stays valid.
#[unsafe(no_mangle)]
pub extern "C" fn zkcoord_run_loop_free(run_loop: Option<Box<zkcoord_run_loop>>) {
    free(run_loop);
}

/// Returns the number of the shard; -1 for the work of a leader or a job, and for NULL.
#[unsafe(no_mangle)]
pub extern "C" fn zkcoord_work_shard(work: Option<&zkcoord_work>) -> i64 {
    work.and_then(|work| work.work.shard()).map_or(-1, i64::from)
}

/// Returns a new guard of the work's lock; free it with zkcoord_guard_free(). Returns NULL for NULL. The function must stop
/// when the lock is lost.
#[unsafe(no_mangle)]
pub extern "C" fn zkcoord_work_guard(work: Option<&zkcoord_work>) -> *mut zkcoord_guard {
    run_infallible(std::ptr::null_mut(), || match work {
        Some(zkcoord_work { work, guard, .. }) => handle(zkcoord_guard::of_work(work.shard(), guard.clone())),
        None => std::ptr::null_mut(),
    })
}

/// Announces that the function is about to run on the calling thread. If another thread closes the client or exits the
/// process, it waits for zkcoord_work_complete(), for the grace period at most. Where tasks share threads, name them with
/// zkcoord_set_thread_owner().
///
/// Returns false if the function must not be called, because the lock is lost or the loop is ending; the work is then
/// complete. Also returns false for NULL and in a child of fork().
#[must_use]
#[unsafe(no_mangle)]
pub extern "C" fn zkcoord_work_start(work: Option<&zkcoord_work>) -> bool {
    run_infallible(false, || work.is_some_and(|work| work.work.start(work.starter.record())))
}

exported! {
    /// Reports how the function ended, releases the lock in the background, and returns what follows. `message` describes
    /// a failure for the log, and may be NULL. Later calls have no effect, and return ZKCOORD_VERDICT_CONTINUE. In a child
    /// of fork() the verdict ends the loop.
    ///
    /// If a zkcoord call caused the failure, include its zkcoord_error_message(), so that an outage does not end the loop.
    ///
    /// Fails with ZKCOORD_STATUS_INVALID_ARGUMENT if `outcome` is not a zkcoord_work_outcome.
    fn zkcoord_work_complete(work: Option<&zkcoord_work>, outcome: i32, message: *const c_char) -> zkcoord_verdict {
        let work = &given("work", work)?.work;
        // SAFETY: borrowed for the call.
        let message = if message.is_null() { c"" } else { unsafe { CStr::from_ptr(message) } };
        // A message in another encoding must not cost the outcome.
        match work.complete(work_outcome(outcome, message.to_string_lossy().into_owned())?) {
            Verdict::Continue => zkcoord_verdict::Continue,
            Verdict::Report => zkcoord_verdict::Report,
            Verdict::Return => zkcoord_verdict::Return,
            Verdict::Raise => zkcoord_verdict::Raise,
        }
    }
}

/// Takes ownership of the work and frees it. NULL is allowed. Work that is not complete is offered again once its guards
/// have been freed too.
#[unsafe(no_mangle)]
pub extern "C" fn zkcoord_work_free(work: Option<Box<zkcoord_work>>) {
    free(work);
}

pub(crate) fn on_error(retry: bool) -> OnError {
    if retry { OnError::Retry } else { OnError::Stop }
}

/// Takes a number, because C may pass any as an enum.
fn work_outcome(number: i32, message: String) -> Result<WorkOutcome, Error> {
    use zkcoord_work_outcome::{Aborted, Failed, Interrupted, Returned};
    match [Returned, Interrupted, Failed, Aborted].into_iter().find(|&outcome| outcome as i32 == number) {
        Some(Returned) => Ok(WorkOutcome::Returned),
        Some(Interrupted) => Ok(WorkOutcome::Interrupted(message)),
        Some(Failed) => Ok(WorkOutcome::Failed(message)),
        Some(Aborted) => Ok(WorkOutcome::Aborted),
        None => Err(Error::invalid_argument("outcome", number, "must be a zkcoord_work_outcome")),
    }
}

impl IntoC for Option<(Work, Guard)> {
    type C = *mut zkcoord_work;

    fn into_c(self) -> *mut zkcoord_work {
        self.map_or(std::ptr::null_mut(), |(work, guard)| {
            handle(zkcoord_work { work, guard: guard.into(), starter: Starter::default() })
        })
    }
}
